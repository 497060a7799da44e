"""A call of the script's HTTP session, and how its traffic is told from that of other clients."""

import contextlib
import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from gevent import getcurrent

from swarmproof.workloads.resources.api import parsed

WRITING: Final = ("POST", "PUT", "PATCH", "DELETE")


@dataclass(slots=True)
class Call:
    """One call of a session's `request`."""

    session: Any
    arguments: Mapping[str, Any]
    method: str
    #: Without a login; the path of the session's host; and the whole path.
    origin: str
    prefix: str
    path: str
    has_query: bool

    def body(self) -> Any:
        """Return the JSON body, or None if it has another or none. Streams are left unread."""
        data = self.arguments.get("data")
        if data or self.arguments.get("files"):
            return parsed(data) if isinstance(data, str | bytes | bytearray) else None
        try:
            return json.loads(json.dumps(self.arguments.get("json")))
        except (TypeError, ValueError):  # the client will say so
            return None

    def document(self, response: Any) -> Any:
        return None if self.arguments.get("stream") or not response.status_code else parsed(response.content)


#: The greenlets whose traffic is accounted for.
COVERED: Final[set[Any]] = set()


@contextlib.contextmanager
def covered() -> Iterator[None]:
    """The requests in this block are not taken for those of another client."""
    greenlet = getcurrent()
    is_outermost = greenlet not in COVERED
    COVERED.add(greenlet)
    try:
        yield
    finally:
        if is_outermost:
            COVERED.discard(greenlet)
