"""Classic BPF programs that select IPv4 packets by address. Runs in the sidecar: standard library only."""

import struct
from collections.abc import Iterable
from ipaddress import IPv4Address, IPv4Network

from swarmproof.targets.network.interception import MARK_ID, MARK_TTL

_LOAD_WORD, _LOAD_HALF, _LOAD_BYTE, _AND, _IF_EQUAL, _IF_ABOVE, _RETURN = 0x20, 0x28, 0x30, 0x54, 0x15, 0x25, 0x06
_PROTOCOL, _PACKET_TYPE, _IP_HEADER = -0x1000, -0x1000 + 4, -0x100000
_IPV4, _UNICAST, _MULTICAST = 0x800, 0, 2
SOURCE, DESTINATION = _IP_HEADER + 12, _IP_HEADER + 16
INSTRUCTION_BYTES = 8


class Filter:
    """Returns `match` for the selected packets and `other` for the rest. The first clause that applies decides."""

    def __init__(self, match: int, other: int) -> None:
        self._match, self._other = match, other
        self._code = _op(_LOAD_WORD, _PROTOCOL) + _op(_IF_EQUAL, _IPV4, skip_if=1) + _op(_RETURN, other)

    def incoming(self, sources: Iterable[str], cut: Iterable[str]) -> "Filter":
        """Select unicast from `sources`. Broadcasts cannot be delivered later, so only those from `cut` are taken."""
        self._code += _op(_LOAD_WORD, _PACKET_TYPE) + _op(_IF_ABOVE, _MULTICAST, skip_else=1)
        self._code += _op(_RETURN, self._other)
        self._code += _op(_LOAD_HALF, _IP_HEADER + 4) + _op(_IF_EQUAL, MARK_ID, skip_else=3)
        self._code += _op(_LOAD_BYTE, _IP_HEADER + 8) + _return_if(MARK_TTL, self._other)
        self._addresses(SOURCE, cut, self._match)
        self._code += _op(_LOAD_WORD, _PACKET_TYPE) + _op(_IF_EQUAL, _UNICAST, skip_if=1) + _op(_RETURN, self._other)
        self._addresses(SOURCE, sources, self._match)
        return self

    def unknown(self, field: int, subnets: Iterable[str], known: Iterable[str]) -> "Filter":
        """Select the addresses of `subnets` that are not `known`."""
        self._addresses(field, known, self._other)
        for subnet in map(IPv4Network, subnets):
            self._code += _op(_LOAD_WORD, field) + _op(_AND, int(subnet.netmask))
            self._code += _return_if(int(subnet.network_address), self._match)
        return self

    def code(self) -> bytes:
        return self._code + _op(_RETURN, self._other)

    def _addresses(self, field: int, addresses: Iterable[str], result: int) -> None:
        self._code += _op(_LOAD_WORD, field) + b"".join(_return_if(int(IPv4Address(a)), result) for a in addresses)


def _return_if(value: int, result: int) -> bytes:
    return _op(_IF_EQUAL, value, skip_else=1) + _op(_RETURN, result)


def _op(code: int, value: int, skip_if: int = 0, skip_else: int = 0) -> bytes:
    return struct.pack("HBBI", code, skip_if, skip_else, value & 0xFFFFFFFF)
