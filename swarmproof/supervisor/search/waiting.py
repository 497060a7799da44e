"""Where requests waited, as the results of searches show it."""

from typing import Any

from swarmproof.report.hops.advice import advice_for
from swarmproof.report.hops.waiting import WaitingPlace
from swarmproof.report.topics.waiting import waiting_text


def waiting_cell(waiting: WaitingPlace | None) -> str:
    """Return the service's name for a table; "" if no calls were seen to wait."""
    if waiting is None:
        return ""
    return "sockets cannot tell" if waiting.obstacle else waiting.service


def waiting_json(waiting: WaitingPlace | None) -> dict[str, Any] | None:
    if waiting is None:
        return None
    return {
        "service": waiting.service or None,
        "obstacle": waiting.obstacle.value if waiting.obstacle else None,
        "text": waiting_text(waiting),
        "next": advice_for(waiting) or None,
    }
