import sys

import pandas
import sqlalchemy

engine = sqlalchemy.create_engine(sqlalchemy.make_url(sys.argv[1]).set(drivername="postgresql+psycopg"))


def show(table):
    frame = pandas.read_sql(f'SELECT * FROM {table} ORDER BY "index", 2', engine)
    print(frame.to_csv(index=False), [dtype.kind for dtype in frame.dtypes])


readings = pandas.DataFrame({
    "City": ["Oslo", "Rome", None],
    "degrees": [1.5, None, -3],
    "stations": [4, 7, 0],
    "dry": [True, False, True],
    "at": pandas.to_datetime(["2026-01-05 09:00", None, "2026-01-06 10:30"]),
})
readings.to_sql("readings", engine)  # also sends CREATE INDEX, for the index of the frame
show("readings")
try:
    readings.to_sql("readings", engine)
except ValueError as error:
    print(error)
readings.head(1).to_sql("readings", engine, if_exists="append")
show("readings")
pandas.DataFrame({"wind": [12, 30]}).to_sql("readings", engine, if_exists="replace")
show("readings")
readings.to_sql("readings", engine, schema="shop", method="multi")
print(pandas.read_sql_table("readings", engine, schema="shop", index_col="index").sort_index().to_csv())
