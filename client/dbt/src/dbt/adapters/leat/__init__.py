"""The adapter for profiles with "type: leat". Whatever it does not define comes from dbt-postgres."""

from dbt.adapters.base import AdapterPlugin
from dbt.adapters.leat.adapter import LeatAdapter
from dbt.adapters.leat.connections import LeatCredentials
from dbt.include import leat

Plugin = AdapterPlugin(
    adapter=LeatAdapter,  # type: ignore[arg-type]  # dbt's own base class does not satisfy its protocol
    credentials=LeatCredentials,
    include_path=leat.PACKAGE_PATH,
    dependencies=["postgres"],
)
