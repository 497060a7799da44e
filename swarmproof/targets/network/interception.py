"""Shared by the programs that intercept packets inside a container or a pod. Standard library only."""

import socket
import struct

MAX_PACKET = 65535
#: This IP identification and time to live mark a packet that we have sent, and that must not be impaired again.
MARK_ID, MARK_TTL = 0x5350, 251
_SO_RCVBUFFORCE, _BUFFER_BYTES = 33, 1 << 23


def marked(packet: bytes) -> bytes:
    """The packet, exempt from faults. The kernel recomputes its header checksum."""
    return packet[:4] + struct.pack("!H", MARK_ID) + packet[6:8] + bytes([MARK_TTL]) + packet[9:]


def attribute(kind: int, value: bytes) -> bytes:
    """A netlink attribute."""
    return struct.pack("HH", 4 + len(value), kind) + value + bytes(-len(value) % 4)


def enlarge_buffer(receiver: socket.socket) -> None:
    """Make room for a burst of packets."""
    try:
        receiver.setsockopt(socket.SOL_SOCKET, _SO_RCVBUFFORCE, _BUFFER_BYTES)
    except PermissionError:  # in a user namespace
        receiver.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, _BUFFER_BYTES)
