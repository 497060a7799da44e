"""Console lines about the final reads."""

from collections.abc import Mapping
from typing import Any


def in_words(keys: int, nodes: int) -> str:
    """`final read of 40 keys at 1 node`."""
    return f"final read of {keys} key{'s' * (keys != 1)} at {nodes} node{'s' * (nodes != 1)}"


def describe(found: Mapping[str, Any]) -> list[str]:
    """Console lines for one entry of `final_reads` in run.json."""
    lines = [f"no final read: {found['problem']}"] if "problem" in found else []
    lines += [f"final read: {node} {why}" for node, why in found.get("unread", {}).items()]
    lines += [f"final read: {node} had not caught up" for node in found.get("late", ())]
    if reached := sum(answered > 0 for answered in found["nodes"].values()):
        lines.append(in_words(found["keys"], reached))
    return lines
