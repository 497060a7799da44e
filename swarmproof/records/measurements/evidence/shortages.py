"""Recognizes the errors by which the load generator's machine has run out of a resource."""

import errno
from collections.abc import Iterator
from typing import Final

from swarmproof.core.script_objects import arguments_of, attribute_of

#: Errors by which a machine says that it has no more of something: the load generator's trouble, not the server's.
SHORTAGE_BY_ERRNO: Final = {
    errno.EMFILE: "open files (ulimit -n)",
    errno.ENFILE: "open files",
    errno.ENOMEM: "memory",
    errno.ENOBUFS: "buffers for sockets",
    errno.EADDRNOTAVAIL: "local ports",
    errno.EADDRINUSE: "local ports",  # of a client that binds its socket first
    # Windows sockets: WSAEMFILE, WSAEADDRINUSE and WSAENOBUFS.
    10024: "open files",
    10048: "local ports",
    10055: "buffers for sockets",
}
_LINKS_FOLLOWED: Final = 20


def causes_of(error: object) -> Iterator[BaseException]:
    """Yield an exception, the one that it wraps or was raised from, and so on."""
    for _ in range(_LINKS_FOLLOWED):
        if not isinstance(error, BaseException):
            return
        yield error
        for link in (error.__cause__, error.__context__, *arguments_of(error)):  # urllib3 wraps it as an argument
            if link is not None and isinstance(link, BaseException):
                error = link
                break
        else:
            error = attribute_of(error, "reason")


def shortage_in(error: BaseException | None) -> str:
    """What this machine lacked, if that is why it failed: also when the error was raised because of such a one."""
    for cause in causes_of(error):
        if isinstance(cause, MemoryError):
            return SHORTAGE_BY_ERRNO[errno.ENOMEM]
        if isinstance(cause, OSError) and cause.errno in SHORTAGE_BY_ERRNO:
            return SHORTAGE_BY_ERRNO[cause.errno]
    return ""
