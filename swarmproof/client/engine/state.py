"""Where the engine keeps its requests.

One that was sent and is not answered yet is in one of two places, never in both:

    columns       of a connection whose replies come in the order of their requests (`client.engine.stream`): the
                  oldest batch, here, by descriptor. Batches that were sent behind it wait in its `_later`.
    `_pending`    of every other connection: by request id, oldest first, as scripted users' connections have it.
                  Requests that the scenario's own code makes on a connection of the engine are there too.

`StreamConnection.move_to_pending` is the only way from the first to the second, and there is none back: a connection
begins with the first again when nothing is under way.

One that is not sent waits in its connection's `slots`.

Why columns: with thousands of connections what a round trip costs is the memory that it touches, since none of it is
in the processor's cache when a connection's turn comes round. A connection, its lists and its times are objects spread
over some thirty cache lines; here there are only the numbers themselves, and eight places of a column share a line.
"""

from typing import TYPE_CHECKING, Any, NamedTuple

if TYPE_CHECKING:
    from swarmproof.client.engine.fast_path import FastPath

_FIRST_SIZE = 64


class EngineRequest:
    """One request under way or to be tried again. `call_ns`: this attempt; `first_call_ns`: the first one."""

    # Defaults of the class: most requests never set these, and setting ten attributes costs as much as sending.
    request_id: Any = None
    expected: Any = None
    foretold: Any = None  # see swarmproof.users.websocket_rpc.engine
    caller: Any = None  # what the circuit breaker knows it by, if it is one of its trials
    call_ns = 0
    first_call_ns = 0
    tries = 0

    def __init__(self, name: str, what: Any, length: int, intended_ns: int) -> None:
        self.name = name
        self.what = what
        self.length = length
        self.intended_ns = intended_ns


#: A slot that may send: when its request was meant to go, and the request if it is another attempt, or a trial of the
#: circuit breaker's.
Ready = tuple[int, EngineRequest | None]


class Batch(NamedTuple):
    """Requests that were sent together. `notes` is whatever the protocol needs to know of each.

    `due` is empty if the replies cannot be predicted (`FastPath.decode`).
    """

    due: bytes
    size: int
    intended_ns: int
    call_ns: int
    notes: Any


class Columns:
    """The oldest batch of each connection of one engine: `due[fd]` and so on. `reserve` a descriptor before its use.

    The last row stays empty: it is that of a closed connection, whose descriptor is -1.
    """

    def __init__(self) -> None:
        self._size = _FIRST_SIZE
        self._all: list[tuple[Any, Any]] = []
        #: Who serves this connection without looking at its object; None: the connection does.
        self.fast_paths: list[FastPath | None] = self.objects(None)
        #: The bytes that answer the whole batch; empty where they cannot be told.
        self.due: list[bytes] = self.objects(b"")
        #: How many requests it has; 0: nothing is under way here.
        self.sizes = self.numbers()
        self.intended_ns = self.numbers()
        self.call_ns = self.numbers()
        #: The id that was issued last; of every open connection.
        self.ids = self.numbers()
        self._known: dict[Any, FastPath] = {}

    def objects(self, filler: Any) -> list[Any]:
        """A new column of anything."""
        column = [filler] * self._size
        self._all.append((column, filler))
        return column

    def numbers(self) -> list[int]:
        """A new column of integers. A list: writing to an `array` takes eight times as long."""
        return self.objects(0)

    def reserve(self, fd: int) -> None:
        """Have room for this descriptor in each column. The columns stay the same objects."""
        if fd < self._size - 1:
            return
        size = max(2 * self._size, fd + 2)
        for column, filler in self._all:
            column.extend([filler] * (size - self._size))
        self._size = size

    def put(self, fd: int, batch: Batch) -> None:
        """This is the oldest batch of that connection."""
        self.due[fd], self.sizes[fd], self.intended_ns[fd], self.call_ns[fd], _ = batch

    def clear(self, fd: int) -> None:
        """Nothing is under way there."""
        self.due[fd], self.sizes[fd] = b"", 0

    def fast_path_of(self, kind: type[FastPath], *options: Any) -> Any:
        """The fast path of this kind with these options (hashable): one for all connections that share them."""
        found = self._known.get((kind, options))
        if found is None:
            found = self._known[kind, options] = kind(self, *options)
        return found
