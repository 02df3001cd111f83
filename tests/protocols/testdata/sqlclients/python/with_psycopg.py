import sys
from datetime import date
from decimal import Decimal
from uuid import UUID

import psycopg
from psycopg.types import TypeInfo

with psycopg.connect(sys.argv[1]) as conn:
    for binary in False, True:
        rows = conn.execute("SELECT * FROM orders WHERE amount > %s ORDER BY id", [Decimal(5)], binary=binary)
        print([(c.name, c.type_display) for c in rows.description])
        for row in rows:
            print(*row)
    for _ in range(7):  # the driver prepares a statement after five executions
        print(conn.execute("SELECT n, total FROM totals WHERE region = %s", ["north"]).fetchone())
    conn.cursor().executemany("INSERT INTO shop.visits VALUES (%s, %s, %s, %s)",
                              [("a", 1.5, date(2026, 1, 5), UUID(int=1)), ("b", None, None, None)])
    with conn.cursor().copy('COPY shop.visits ("Page", seconds) FROM STDIN') as copy:
        copy.write_row(("c\td", 2))
    conn.commit()
    with conn.cursor("named") as cursor:
        cursor.execute("SELECT * FROM shop.visits ORDER BY 1")
        print(cursor.fetchmany(2), cursor.fetchall())
    print(TypeInfo.fetch(conn, "uuid"), TypeInfo.fetch(conn, "hstore"))
    try:
        conn.execute("SELECT nothing FROM orders")
    except psycopg.errors.UndefinedColumn as error:
        print(error.sqlstate, error.diag.statement_position)
        conn.rollback()
    print(conn.execute("SELECT count(*) FROM orders WHERE id = ANY(%s)", [[1, 3]]).fetchone())

    order = "INSERT INTO orders (region, id, amount) VALUES ('west', %s, 1)"
    ids = "SELECT array_agg(id ORDER BY id) FROM orders"
    conn.execute("DELETE FROM orders")
    print(conn.execute(ids).fetchone())
    conn.rollback()
    with conn.transaction():
        conn.execute(order, [4])
        try:
            with conn.transaction():  # a savepoint
                conn.cursor().executemany(order, [[5], [4]])
        except psycopg.errors.UniqueViolation as error:
            print(error.diag.constraint_name, error.diag.message_detail)
        conn.execute("UPDATE orders SET id = 6 WHERE id = 4")
    print(conn.execute(ids).fetchone())
