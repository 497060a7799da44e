"""Separates the two meanings of EADDRNOTAVAIL: the local ports are used up, or the machine has no IPv6.

Only the first is a shortage of the load generator. Containers often lack IPv6 although `localhost` also resolves to
::1, so the second is what a client reports there while its server is down.
"""

import errno
import math
import socket
import time
from typing import Final

#: A client tries the addresses of a name in turn, and raises only the last error. For so long after a lack of ports,
#: that error may stand for it.
_NEXT_ADDRESS_WITHIN_S: Final = 1.0

_lacked_port_s = -math.inf


def no_ipv6() -> OSError:
    """Return the error to raise instead. An IPv6 address without a route gives the same number."""
    return OSError(errno.ENETUNREACH, "Network is unreachable: this machine has no IPv6")


def is_lack_of_ipv6(error_number: int | None, family: int) -> bool:
    """Call it for every connect that fails."""
    global _lacked_port_s
    if error_number != errno.EADDRNOTAVAIL:
        return False
    if family != socket.AF_INET6 or _may_have_ipv6():
        _lacked_port_s = time.monotonic()
        return False
    return time.monotonic() - _lacked_port_s > _NEXT_ADDRESS_WITHIN_S


def _may_have_ipv6() -> bool:
    try:
        with socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as probe:
            probe.bind(("::1", 0))
    except OSError as error:
        return error.errno != errno.EADDRNOTAVAIL
    return True
