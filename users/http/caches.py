"""Cache hits, as opposed to crossed replies: both carry the id of another request for the same URL.

Headers do not settle it, because a proxy may cache without adding any. But a cache returns one id again and again, and
crossed replies do not. So such a response counts as a success, and its id is watched until the test stops.
"""

import re
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final

from swarmproof.protocols.http_parsing.heads import Head
from swarmproof.users.http.ids import Match

HINT: Final = "if a cache is meant to do this, set request_id_header = None in the user class"
# Ids that are watched for one host. Beyond this the oldest is decided early.
MAX_WATCHED: Final = 4_096

_FORBIDS: Final = re.compile(r"\b(no-store|private)\b(?!=)")
_ALLOWS: Final = re.compile(r'\bpublic\b|\b(max-age|s-maxage)="?0*[1-9]')
_HIT: Final = re.compile(r"hit|stale|updating|revalidated", re.IGNORECASE)


def _reports_hit(head: Head) -> bool:
    for field, value in head.fields:
        name = field.lower()
        if name == "age" and value.strip() != "0":
            return True
        if "cache" in name and not name.endswith("control") and _HIT.search(value):
            return True
    return False


def _directives(head: Head) -> str:
    return ",".join(value for name, value in head.fields if name.lower() == "cache-control").lower()


def may_be_cached(method: str, head: Head, match: Match) -> bool:
    """Whether a cache can explain this response. `match` compares its URL with that of the request it names."""
    if match is Match.URL and method in ("GET", "HEAD") and not _FORBIDS.search(_directives(head)):
        return True
    # A cache can be configured to ignore the query, the method and the origin's directives.
    return match is not Match.NONE and _reports_hit(head)


@dataclass(slots=True)
class Sighting:
    """The first response with a given id. `receiver` is the id of the request that received it."""

    receiver: str
    connection: str
    return_ns: int
    head: Head
    report: Callable[[], Any]

    @property
    def is_declared(self) -> bool:
        """Whether its headers mention caching."""
        return _reports_hit(self.head) or _ALLOWS.search(_directives(self.head)) is not None


class CacheWatch:
    """The possible cache hits of one host."""

    def __init__(self) -> None:
        self._seen: OrderedDict[str, Sighting | None] = OrderedDict()  # None: it has been repeated
        self._received: dict[str, str] = {}  # of the undecided sightings: the id that each receiver got
        self._has_silent_cache = False

    def is_repeated(self, echoed: str) -> bool:
        """Whether this id is known to come from a cache."""
        return echoed in self._seen and self._seen[echoed] is None

    def add(self, echoed: str, call_ns: int, sighting: Sighting) -> None:
        """A request that was sent at `call_ns` has received this id."""
        first = self._seen.setdefault(echoed, sighting)
        if first is sighting:
            self._received[sighting.receiver] = echoed
            if len(self._seen) > MAX_WATCHED:
                oldest, evicted = self._seen.popitem(last=False)
                if evicted is not None:
                    self._decide(oldest, evicted)
                    self._received.pop(evicted.receiver, None)
        # Concurrent requests prove nothing: a server that keeps the id in a global variable gives them all the same.
        elif first is not None and (call_ns > first.return_ns or sighting.connection == first.connection):
            self._seen[echoed] = None
            self._received.pop(first.receiver, None)
            self._has_silent_cache = self._has_silent_cache or not first.is_declared

    def settle(self, **_: Any) -> None:
        """Report the responses that no cache explains."""
        for echoed, sighting in list(self._seen.items()):
            if sighting is not None:
                self._decide(echoed, sighting)
                del self._seen[echoed]
        self._received.clear()

    def _decide(self, echoed: str, sighting: Sighting) -> None:
        owner_got = self._received.get(echoed)  # the request that fills a cache receives its own id
        is_explained = sighting.is_declared or (self._has_silent_cache and owner_got is None)
        if owner_got == sighting.receiver or not is_explained:
            sighting.report()
