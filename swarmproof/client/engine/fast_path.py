"""The fast path: connections at full throttle whose replies come in order, served without touching their objects.

A `FastPath` makes and records the requests of one kind (a protocol, with its options) on all connections that carry it.
What differs between them stands in the engine's columns, by descriptor (`client.engine.state`). A connection enters
when only one batch is in flight on it, and leaves on anything but the correct replies to all of that batch: a wrong
reply, half a reply, a full socket, a timeout, the end of its user (`swarmproof.client.engine.stream`).
"""

from typing import Any

from swarmproof.client.connections.request_ids import request_ids
from swarmproof.client.engine.state import Columns

#: When requests were meant to go, when they went, when they were answered: monotonic, in ns.
Times = tuple[int, int, int]


class FastPath:
    """Subclasses define `make` and `record`; the hot ones write `renew` out."""

    __slots__ = ("_call_ns", "_due", "_id_mask", "_id_step", "_ids", "_intended_ns", "_sizes", "spare_bytes")

    #: Whether only some replies can be predicted, so that `together` must split batches.
    mixes = False

    def __init__(self, columns: Columns) -> None:
        self._due = columns.due
        self._ids = columns.ids
        self._id_step, self._id_mask = request_ids.step, request_ids.mask
        self._sizes = columns.sizes
        self._intended_ns = columns.intended_ns
        self._call_ns = columns.call_ns
        #: How much is read beyond the predicted bytes. One byte reveals a surplus; `decode` needs whole replies.
        self.spare_bytes = 1

    def opened(self, fd: int, connection: Any) -> None:
        """A connection of this kind begins: write down what is its own."""

    def together(self, fd: int, count: int) -> int:
        """How many of the next `count` requests can form one batch."""
        return count

    def make(self, fd: int, count: int) -> tuple[bytes, bytes]:
        """`count` new requests: what to send, and what is due; that is empty if the replies cannot be predicted."""
        raise NotImplementedError

    def notes(self, fd: int, count: int) -> Any:
        """What is needed to know of each of the `count` requests that were made last, besides the due bytes.

        Asked before anything else is made for this connection.
        """
        return None

    def record(self, fd: int, notes: Any, count: int, times: Times) -> None:
        """`count` requests with these notes were answered as they should be."""
        raise NotImplementedError

    def decode(self, fd: int, data: bytes, start: int, notes: Any, first: int) -> tuple[int, int]:
        """Check replies that differ from the predicted bytes: how many are correct, and where the last of them ends.

        The one at `start` must answer request number `first` of the oldest batch, and so on in order. Stops at anything
        else, which is left to the session and the client's check. `notes` is None for the batch that was made last.
        Must not run the scenario's code: that might close a connection.
        """
        return 0, start

    def renew(self, fd: int, return_ns: int) -> bytes:
        """The batch is answered: record it, make as many new requests. What to send now, when `call_ns` is set.

        Empty if the connection must make the next requests itself (`answered_unforetold`).
        """
        return self._renew(fd, self.notes(fd, self._sizes[fd]), return_ns)

    def _renew(self, fd: int, notes: Any, return_ns: int) -> bytes:
        count = self._sizes[fd]
        self.record(fd, notes, count, (self._intended_ns[fd], self._call_ns[fd], return_ns))
        out, self._due[fd] = self.make(fd, count)
        self._intended_ns[fd] = return_ns
        return out
