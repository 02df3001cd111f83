import sys

import pandas
import sqlalchemy

engine = sqlalchemy.create_engine(sqlalchemy.make_url(sys.argv[1]).set(drivername="postgresql+psycopg"))
inspector = sqlalchemy.inspect(engine)
print(inspector.default_schema_name, inspector.get_schema_names())
print(inspector.get_table_names(), inspector.get_table_names("shop"), inspector.get_view_names(),
      inspector.get_materialized_view_names(), inspector.get_sequence_names())
print(inspector.has_table("orders"), inspector.has_table("visits"), "orders" in inspector.get_view_definition("paid"))
for table in ["orders"], ["visits", "shop"], ["paid"], ["totals"]:
    print([(c["name"], c["type"], c["nullable"], c["default"]) for c in inspector.get_columns(*table)])
for what in "pk_constraint", "foreign_keys", "indexes", "unique_constraints", "check_constraints", "table_comment":
    print(what, getattr(inspector, "get_" + what)("orders"))

totals = sqlalchemy.Table("totals", sqlalchemy.MetaData(), autoload_with=engine)
print(pandas.read_sql(sqlalchemy.select(totals).where(totals.c.n > 1), engine).to_csv(index=False))
print(pandas.read_sql_table("orders", engine).sort_values("id").to_csv(index=False))
pandas.DataFrame({"city": ["Oslo", "Rome"], "degrees": [1.5, 14]}).to_sql("weather", engine, index=False)
print(pandas.read_sql("SELECT * FROM weather ORDER BY city", engine).to_csv(index=False))
