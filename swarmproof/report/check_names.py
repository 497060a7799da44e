"""Stored checks by name, for the outputs that identify a check by it."""

from collections.abc import Sequence
from typing import Any

from swarmproof.judge.verdict import distinct_names


def by_name(checks: Sequence[dict[str, Any]]) -> dict[str, dict[str, Any]]:
    """Return all checks in their order. Of several with one name, the worst has it and the others are numbered."""
    names = distinct_names([(str(check.get("name", "")), str(check.get("verdict"))) for check in checks])
    return dict(zip(names, checks, strict=True))
