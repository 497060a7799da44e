"""Locust's table of errors as run.json and the web UI list it."""

from collections.abc import Sequence
from heapq import nlargest
from typing import TYPE_CHECKING, Final

from swarmproof.core.yielding import interruptible
from swarmproof.records.examples.folding import OTHERS
from swarmproof.records.run.load_info import RequestError

if TYPE_CHECKING:
    from locust.stats import StatsError

#: Bounds of what is kept in run.json and compared, the most frequent first: a server that answers each request with
#: another page must neither fill a disk nor keep a busy load generator reading.
KEPT_TEXTS: Final = 2_000
KEPT_CHARS: Final = 2_000


def request_errors(errors: Sequence[StatsError]) -> list[RequestError]:
    """Return the most frequent rows of Locust's table of errors, and one for the rest."""
    kept = nlargest(KEPT_TEXTS, errors, key=lambda error: error.occurrences) if len(errors) > KEPT_TEXTS else errors
    found = [
        RequestError(
            type=error.method,
            operation=error.name,
            # What Locust's own table says: workers send the `repr` of an exception, a process alone has the exception.
            error=error.to_name().removeprefix(f"{error.method} {error.name}: ")[:KEPT_CHARS],
            count=error.occurrences,
        )
        for error in interruptible(kept)
    ]
    rest = sum(error.occurrences for error in errors) - sum(error.occurrences for error in kept)
    return [*found, RequestError(type="", operation="", error=OTHERS, count=rest)] if rest else found
