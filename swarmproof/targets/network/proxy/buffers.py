"""How much a stream under toxics may hold. At its limit it is not read, and TCP slows the sender.

A delayed stream must hold its bandwidth times its delay, or the delay also limits its throughput. All streams of a
process share the memory for that. None is limited to nothing, so a full stream waits only for its own data to leave.
"""

from typing import Final

#: The least that a stream may hold. The read that crosses a limit can add as much again.
READ_BYTES: Final = 64 << 10
#: For a stream without a delay.
BASE_WINDOW_BYTES: Final = 1 << 20
MAX_WINDOW_BYTES: Final = 64 << 20
#: More than the proxy can copy. It keeps the window of a short delay small, so that a sender notices a slow reader.
MAX_BYTES_PER_S: Final = 1e9
#: While all streams together use this much, each gets the base window; from twice as much, a single read.
SHARED_BYTES: Final = 256 << 20
#: What Python needs for a queued piece, besides its data.
ENTRY_BYTES: Final = 128


def window_bytes(delay_s: float, bytes_per_s: float) -> int:
    """Return how much a stream may hold while memory is plentiful."""
    return min(BASE_WINDOW_BYTES + int(delay_s * min(bytes_per_s, MAX_BYTES_PER_S)), MAX_WINDOW_BYTES)


class Buffers:
    """The memory that the streams of one event loop use."""

    def __init__(self) -> None:
        self.used_bytes = 0

    def limit_bytes(self, window: int) -> int:
        """Return how much a stream with this window may hold now."""
        if self.used_bytes < SHARED_BYTES:
            return window
        return BASE_WINDOW_BYTES if self.used_bytes < 2 * SHARED_BYTES else READ_BYTES
