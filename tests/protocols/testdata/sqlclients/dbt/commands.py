"""Runs a dbt command for each line of the input. One process runs them all, because dbt takes seconds to import."""

import sys

from dbt.cli.main import dbtRunner

for line in sys.stdin:
    result = dbtRunner().invoke(line.split())
    print(result.exception or "")
    print("command succeeded:", result.success, flush=True)
