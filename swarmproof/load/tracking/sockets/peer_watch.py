"""Looks behind the unread data of a socket that the script reads at its own pace. Only Linux can do that."""

import select
from typing import Any, Final

from gevent.monkey import get_original

_PEER_HAS_CLOSED: Final = getattr(select, "POLLRDHUP", 0)
_poll: Final[Any] = get_original("select", "poll") if _PEER_HAS_CLOSED else None
#: A look takes a system call, so a quick reader gets one only this often.
_LOOK_EVERY_NS: Final = 200_000_000


class PeerWatch:
    """Follows one connection."""

    __slots__ = ("began_ns", "has_backlog", "is_closed", "open_ns")

    def __init__(self, began_ns: int) -> None:
        #: When it began, and when it was last seen open.
        self.began_ns = self.open_ns = began_ns
        #: Whether nothing more can arrive, so that what a read still returns is old, and whether data was waiting.
        self.is_closed = self.has_backlog = False

    def look(self, sock: Any, now_ns: int) -> None:
        """Call this before a read. `sock` may be None."""
        is_due = not self.is_closed and now_ns - self.open_ns >= _LOOK_EVERY_NS
        if is_due and _poll is not None and sock is not None and (descriptor := sock.fileno()) >= 0:
            poller = _poll()
            poller.register(descriptor, _PEER_HAS_CLOSED | select.POLLIN)
            events = sum(mask for _, mask in poller.poll(0))
            self.is_closed, self.has_backlog = bool(events & ~select.POLLIN), bool(events)
            if not self.is_closed:
                self.open_ns = now_ns
