"""The request names of a test, and their limit.

Every name costs time in each second, which the load generator would measure as the server's latency. So requests beyond
a limit are *folded*: counted under one name for each request type. Within a test a name is always folded or never.
"""

import re
from collections import Counter
from collections.abc import Callable, Iterable
from functools import lru_cache
from typing import Any, Final

from swarmproof.core.redaction import redact
from swarmproof.records.measurements.roles import CONNECT, LISTEN
from swarmproof.records.service.routes import ANY_ID, without_ids

MAX_NAMES: Final = 200
#: Where the names of all processes come together the limit is so many times that of one.
FLEET_FACTOR: Final = 2

OTHER_NAMES: Final = "(other names)"
#: For what a server sends unasked: its times may be intervals, which must not be mixed with response times.
OTHER_MESSAGES: Final = "(other messages)"
OTHER_TYPES: Final = "OTHER"
#: Ends the name of a store's request that was answered, but declined: a conflict, or a lock that is taken.
NOT_DONE_SUFFIX: Final = "(not done)"
ADVICE: Final = 'group URLs that contain ids with name=, as in name="/items/{id}", or raise --max-names'

#: Request types with a folded row of their own, and names that one threshold protects by their ending.
_FEW: Final = 20
#: These rows are not those of requests.
_ALWAYS_KEPT: Final = (CONNECT, LISTEN)
_SEPARATOR: Final = re.compile(r"([ /?&=])")
#: The rest of a longer name is one part, which bounds the search for routes.
_MAX_SEPARATORS: Final = 32


class RequestNames:
    """Keeps the first `limit` names (None: all), and those that end with one of `protected`.

    Half as many again are kept if they differ from all earlier names in more than ids, so that a flood of `/items/17`
    does not displace a `/checkout` that comes later. `on_fold` is called with the first folded name.
    """

    def __init__(
        self, limit: int | None = None, protected: Iterable[str] = (), on_fold: Callable[[str], None] | None = None
    ) -> None:
        self.limit = limit
        self.protected = tuple(protected)
        self._on_fold = on_fold
        self._endings = tuple(f" {name}" for name in (*self.protected, *_ALWAYS_KEPT))
        self._by_ending: Counter[str] = Counter()
        self._kept: set[str] = set()
        self._counted = 0
        self._shapes: set[str] = set()
        self._folded_types: set[str] = set()

    def row(self, request_type: Any, name: Any, others: str = OTHER_NAMES) -> tuple[Any, Any]:
        """The type and name under which a request is counted, in Locust's statistics and in the records."""
        if f"{request_type} {name}" in self._kept:
            return request_type, name
        return self._register(request_type, name, others)

    def operation(self, request_type: Any, name: Any, others: str = OTHER_NAMES) -> str:
        """The same as one text: "GET /cart"."""
        if (operation := f"{request_type} {name}") in self._kept:
            return operation
        request_type, name = self._register(request_type, name, others)
        return f"{request_type} {name}"

    def _register(self, request_type: Any, name: Any, others: str) -> tuple[Any, Any]:
        if (redacted := redact(str(name))) != str(name):
            name = redacted
        operation = f"{request_type} {name}"
        if name in (OTHER_NAMES, OTHER_MESSAGES):
            others = name
        elif operation in self._kept or self._is_protected(operation) or self._takes_a_place(operation):
            self._kept.add(operation)
            return request_type, name
        if not self._folded_types and self._on_fold is not None:
            self._on_fold(operation)
        if len(self._folded_types) < _FEW:
            self._folded_types.add(str(request_type))
        return request_type if str(request_type) in self._folded_types else OTHER_TYPES, others

    def _is_protected(self, operation: str) -> bool:
        if operation in self.protected:
            return True
        for ending in self._endings:
            if operation.endswith(ending) and self._by_ending[ending] < _FEW:
                self._by_ending[ending] += 1
                return True
        return False

    def _takes_a_place(self, operation: str) -> bool:
        if self.limit is None:
            return True
        if self._counted >= self.limit + self.limit // 2:
            return False
        shape = without_ids(operation)
        if self._counted >= self.limit and shape in self._shapes:
            return False
        self._shapes.add(shape)
        self._counted += 1
        return True


def is_folded(operation: str) -> bool:
    """Whether this is the row of many names."""
    return operation.endswith((OTHER_NAMES, OTHER_MESSAGES))


@lru_cache(maxsize=4096)
def name_parts(operation: str) -> tuple[str, ...]:
    """Split a name into its type, path segments, parameters and words. The separators are at the odd places."""
    return tuple(_SEPARATOR.split(operation, _MAX_SEPARATORS))


def covers(route: str, operation: str) -> bool:
    """Whether a request name is `route`, or has an id for each `#` in it."""
    wanted, parts = name_parts(route), name_parts(operation)
    return len(wanted) == len(parts) and all(
        expected == part or (expected == ANY_ID and part) for expected, part in zip(wanted, parts, strict=True)
    )
