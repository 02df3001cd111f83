"""Models that Leat cannot keep up to date."""

from collections.abc import Sequence

from dbt.adapters.leat.table import Column, Table, literal


class ComputedModel:
    """A table that gets the rows of a model in each run.

    A plain view marks it, so that a model never overwrites another table that has its name. The view depends on the
    table, and so cannot outlive it.
    """

    def __init__(self, table: Table) -> None:
        self._table = table
        self._marker = table.sibling("computed")
        self._run = table.session.run

    def exists(self) -> bool:
        return self._run(f"select to_regclass({literal(str(self._marker))}) is not null") == [(True,)]

    def compute(self, sql: str, key: Sequence[str]) -> int:
        """Stores the rows of a SELECT, and returns their number. If the SELECT fails, nothing has changed."""
        with self._table.scratch("tmp", f"as\n{sql}") as scratch:
            columns, rows = scratch.columns(), scratch.rows()
        if not self.exists():
            self._run(f"drop materialized view if exists {self._table}")
            self._create(columns, key)
        elif not self._extend(columns):
            self.drop()
            self._create(columns, key)
        self._table.replace_rows(rows)
        return len(rows)

    def drop(self) -> None:
        """Fails if the table has dependents."""
        self._run(f"drop view {self._marker}")
        try:
            self._run(f"drop table {self._table}")
        except Exception:
            self._mark()
            raise

    def _create(self, columns: Sequence[Column], key: Sequence[str]) -> None:
        self._table.create([str(c) for c in columns], [c.name for c in columns], key, append_only=False)
        self._mark()

    def _mark(self) -> None:
        self._run(f"create view {self._marker} as select count(*) as row_count from {self._table}")

    def _extend(self, columns: list[Column]) -> bool:
        """Adds the missing columns at the end. It returns False if the columns differ in another way."""
        present = [column._replace(not_null=False) for column in self._table.columns()]
        if columns[: len(present)] != present:
            return False
        if added := columns[len(present) :]:
            self._run(f"alter table {self._table} " + ", ".join(f"add column {column}" for column in added))
        return True
