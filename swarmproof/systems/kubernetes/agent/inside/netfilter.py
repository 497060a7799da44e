"""Takes the IPv4 packets from and to some addresses out of the pod's network stack, through a netfilter queue.

The table is owned by our netlink socket, so the kernel deletes it when this process ends.

The traffic-control filter of the compose sidecar would outlive the process, and cannot take outgoing packets.
"""

import errno
import os
import random
import socket
import struct
from collections.abc import Collection, Iterable

from swarmproof.targets.network.interception import MARK_ID, MARK_TTL, MAX_PACKET, attribute, enlarge_buffer

_NETLINK_NETFILTER, _SOL_NETLINK, _NO_ENOBUFS = 12, 270, 5
_REQUEST, _ACK, _CREATE, _APPEND, _NESTED = 0x1, 0x4, 0x400, 0x800, 0x8000
_ERROR, _BATCH_BEGIN, _BATCH_END, _NFTABLES = 2, 16, 17, 10
_NEW_TABLE, _NEW_CHAIN, _NEW_RULE, _DELETE_RULES = 0xA00, 0xA03, 0xA06, 0xA08
_PACKET, _CONFIGURE, _BATCH_VERDICT = 0x300, 0x302, 0x303
_PACKET_HEADER, _PAYLOAD = 1, 10
_OWNED, _BYPASS, _BIND, _COPY_PACKET, _DROP, _ACCEPT = 2, 1, 1, 2, 0, 1
_EQUAL, _AT_LEAST = 0, 5
_HEADERS_BYTES = 20
#: The netfilter hook of each chain, and the offset of the peer's address in the IP header.
_CHAINS = {"in": (1, 12), "out": (4, 16)}
#: The socket's buffer fills first, and what that loses can be counted.
_QUEUE_LENGTH = 1 << 20
#: A marked packet may have passed this many routers.
_MAX_HOPS = 32
_NEEDS = "the node needs Linux 5.12 or later, with nf_tables, nft_compat and xt_NFQUEUE"


class PacketQueue:
    """Errors: OSError."""

    def __init__(self) -> None:
        # Another run may have an agent in the same pod.
        self._number = random.randrange(1 << 15, 1 << 16)
        self._table = _text(1, f"swarmproof-{self._number}")
        self._last_id = 0
        #: Packets that were lost because they were not read in time.
        self.overflow = 0
        self._rules = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, _NETLINK_NETFILTER)
        self.socket = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, _NETLINK_NETFILTER)
        enlarge_buffer(self.socket)
        self.socket.setsockopt(_SOL_NETLINK, _NO_ENOBUFS, 1)
        settings = attribute(1, struct.pack("B3x", _BIND)) + attribute(2, struct.pack("!IB", MAX_PACKET, _COPY_PACKET))
        _request(self.socket, _message(_CONFIGURE, _ACK, settings + _number(3, _QUEUE_LENGTH), self._number))
        self.socket.setblocking(False)
        chains = [
            (_NEW_CHAIN, self._table + _text(3, name) + _nested(4, _number(1, hook), _number(2, 0)))
            for name, (hook, _) in _CHAINS.items()
        ]
        self._change([(_NEW_TABLE, self._table + _number(2, _OWNED)), *chains])
        self.divert(["0.0.0.0"], [])
        self.divert([], [])

    def divert(self, sources: Collection[str], destinations: Collection[str]) -> None:
        """Replace the selection, atomically. Marked packets are never selected."""
        is_marked = _match(4, struct.pack("!H", MARK_ID)) + _match(8, bytes([MARK_TTL - _MAX_HOPS]), _AT_LEAST)
        accept = _expression("immediate", _number(1, 0), _nested(2, _nested(2, _number(1, _ACCEPT))))
        options = attribute(3, struct.pack("HHH2x", self._number, 1, _BYPASS))
        enqueue = _expression("target", _text(1, "NFQUEUE"), _number(2, 3), options)
        changes = [(_DELETE_RULES, self._table)]
        for (chain, (_, offset)), addresses in zip(_CHAINS.items(), (sources, destinations), strict=True):
            rules = [is_marked + accept, *(_match(offset, socket.inet_aton(one)) + enqueue for one in addresses)]
            changes += [(_NEW_RULE, self._table + _text(2, chain) + _nested(4, rule)) for rule in rules]
        self._change(changes)

    def take(self, limit: int) -> list[bytes]:
        """The waiting packets, of which the caller then has the only copy."""
        packets: list[bytes] = []
        while len(packets) < limit:
            try:
                message = self.socket.recv(MAX_PACKET + 4096)
            except BlockingIOError:
                break
            if struct.unpack_from("H", message, 4)[0] == _PACKET:
                found = dict(_attributes(message[_HEADERS_BYTES:]))
                packet_id = int.from_bytes(found[_PACKET_HEADER][:4], "big")
                self.overflow += max(packet_id - self._last_id - 1, 0)
                self._last_id = packet_id
                packets.append(found[_PAYLOAD])
        if packets:
            verdict = attribute(2, struct.pack("!II", _DROP, self._last_id))
            self.socket.send(_message(_BATCH_VERDICT, 0, verdict, self._number))
        return packets

    def _change(self, changes: list[tuple[int, bytes]]) -> None:
        batch = _message(_BATCH_BEGIN, 0, b"", _NFTABLES)
        for place, (kind, body) in enumerate(changes, 1):
            flags = {_DELETE_RULES: 0, _NEW_RULE: _CREATE | _APPEND}.get(kind, _CREATE)
            batch += _message(kind, flags | (_ACK if place == len(changes) else 0), body)
        _request(self._rules, batch + _message(_BATCH_END, 0, b"", _NFTABLES))


def _request(netlink: socket.socket, messages: bytes) -> None:
    """Only the last message asks for an acknowledgement, so the first reply is that or an error."""
    netlink.send(messages)
    reply = netlink.recv(MAX_PACKET)
    if struct.unpack_from("H", reply, 4)[0] == _ERROR and (number := -struct.unpack_from("i", reply, 16)[0]):
        hint = "it needs the capability NET_ADMIN" if number == errno.EPERM else _NEEDS
        raise OSError(number, f"netfilter answered {os.strerror(number)!r}; {hint}")


def _message(kind: int, flags: int, body: bytes, resource: int = 0) -> bytes:
    header = struct.pack("IHH8x", _HEADERS_BYTES + len(body), kind, _REQUEST | flags)
    return header + struct.pack("!BxH", socket.AF_INET, resource) + body


def _attributes(data: bytes) -> Iterable[tuple[int, bytes]]:
    at = 0
    while at + 4 <= len(data):
        length, kind = struct.unpack_from("HH", data, at)
        yield kind, data[at + 4 : at + length]
        at += max(length + -length % 4, 4)


def _match(offset: int, value: bytes, comparison: int = _EQUAL) -> bytes:
    """Compare bytes of the IP header."""
    load = _expression("payload", _number(1, 1), _number(2, 1), _number(3, offset), _number(4, len(value)))
    return load + _expression("cmp", _number(1, 1), _number(2, comparison), _nested(3, attribute(1, value)))


def _expression(name: str, *attributes: bytes) -> bytes:
    return _nested(1, _text(1, name), _nested(2, *attributes))


def _nested(kind: int, *attributes: bytes) -> bytes:
    return attribute(_NESTED | kind, b"".join(attributes))


def _number(kind: int, value: int) -> bytes:
    return attribute(kind, struct.pack("!I", value))


def _text(kind: int, value: str) -> bytes:
    return attribute(kind, value.encode() + b"\0")
