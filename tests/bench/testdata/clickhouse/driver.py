"""Runs the window of wide.go in ClickHouse, and prints its processor time in nanoseconds.

The arguments are the directory of the files and the number of orders in each. Each input line is a key of SOURCES.
"""

import os
import sys
import time

from chdb import session

COLUMNS = "ts Int64, user String, amount Float64"
SOURCES = {
    "json": f"file('orders.json', JSONEachRow, '{COLUMNS}')",
    "simdjson": f"""(SELECT o.ts AS ts, o.user AS user, o.amount AS amount FROM
        (SELECT JSONExtract(line, 'Tuple({COLUMNS})') AS o FROM file('orders.json', LineAsString)
         SETTINGS max_block_size = 256))""",
    "avro": f"file('orders.avro', Avro, '{COLUMNS}')",
    "protobuf": f"file('orders.protobuf', Protobuf, '{COLUMNS}')",
}

os.chdir(sys.argv[1])
database = session.Session()
database.query("SET max_threads = 1, input_format_parallel_parsing = 0, format_schema = 'order.proto:Order'")
for line in sys.stdin:
    began = time.process_time_ns()
    rows = database.query(
        f"SELECT count(), sum(amount), user, intDiv(ts, 60000) FROM {SOURCES[line.strip()]} GROUP BY ALL", "CSV"
    )
    used = time.process_time_ns() - began
    groups = [row.split(",") for row in rows.data().splitlines()]
    assert sum(int(group[0]) for group in groups) == int(sys.argv[2]), "every order is counted"
    assert all(float(group[1]) > 0 and int(group[3]) > 0 for group in groups), "the fields are decoded"
    print(used, flush=True)
