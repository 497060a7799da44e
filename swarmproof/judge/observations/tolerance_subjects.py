"""Finds tolerances whose braces name nothing. A plan refuses those for services; a run notes the others."""

import difflib
from collections.abc import Collection, Iterable
from typing import Final

from swarmproof.judge.kinds import OVERLOAD
from swarmproof.judge.observations.tolerances import Tolerance
from swarmproof.records.measurements.request_names import covers

OF_SERVICES: Final = ("restarts", "exits", "unhealthy", "elections", "children")
#: `overload` may name a service too.
OF_REQUESTS: Final = ("failures", "outages", "resends", "unrecovered", OVERLOAD)


def unknown_subjects(tolerances: Iterable[Tolerance], names: Collection[str], known: Collection[str]) -> list[str]:
    """Return a clause for each tolerance with one of these names whose subject is not among `known`."""
    found = []
    for one in tolerances:
        if one.name in names and one.subject is not None and not any(covers(one.subject, name) for name in known):
            close = difflib.get_close_matches(one.subject, sorted(known), 1, 0.5)
            what = "service" if one.name in OF_SERVICES else "request"
            found.append(
                f"the tolerance {one} names no {what} of this run"
                + "".join(f"; did you mean {name}?" for name in close)
            )
    return found
