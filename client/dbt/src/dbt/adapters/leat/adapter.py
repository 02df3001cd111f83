"""What the macros need from Python."""

import io
import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime, timezone
from decimal import Decimal
from typing import Any

from dbt.adapters.base import BaseRelation, available
from dbt.adapters.leat.connections import LeatConnectionManager
from dbt.adapters.postgres.impl import PostgresAdapter, PostgresConfig
from dbt_common.exceptions import CompilationError

Rows = Iterable[Iterable[object]]


@dataclass
class LeatConfig(PostgresConfig):
    """The settings of a model."""

    options: dict[str, Any] | None = None  # the WITH (…) of a materialized view


class LeatAdapter(PostgresAdapter):
    ConnectionManager = LeatConnectionManager
    AdapterSpecificConfigs = LeatConfig

    @available
    def with_options(self, options: object) -> str:
        """Returns the WITH clause for the config "options", or "" if there are none."""
        if not options:
            return ""
        if not isinstance(options, Mapping):
            raise CompilationError(f'The config "options" must be a dictionary, not {options!r}')
        return "with (" + ", ".join(f"{self.quote(name)} = {option(value)}" for name, value in options.items()) + ")"

    @available.parse_none
    def copy_rows(self, relation: BaseRelation, columns: str, rows: Rows) -> None:
        """Stores all rows or none. Unlike an INSERT, a COPY is not limited to 1 MiB."""
        sql = f"copy {relation} ({columns}) from stdin (format csv)"
        data = io.StringIO("".join(",".join(map(csv_field, row)) + "\n" for row in rows))
        handle = self.connections.get_thread_connection().handle
        with self.connections.exception_handler(sql), handle.cursor() as cursor:
            cursor.copy_expert(sql, data)

    @available.parse_none
    def has_rows(self, table: BaseRelation, scratch: BaseRelation, columns: str, rows: Rows) -> bool:
        """Reports whether a table has exactly these rows, in any order.

        They are loaded into a scratch table with the same columns. So they are compared as Leat stores them, and rows
        that do not fit the table raise an error before anything has changed.
        """
        # As numbers, 1.5 and 1.50 would be equal.
        texts = ", ".join(f"{column.quoted}::text" for column in self.get_columns_in_relation(table))
        old, new = f"select {texts} from {table}", f"select {texts} from {scratch}"
        self.execute(f"drop table if exists {scratch}")  # a run that was killed leaves it behind
        self.execute(f"create table {scratch} as select * from {table} limit 0")
        try:
            self.copy_rows(scratch, columns, rows)
            _, found = self.execute(f"({old} except all {new}) union all ({new} except all {old}) limit 1", fetch=True)
        finally:
            self.execute(f"drop table {scratch}")
        return not found.rows


def option(value: object) -> str:
    """Returns the SQL for the value of an option. Leat takes a list or a dictionary as a string with JSON."""
    if isinstance(value, bool | int | float):
        return json.dumps(value)
    text = value if isinstance(value, str) else json.dumps(value)
    return "'" + text.replace("'", "''") + "'"


def csv_field(value: object) -> str:
    """Returns a value of a seed as COPY reads it. Only null has no quotes."""
    if value is None:
        return ""
    if isinstance(value, Decimal) and value.is_finite() and value == int(value):
        value = int(value)  # dbt declares a column with 1.0 and 2.0 as integer
    elif isinstance(value, datetime) and value.tzinfo:
        value = value.astimezone(timezone.utc)  # a column without a time zone ignores the offset
    return '"' + str(value).replace('"', '""') + '"'
