import sys

import adbc_driver_postgresql.dbapi as adbc
import pyarrow


def show(table: pyarrow.Table) -> None:
    for field, values in zip(table.schema, table.columns):
        print(field.name, field.type, values.to_pylist())


# The driver chooses the Arrow type of a column by the name of its receive function in pg_type.
with adbc.connect(sys.argv[1]) as conn, conn.cursor() as cursor:
    cursor.execute("SELECT * FROM orders ORDER BY id")
    show(cursor.fetch_arrow_table())
    cursor.execute("SELECT n, total::float8 FROM totals WHERE region = $1", ("north",))
    show(cursor.fetch_arrow_table())

    visits = pyarrow.table({"Page": ["a", "b"], "seconds": [1.5, None]})
    print(cursor.adbc_ingest("visits", visits, mode="append", db_schema_name="shop"))
    print(cursor.adbc_ingest("copied", visits, mode="create", db_schema_name="public"))
    conn.commit()
    cursor.execute('SELECT * FROM shop.visits JOIN copied USING ("Page") ORDER BY 1')
    show(cursor.fetch_arrow_table())

    print(conn.adbc_get_table_schema("paid").names)
    (catalog,) = conn.adbc_get_objects(catalog_filter="postgres", table_name_filter="orders").read_all().to_pylist()
    for schema in catalog["catalog_db_schemas"]:
        for table in schema["db_schema_tables"]:
            columns = sorted(table["table_columns"], key=lambda c: c["ordinal_position"])
            print(schema["db_schema_name"], table["table_name"], [c["column_name"] for c in columns])
            print([(c["constraint_type"], sorted(c["constraint_column_names"])) for c in table["table_constraints"]])
