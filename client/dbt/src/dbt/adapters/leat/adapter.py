"""What the macros need from Python."""

import json
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, cast

import psycopg2
from dbt.adapters.base import BaseRelation, available
from dbt.adapters.leat.computed import ComputedModel
from dbt.adapters.leat.connections import LeatConnectionManager, Rows, logger
from dbt.adapters.leat.streams import Node, needs_stream
from dbt.adapters.leat.table import AS_TABLE, Table, literal
from dbt.adapters.postgres.impl import PostgresAdapter, PostgresConfig
from dbt_common.exceptions import CompilationError, DbtDatabaseError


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
    def seed_needs_stream(self, seed: Node, nodes: Mapping[str, Node]) -> bool:
        return needs_stream(seed, nodes)

    @available.parse_none
    def create_seed(
        self, relation: BaseRelation, definitions: list[str], names: list[str], key: list[str], append_only: bool
    ) -> None:
        self._table(relation).create(definitions, names, key, append_only)

    @available.parse_none
    def load_seed(self, relation: BaseRelation, columns: str, rows: Rows) -> int:
        """Gives a table the rows of a file, and returns the number of changes.

        They are loaded into a scratch table with the same columns. So they are compared as Leat stores them, and rows
        that do not fit the table raise an error before anything has changed.
        """
        table = self._table(relation)
        with table.scratch("tmp", f"as select * from {table} limit 0") as scratch:
            table.session.copy(f"{scratch} ({columns})", rows)
            stored = scratch.rows()
        return table.replace_rows(stored)

    @available.parse_none
    def warn_of_other_key(self, relation: BaseRelation, key: Sequence[str]) -> None:
        table = self._table(relation)
        columns = table.columns()
        if [columns[i].name.lower() for i in table.key()] != [name.strip('"').lower() for name in key]:
            logger.warning("The new unique_key of {} takes effect only with --full-refresh.", str(table))

    @available.parse_none
    def warn_of_unused_key(self, relation: BaseRelation) -> None:
        logger.warning("The unique_key of {} has no effect without {}.", str(self._table(relation)), AS_TABLE)

    @available.parse_none
    def is_computed(self, relation: BaseRelation) -> bool:
        return ComputedModel(self._table(relation)).exists()

    @available.parse_none
    def build_table_model(self, relation: BaseRelation, sql: str, key: list[str]) -> int | None:
        """Returns None if the model has become a materialized view, or else the number of its computed rows."""
        table = self._table(relation)
        model = ComputedModel(table)
        # Only CREATE finds all obstacles. While the name is taken by a table, it is tried under another one.
        view = table.sibling("probe") if model.exists() else table
        try:
            table.session.run(f"create or replace materialized view {view} as\n{sql}")
        except DbtDatabaseError as error:
            if not isinstance(error.__cause__, psycopg2.errors.FeatureNotSupported):
                raise
            count = model.compute(sql, key)
            reason = error.__cause__.diag.message_primary
            logger.info("NOTICE:  {} is computed once in each run, and not kept up to date: {}", str(table), reason)
            return count
        if view != table:
            table.session.run(f"drop materialized view {view}")
            model.drop()
            table.session.run(f"create materialized view {table} as\n{sql}")
        return None

    @available.parse_none
    def replace_view(self, statement: str, selected: Iterable[str], nodes: Mapping[str, Node]) -> None:
        """Runs a CREATE OR REPLACE VIEW. It may break only the models that this run goes on to replace."""
        session = cast(LeatConnectionManager, self.connections)
        try:
            session.run(statement)
        except DbtDatabaseError as error:
            broken = broken_dependents(error.__cause__)
            if not broken or not broken <= {model_name(nodes[key]) for key in selected if key in nodes}:
                raise
            # Leat reports a rebuild that loses rows before a broken dependent, so this permits nothing else.
            session.run("set leat.allow_loss = on")
            try:
                session.run(statement)
            finally:
                session.run("set leat.allow_loss = off")

    def _table(self, relation: BaseRelation) -> Table:
        return Table(cast(LeatConnectionManager, self.connections), str(relation.schema), str(relation.identifier))


def broken_dependents(error: BaseException | None) -> set[str]:
    """Returns the names of the views that a refused statement would have broken."""
    if not isinstance(error, psycopg2.errors.DependentObjectsStillExist):
        return set()
    listed = re.search(r'would break (.*?"): ', error.diag.message_primary or "")
    return set(re.findall(r'view "(.*?)"', listed[1])) if listed else set()


def model_name(node: Node) -> str:
    """Returns the name that a model has in Leat."""
    return f"{node['schema']}.{node['alias']}".removeprefix("public.")


def option(value: object) -> str:
    """Returns the SQL for the value of an option. Leat takes a list or a dictionary as a string with JSON."""
    if isinstance(value, bool | int | float):
        return json.dumps(value)
    return literal(value if isinstance(value, str) else json.dumps(value))
