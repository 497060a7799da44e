"""Recovers the facts that releases up to 0.2.0 stored only as part of a text."""

import re
from collections.abc import Mapping
from typing import Any, Final

_NO_WRITE: Final = re.compile(
    r"^(?:GET|HEAD|OPTIONS|TRACE|QUERY|PROPFIND|SELECT) |^\S+ (?:select|query|get|read)\b"
    r"|\b(?:log[-_]?(?:in|on|out)|sign[-_]?(?:in|out)|o?auth2?|authenticate|sessions?|token|search)/?$",
    re.IGNORECASE,
)


def chosen_names(chosen: str) -> list[str]:
    """Return the names in a fault's `n1, n2`."""
    return chosen.split(", ") if chosen else []


def toxic_names(how: str) -> list[str]:
    """Return the toxics in a link fault's `up:latency=50ms from=web`."""
    names = (part.partition("=")[0].rpartition(":")[2] for part in how.split())
    return [name for name in names if name != "from"]


def fault_effect(observed: str, how: str, *, has_final_counts: bool) -> str:
    """Return a fault's `observed` without the election, its first counts of packets, and its repeated settings."""
    parts = [part for part in observed.split("; ") if " leads term " not in part]
    seen = "; ".join(parts[1:] if has_final_counts and len(parts) > 1 else parts)
    settings = f"{', '.join(how.split())} on "
    return f"observed on {seen.removeprefix(settings)}" if how and seen.startswith(settings) else seen


def service_that_died(death: str) -> str:
    """Return the subject of a sentence in `unexpected_deaths`."""
    return death.partition(" ")[0]


def is_invariant(check_name: str) -> bool:
    return check_name.startswith("invariant ")


def is_read_or_login(request_name: str) -> bool:
    """Return what those releases assumed. Their runs have no `load_effects`, and keep their verdicts."""
    return bool(_NO_WRITE.search(request_name))


def has_claims(verdict: Mapping[str, Any]) -> bool:
    return "nothing was claimed" not in str(verdict.get("summary"))
