"""The tables whose rows dbt writes: seeds, and models that are computed in each run."""

import hashlib
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from typing import NamedTuple

from dbt.adapters.leat.connections import LeatConnectionManager, logger
from dbt.adapters.leat.difference import Row, assign_keys, changes
from dbt_common.exceptions import DbtRuntimeError

MAX_NAME_LENGTH = 63
BY_RECORD_KEY = '"table" = true'
AS_TABLE = "options: {table: true}"
# In a table whose rows change, these fields mark a record as a deletion.
DELETION_MARKS = {"__deleted", "withdrawn"}


def quote(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'


def literal(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


class Column(NamedTuple):
    name: str
    type: str
    not_null: bool

    def __str__(self) -> str:
        return f"{quote(self.name)} {self.type}{' not null' if self.not_null else ''}"


@dataclass(frozen=True)
class Table:
    """A table with the name of its topic. It need not exist."""

    session: LeatConnectionManager
    schema: str
    name: str

    def __str__(self) -> str:
        return f"{quote(self.schema)}.{quote(self.name)}"

    def sibling(self, purpose: str) -> Table:
        """Returns the name for an auxiliary object."""
        name, suffix = self.name, f"__dbt_{purpose}"
        if len(name + suffix) > MAX_NAME_LENGTH:
            suffix = "_" + hashlib.sha256(name.encode()).hexdigest()[:8] + suffix
        return replace(self, name=name[: MAX_NAME_LENGTH - len(suffix)] + suffix)

    @contextmanager
    def scratch(self, purpose: str, definition: str) -> Iterator[Table]:
        """Creates a sibling for the duration of a block."""
        table = self.sibling(purpose)
        self.session.run(f"drop table if exists {table}")  # a run that was killed leaves it behind
        self.session.run(f"create table {table} {definition}")
        try:
            yield table
        finally:
            self.session.run(f"drop table {table}")

    def create(self, definitions: Sequence[str], names: Sequence[str], key: Sequence[str], append_only: bool) -> None:
        elements = ", ".join(definitions)
        if key:
            self.session.run(f"create table {self} ({elements}, primary key ({', '.join(key)}))")
        elif append_only or DELETION_MARKS.intersection(names):
            self.session.run(f"create table {self} ({elements})")
        else:
            self.session.run(f"create table {self} ({elements}) with ({BY_RECORD_KEY})")

    def columns(self) -> list[Column]:
        rows = self.session.run(
            "select attname, format_type(atttypid, atttypmod), attnotnull from pg_attribute "
            f"where attrelid = {literal(str(self))}::regclass and attnum > 0 order by attnum"
        )
        return [Column(*row) for row in rows]

    def key(self) -> list[int]:
        """Returns the indexes of the columns of the primary key."""
        rows = self.session.run(
            f"select conkey from pg_constraint where conrelid = {literal(str(self))}::regclass and contype = 'p'"
        )
        return [number - 1 for (numbers,) in rows for number in numbers]

    def rows(self) -> list[Row]:
        texts = ", ".join(f"{quote(column.name)}::text" for column in self.columns())
        return self.session.run(f"select {texts} from {self}")

    def replace_rows(self, rows: Sequence[Row]) -> int:
        """Gives the table exactly these rows, and returns how many it has inserted, updated or deleted."""
        if key := self.key():
            return self._replace_by_primary_key(key, rows)
        [(_, definition)] = self.session.run(f"show create table {self}")
        if BY_RECORD_KEY in definition:
            return self._replace_by_record_key(rows)
        return self._replace_append_only(rows)

    def _replace_by_primary_key(self, key: Sequence[int], rows: Sequence[Row]) -> int:
        wanted: dict[Row, Row] = {}
        for row in rows:
            values = tuple(row[i] for i in key)
            if values in wanted:
                raise DbtRuntimeError(f"Several rows for {self} have the unique_key {', '.join(map(str, values))}")
            wanted[values] = row
        present = {tuple(row[i] for i in key): row for row in self.rows()}
        columns = self.columns()
        constraint = f"primary key ({', '.join(quote(columns[i].name) for i in key)})"
        return self._write(constraint, [(*row, deleted) for _, row, deleted in changes(present, wanted)])

    def _replace_by_record_key(self, rows: Sequence[Row]) -> int:
        definition = self._over_topic("__dbt_key text generated always as (record_key())", BY_RECORD_KEY)
        with self.scratch("keys", definition) as keyed:
            present = {str(row[-1]): row[:-1] for row in keyed.rows()}
        records = [(*row, key, deleted) for key, row, deleted in changes(present, assign_keys(present, rows))]
        return self._write("__dbt_key text primary key", records)

    def _replace_append_only(self, rows: Sequence[Row]) -> int:
        present, wanted = Counter(self.rows()), Counter(rows)
        if present - wanted:
            logger.warning(
                "{} is append-only, so it is truncated and loaded again, and its dependents see it empty for a moment. "
                "To avoid that, give it a unique_key and {}, and run it once with --full-refresh.",
                str(self),
                AS_TABLE,
            )
            self.session.run(f"truncate {self}")
            self.session.copy(str(self), rows)
            return present.total() + len(rows)
        if added := wanted - present:
            self.session.copy(str(self), added.elements())
        return added.total()

    def _write(self, key: str, records: Sequence[Row]) -> int:
        """Stores rows and deletions with one statement, so that dependents never see a part of the change."""
        if records:
            with self.scratch("changes", self._over_topic(f"{key}, __deleted text")) as writer:
                self.session.copy(str(writer), records, replace=True)
        return len(records)

    def _over_topic(self, elements: str, *options: str) -> str:
        """Returns the definition of a table with further elements over the same records. Dropping it deletes none."""
        topic = self.name if self.schema == "public" else f"{self.schema}.{self.name}"
        settings = ", ".join([f"topic = {literal(topic)}", *options])
        return f"({', '.join(map(str, self.columns()))}, {elements}) with ({settings})"
