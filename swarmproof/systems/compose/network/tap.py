"""Takes packets off one interface of a container. Runs in the sidecar: standard library only.

A packet socket sees an incoming packet before traffic control does. With the same filter on both, the kernel discards
the packet and the sidecar has the only copy.
"""

import array
import os
import socket
import struct
import sys
from collections.abc import Collection
from contextlib import suppress

from swarmproof.systems.compose.network.filters import DESTINATION, INSTRUCTION_BYTES, SOURCE, Filter
from swarmproof.targets.network.interception import MAX_PACKET, attribute, enlarge_buffer

# The sidecar's image has only the modules that are imported here, so no function may import another.
if sys.platform != "win32":
    import fcntl

_ETH_P_ALL, _SIOCGIFADDR, _SO_ATTACH_FILTER = 3, 0x8915, 26
_SOL_PACKET, _PACKET_STATISTICS = 263, 6
_RTM_NEWQDISC, _RTM_NEWTFILTER = 36, 44
_CREATE_OR_REPLACE = 0x1 | 0x4 | 0x100 | 0x400  # NLM_F_REQUEST, _ACK, _REPLACE and _CREATE
_CLSACT_HANDLE, _CLSACT, _INGRESS, _EGRESS = 0xFFFF0000, 0xFFFFFFF1, 0xFFFFFFF2, 0xFFFFFFF3
_TCA_KIND, _TCA_OPTIONS, _TCA_BPF_OPS_LEN, _TCA_BPF_OPS, _TCA_BPF_FLAGS, _DIRECT_ACTION = 1, 2, 4, 5, 8, 1
# Unlike TC_ACT_SHOT, TC_ACT_STOLEN gives a local sender no error.
_TC_ACT_STOLEN, _TC_ACT_UNSPEC = 4, -1
_PRIORITY = 1
_CHECKSUM_AT = {socket.IPPROTO_TCP: 16, socket.IPPROTO_UDP: 6}


class Tap:
    """The interface that has `address`. Errors: OSError."""

    def __init__(self, address: str) -> None:
        self.socket = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
        self._index, name = self._find(address)
        self._sources: Collection[str] = ()
        enlarge_buffer(self.socket)
        self._request(_RTM_NEWQDISC, _CLSACT_HANDLE, _CLSACT, 0, attribute(_TCA_KIND, b"clsact\0"))
        self.divert((), (), (), ())
        self.socket.bind((name, _ETH_P_ALL))

    def divert(
        self, sources: Collection[str], cut: Collection[str], closed: Collection[str], known: Collection[str]
    ) -> None:
        """Take the packets from `sources`, and block the `closed` subnets except for their `known` addresses."""
        self._capture({*self._sources, *sources}, cut)  # first, so that no packet is discarded unseen
        incoming = Filter(_TC_ACT_STOLEN, _TC_ACT_UNSPEC).incoming(sources, cut)
        self._classify(_INGRESS, incoming.unknown(SOURCE, closed, known).code())
        self._capture(sources, cut)
        self._classify(_EGRESS, Filter(_TC_ACT_STOLEN, _TC_ACT_UNSPEC).unknown(DESTINATION, closed, known).code())
        self._sources = sources

    def read(self) -> bytes | None:
        """The next packet, if there is one. Errors: OSError once the interface is gone."""
        try:
            return with_checksum(self.socket.recv(MAX_PACKET))
        except BlockingIOError:
            return None

    def overflow(self) -> int:
        """Packets lost since the last call because they were not read in time."""
        return int(struct.unpack("II", self.socket.getsockopt(_SOL_PACKET, _PACKET_STATISTICS, 8))[1])

    def _find(self, address: str) -> tuple[int, str]:
        for index, name in socket.if_nameindex():
            with suppress(OSError):  # it has no address
                reply = fcntl.ioctl(self.socket, _SIOCGIFADDR, struct.pack("40s", name.encode()))
                if reply[20:24] == socket.inet_aton(address):
                    return index, name
        raise OSError(f"no interface has the address {address}")

    def _capture(self, sources: Collection[str], cut: Collection[str]) -> None:
        code = array.array("B", Filter(MAX_PACKET, 0).incoming(sources, cut).code())
        program = struct.pack("HP", len(code) // INSTRUCTION_BYTES, code.buffer_info()[0])
        self.socket.setsockopt(socket.SOL_SOCKET, _SO_ATTACH_FILTER, program)

    def _classify(self, hook: int, code: bytes) -> None:
        options = (
            attribute(_TCA_BPF_OPS_LEN, struct.pack("H", len(code) // INSTRUCTION_BYTES))
            + attribute(_TCA_BPF_OPS, code)
            + attribute(_TCA_BPF_FLAGS, struct.pack("I", _DIRECT_ACTION))
        )
        attributes = attribute(_TCA_KIND, b"bpf\0") + attribute(_TCA_OPTIONS, options)
        self._request(_RTM_NEWTFILTER, 1, hook, _PRIORITY << 16 | socket.htons(_ETH_P_ALL), attributes)

    def _request(self, kind: int, handle: int, parent: int, info: int, attributes: bytes) -> None:
        body = struct.pack("4xiIII", self._index, handle, parent, info) + attributes
        with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as netlink:
            netlink.send(struct.pack("IHH8x", 16 + len(body), kind, _CREATE_OR_REPLACE) + body)
            number = -struct.unpack_from("i", netlink.recv(MAX_PACKET), 16)[0]
        if number:
            raise OSError(number, f"{os.strerror(number)}; the engine's kernel needs sch_ingress and cls_bpf")


def with_checksum(packet: bytes) -> bytes:
    """The packet with its TCP or UDP checksum, which senders leave to a network card that a veth does not have."""
    start, protocol = (packet[0] & 15) * 4, packet[9]
    is_fragment = int.from_bytes(packet[6:8], "big") & 0x3FFF
    if is_fragment or protocol not in _CHECKSUM_AT:
        return packet
    at = start + _CHECKSUM_AT[protocol]
    covered = packet[12:20] + struct.pack("!HH", protocol, len(packet) - start) + packet[start:at] + packet[at + 2 :]
    total = int.from_bytes(covered + bytes(len(covered) % 2), "big") % 0xFFFF
    return packet[:at] + struct.pack("!H", 0xFFFF - total) + packet[at + 2 :]
