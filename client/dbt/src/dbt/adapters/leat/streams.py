"""Finds the seeds that have to be append-only, because Leat would refuse a model if their rows could change.

Models are not compiled yet when a seed is created, so this judges by their configs and their source code.
"""

import json
import re
from collections.abc import Mapping
from typing import Any

Node = Mapping[str, Any]

# The result of any other way to combine several inputs changes anyway.
COMBINES_STREAMS = re.compile(r"union|as_of", re.IGNORECASE)
# That expression is then the only valid key of a sink, whatever the input is.
GROUPS_BY_ONE_EXPRESSION = re.compile(r"^(?:(?!--).)*\bgroup\s+by\s+[^,{]*\Z", re.IGNORECASE | re.MULTILINE)


def needs_stream(seed: Node, nodes: Mapping[str, Node]) -> bool:
    """Reports whether the project may rely on a seed being a stream. nodes is dbt's graph.nodes."""
    if "event_time" in str(seed["config"].get("post-hook")):
        return True
    streams = [seed["unique_id"]]
    for stream in streams:  # the list grows
        for name, node in nodes.items():
            inputs = node.get("depends_on", {}).get("nodes", [])
            if node["resource_type"] != "model" or stream not in inputs or name in streams:
                continue
            options, code = node["config"].get("options") or {}, node["raw_code"]
            if options.get("emit") == "final" or "event_time" in str(options):
                return True
            if (len(inputs) > 1 and not COMBINES_STREAMS.search(code)) or GROUPS_BY_ONE_EXPRESSION.search(code):
                continue
            if sink_options(options) & {"key", "postgres", "format"}:
                return True
            streams.append(name)
    return False


def sink_options(options: Mapping[str, Any]) -> set[str]:
    """Returns the names of the options of a model's sink, in any of their notations."""
    sink = options.get("sink", {})
    nested = re.findall(r'"(\w+)"\s*:', sink if isinstance(sink, str) else json.dumps(sink))
    return {*nested, *(name.removeprefix("sink.") for name in options if name.startswith("sink."))}
