"""Sessions with a node."""

import io
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from decimal import Decimal
from typing import Any

import psycopg2
from dbt.adapters.contracts.connection import AdapterResponse, Connection
from dbt.adapters.events.logging import AdapterLogger
from dbt.adapters.postgres.connections import PostgresConnectionManager, PostgresCredentials
from dbt_common.exceptions import DbtDatabaseError

logger = AdapterLogger("Leat")

Rows = Iterable[Iterable[object]]

# dbt causes these notices in ordinary runs, with IF EXISTS and with the COMMIT before a hook.
ROUTINE_NOTICES = (", skipping", "there is no transaction in progress")


@dataclass
class LeatCredentials(PostgresCredentials):
    """The settings of a profile."""

    password: str = ""  # a node without tokens asks for none
    statement_timeout: str = "1h"  # a statement waits for rebuilds, which may outlast Leat's default

    @property
    def type(self) -> str:
        return "leat"

    def _connection_keys(self) -> tuple[str, ...]:
        return ("host", "port", "user", "database", "schema", "search_path", "sslmode", "statement_timeout")


class LeatConnectionManager(PostgresConnectionManager):
    """Opens no transactions: models change definitions, which take effect at once, and views see only commits."""

    TYPE = "leat"

    @classmethod
    def open(cls, connection: Connection) -> Connection:
        if connection.state != "open":
            super().open(connection)
            connection.handle.autocommit = True
            with connection.handle.cursor() as cursor:
                cursor.execute("set statement_timeout = %s", [connection.credentials.statement_timeout])
        return connection

    def run(self, sql: str) -> list[tuple[Any, ...]]:
        """Executes a statement. Unlike execute, it returns the values as they are, without guessing their types."""
        _, cursor = self.add_query(self._add_query_comment(sql), auto_begin=False)
        self.get_response(cursor)
        return list(cursor) if cursor.description else []

    def copy(self, target: str, rows: Rows, *, replace: bool = False) -> None:
        """Stores all rows or none. Unlike an INSERT, a COPY is not limited to 1 MiB.

        With replace, a row takes the place of the one that has its primary key.
        """
        options = "format csv, on_conflict replace" if replace else "format csv"
        sql = f"copy {target} from stdin ({options})"
        data = io.StringIO("".join(",".join(map(csv_field, row)) + "\n" for row in rows))
        with self.exception_handler(sql), self.get_thread_connection().handle.cursor() as cursor:
            cursor.copy_expert(sql, data)

    def add_commit_query(self) -> None:
        pass

    def cancel(self, connection: Connection) -> None:
        """Sends the protocol's cancel request, because Leat has no pg_terminate_backend."""
        try:
            connection.handle.cancel()
        except psycopg2.Error as error:
            logger.debug("Cannot cancel {}: {}", connection.name, error)

    @contextmanager
    def exception_handler(self, sql: str) -> Iterator[None]:
        with super().exception_handler(sql):
            try:
                yield
            except psycopg2.errors.DependentObjectsStillExist as error:
                advice = "To recreate a model together with its dependents: dbt run --full-refresh --select MODEL+"
                raise DbtDatabaseError(f"{str(error).strip()}\n{advice}") from error

    @classmethod
    def get_response(cls, cursor: Any) -> AdapterResponse:
        """Also prints the notices. Only they say that a result is incomplete, or that a dependent is outdated."""
        notices = cursor.connection.notices
        while notices:
            notice = notices.pop(0).strip()
            if notice.endswith(ROUTINE_NOTICES):
                logger.debug("{}", notice)
            elif notice.startswith("WARNING"):
                logger.warning("{}", notice)
            else:
                logger.info("{}", notice)
        return super().get_response(cursor)


def csv_field(value: object) -> str:
    """Returns a value of a seed as COPY reads it. Only null has no quotes."""
    if value is None:
        return ""
    if isinstance(value, Decimal) and value.is_finite() and value == int(value):
        value = int(value)  # dbt declares a column with 1.0 and 2.0 as integer
    elif isinstance(value, datetime) and value.tzinfo:
        value = value.astimezone(UTC)  # a column without a time zone ignores the offset
    return '"' + str(value).replace('"', '""') + '"'
