"""The requests of one connection that may have several replies."""

from collections.abc import Callable
from typing import Any, Final

from swarmproof.protocols.calls.messages import Push

#: No general message ends a stream, so the least recently used one is forgotten after so many others.
MAX_STREAMS: Final = 1_024
#: The name of a further reply to a request that is no newer than a forgotten stream.
FORGOTTEN: Final = "forgotten stream"

#: Converts a reply to a push with the given name.
AsPush = Callable[[str, Any], Push]


class Streams:
    """`number_of` returns the position of an id among those of the connection, or None for any other id."""

    __slots__ = ("_as_push", "_forgotten_up_to", "_names", "_number_of", "_permanent")

    def __init__(self, number_of: Callable[[Any], int | None], as_push: AsPush) -> None:
        self._number_of, self._as_push = number_of, as_push
        self._names: dict[Any, str] = {}
        self._permanent: dict[Any, str] = {}
        self._forgotten_up_to = 0

    def add(self, request_id: Any, name: str, *, is_permanent: bool) -> None:
        """Declare a stream. Those of `on_connect` are permanent: they last as long as the connection."""
        (self._permanent if is_permanent else self._names)[request_id] = name
        if len(self._names) > MAX_STREAMS:
            oldest = next(iter(self._names))
            del self._names[oldest]
            self._forgotten_up_to = max(self._forgotten_up_to, self._number_of(oldest) or 0)

    def push_for(self, reply: Any) -> Push | None:
        """Return a further reply as a push, or None if its request is certainly no stream."""
        name = self._name_of(reply.request_id)
        return None if name is None else self._as_push(name, reply)

    def _name_of(self, request_id: Any) -> str | None:
        if request_id in self._names:
            name = self._names[request_id] = self._names.pop(request_id)
            return name
        if request_id in self._permanent:
            return self._permanent[request_id]
        number = self._number_of(request_id)
        return FORGOTTEN if number is not None and number <= self._forgotten_up_to else None
