"""When a reply came, by the kernel's word: it does not matter then when this process found the time to read it.

Linux notes of what a socket receives when that came (SO_TIMESTAMPNS), and tells with what is read. A process that is
woken late, or is busy with the replies of others, measures the server all the same, and learns how late it was: that is
counted (`recorder.unread`), a figure of the generator's health.

It takes some 1.3 us more a read. Load with a pace (`--rate`, think time) has them; at full throttle a process reads
as fast as it can, and takes the time itself, unless told otherwise (`--receive-times`).
"""

import socket
from time import monotonic_ns, time_ns
from typing import TYPE_CHECKING, Final

from swarmproof.core.units import NS_PER_S, NS_PER_US
from swarmproof.load.tracking.internal_errors import bookkeeping
from swarmproof.load.tracking.own_lateness import MIN_LATE_NS, own_lateness
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.sockets.receive_stamps import (
    HAS_STAMPS,
    SO_TIMESTAMPNS,
    STAMP,
    STAMP_BYTES,
    STAMP_ROOM,
    have_stamps_made,
)

if TYPE_CHECKING:
    import _socket

HAS_TIMES: Final = HAS_STAMPS

# The kernel's stamps are of the wall clock. If that was set since, they are worth nothing: seen by how the two clocks
# lie to each other. By so much may that change from read to read; a clock that is being corrected goes a tenth faster
# or slower at most.
_READ_NS: Final = 20_000
_CORRECTED: Final = 10
_CORRECTED_NS: Final = 1_000_000


class KernelTimes:
    """One socket's. `recv` reads it; `came_ns` (monotonic) is when the last of that had come, `unread_ns` how long
    it had lain there."""

    __slots__ = ("_recvmsg", "came_ns", "unread_ns")

    def __init__(self, raw: _socket.socket) -> None:
        """Raises OSError where there is no such thing."""
        raw.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMPNS, 1)
        self._recvmsg = raw.recvmsg
        self.came_ns = monotonic_ns()
        self.unread_ns = 0

    def recv(self, size_bytes: int) -> bytes:
        """As `socket.recv`."""
        data, notes, _, _ = self._recvmsg(size_bytes, STAMP_ROOM)
        now_ns, wall_ns = clocks.read()
        stamp_ns = 0
        for level, kind, stamp in notes:
            if kind == SO_TIMESTAMPNS and level == socket.SOL_SOCKET and len(stamp) == STAMP_BYTES:
                seconds, rest_ns = STAMP.unpack(stamp)
                stamp_ns = seconds * NS_PER_S + rest_ns
        unread_ns = wall_ns - stamp_ns
        if not stamp_ns or unread_ns < 0 or now_ns - unread_ns < clocks.set_before_ns:
            self.came_ns, self.unread_ns = now_ns, 0  # who knows
            return data
        self.came_ns, self.unread_ns = now_ns - unread_ns, unread_ns
        recorder.unread.add(unread_ns // NS_PER_US)
        if unread_ns > MIN_LATE_NS:
            own_lateness.unread_ns += unread_ns
            if now_ns > own_lateness.next_read_ns:
                own_lateness.note(now_ns - unread_ns, now_ns)
        return data

    def came(self) -> int:
        """`came_ns`, for those who ask a clock."""
        return self.came_ns


class _Clocks:
    """The monotonic clock and the wall clock of the same moment, for all sockets of the process.

    Before `set_before_ns` (monotonic) the wall clock was another one.
    """

    __slots__ = ("_ahead_ns", "_looked_ns", "set_before_ns")

    def __init__(self) -> None:
        self.set_before_ns = 0
        self._looked_ns = monotonic_ns()
        self._ahead_ns = time_ns() - self._looked_ns

    def read(self) -> tuple[int, int]:
        """Monotonic, wall. The wall clock is read first: whoever is stopped between the two is late, never early."""
        wall_ns, now_ns = time_ns(), monotonic_ns()
        if not (-_READ_NS <= wall_ns - now_ns - self._ahead_ns <= _READ_NS or self._agree(now_ns, wall_ns)):
            wall_ns, now_ns = time_ns(), monotonic_ns()  # this process may have been stopped there
            if not self._agree(now_ns, wall_ns):
                self.set_before_ns = now_ns
        self._looked_ns, self._ahead_ns = now_ns, wall_ns - now_ns
        return now_ns, wall_ns

    def _agree(self, now_ns: int, wall_ns: int) -> bool:
        changed_ns = wall_ns - now_ns - self._ahead_ns
        return abs(changed_ns) <= _READ_NS + min((now_ns - self._looked_ns) // _CORRECTED, _CORRECTED_NS)


clocks = _Clocks()


@bookkeeping
def kernel_times(raw: _socket.socket, wanted: bool) -> KernelTimes | None:
    """Those of this connected socket, if they are wanted and to be had."""
    if not (wanted and HAS_TIMES):
        return None
    try:
        have_stamps_made()
        return KernelTimes(raw)
    except OSError:
        return None
