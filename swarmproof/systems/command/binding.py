"""Finds a program that listens only on loopback, where nobody outside its network namespace can reach it."""

import struct
from contextlib import suppress
from ipaddress import ip_address
from pathlib import Path
from typing import Final

_LISTEN: Final = "0A"


def loopback_only_ports(pid: int) -> set[int]:
    """Of the TCP listeners in the network namespace of this process."""
    ports: dict[bool, set[int]] = {True: set(), False: set()}
    for table in ("tcp", "tcp6"):
        with suppress(OSError):
            for line in Path(f"/proc/{pid}/net/{table}").read_text("ascii").splitlines()[1:]:
                _, local, _, state, *_ = line.split()
                if state == _LISTEN:
                    address, _, port = local.partition(":")
                    ports[_is_loopback(address)].add(int(port, 16))
    return ports[True] - ports[False]


def _is_loopback(text: str) -> bool:
    """The kernel prints 32-bit words in the machine's byte order."""
    address = ip_address(b"".join(struct.pack("=I", int(text[at : at + 8], 16)) for at in range(0, len(text), 8)))
    return (getattr(address, "ipv4_mapped", None) or address).is_loopback
