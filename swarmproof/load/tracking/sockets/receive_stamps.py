"""Linux's stamps of when a socket received its data (SO_TIMESTAMPNS). They are of the wall clock."""

import atexit
import platform
import socket
import sys
from functools import cache
from struct import Struct
from typing import Final

# SO_TIMESTAMPNS_NEW, two numbers of 64 bits everywhere; Linux 5.1. Python's socket module does not name it. On the
# two architectures with numbers of their own it is not asked for.
SO_TIMESTAMPNS: Final = 64
HAS_STAMPS: Final = sys.platform == "linux" and not platform.machine().startswith(("sparc", "parisc"))
STAMP: Final = Struct("=qq")
STAMP_BYTES: Final = STAMP.size
#: The space that `recvmsg` needs for one.
STAMP_ROOM: Final = socket.CMSG_SPACE(STAMP_BYTES) if hasattr(socket, "CMSG_SPACE") else 0


@cache
def have_stamps_made() -> socket.socket:
    """A socket that does nothing but want stamps, for as long as this process lives.

    The kernel makes them while anybody wants any, and begins and ends by changing its own code, some milliseconds
    later. Users with a connection for each request would have it do so all the time.
    """
    wanting = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    try:
        wanting.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMPNS, 1)
    except OSError:
        wanting.close()
        raise
    atexit.register(wanting.close)
    return wanting
