"""HPACK (RFC 7541), with the tables of the `hpack` package.

Requests are encoded without the dynamic table, so that an encoded field can be reused on any connection.
"""

from collections import deque
from functools import cache, lru_cache
from itertools import cycle
from typing import Final, NamedTuple

from hpack.huffman_constants import REQUEST_CODES, REQUEST_CODES_LENGTH
from hpack.table import HeaderTable

from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.http2.inflating import inflate

Field = tuple[bytes, bytes]

#: The protocol's default, which the client does not raise.
TABLE_BYTES: Final = 4_096
#: Of one decoded block, as for the head of an HTTP/1.1 response. A few bytes can refer to a large field many times.
MAX_FIELDS_BYTES: Final = 262_144
#: Begins a connection's first block. After it, no setting of the server's can require another size.
NO_TABLE: Final = b"\x20"
TOO_LONG: Final = "the response headers are too long"

_STATIC: Final[tuple[Field, ...]] = tuple(HeaderTable.STATIC_TABLE)
_FIRST_DYNAMIC: Final = len(_STATIC) + 1
_NAME_INDEX: Final = {name: index for index, (name, _) in reversed(list(enumerate(_STATIC, 1)))}
_FIELD_INDEX: Final = {field: index for index, field in enumerate(_STATIC, 1)}
_ENTRY_OVERHEAD_BYTES: Final = 32
_END_OF_STRING: Final = 256
_SYMBOLS: Final = {
    (1 << bits) | code: at for at, (code, bits) in enumerate(zip(REQUEST_CODES, REQUEST_CODES_LENGTH, strict=True))
}
#: Longer fields are not cached: they seldom repeat, and would make the cache large. A full cache is emptied.
_MAX_CACHED_BYTES: Final = 256
_MAX_LITERALS: Final = 2_048
#: After so many blocks a connection looks again for the fields that they begin with, which often include the date.
_BLOCKS_PER_START: Final = 32
#: From this length on, zlib decodes a string faster.
_LONG_STRING_BYTES: Final = 16
#: By the first byte of a literal field: the usual length of its index, and those that a name follows.
_INDEX_BYTES: Final = [2 if first in {15, 31, 127} else 1 for first in range(128)]
_WITH_NAME: Final = frozenset({0, 16, 64})
_BYTES: Final = [bytes((number,)) for number in range(256)]

#: Literal fields that do not depend on a connection's table, with their sizes, by their encoding.
_literals: dict[bytes, tuple[Field, int]] = {}
#: One new field in seven is cached. Those that repeat soon are, and ids that never do displace fewer of them.
_is_admitted: Final = cycle([True] + [False] * 6)


def _integer(number: int, prefix_max: int, flags: int = 0) -> bytes:
    if number < prefix_max:
        return _BYTES[flags | number]
    encoded = bytearray((flags | prefix_max,))
    number -= prefix_max
    while number >= 128:
        encoded.append(number & 127 | 128)
        number >>= 7
    encoded.append(number)
    return bytes(encoded)


def encode_value(value: bytes) -> bytes:
    size = len(value)
    return (_BYTES[size] if size < 127 else _integer(size, 127)) + value


def encode_name(name: bytes) -> bytes:
    """Return the start of a field with this lower-case name, which `encode_value` completes."""
    index = _NAME_INDEX.get(name)
    return b"\0" + encode_value(name) if index is None else _integer(index, 15)


def encode_field(name: bytes, value: bytes) -> bytes:
    index = _FIELD_INDEX.get((name, value))
    return encode_name(name) + encode_value(value) if index is None else _BYTES[128 | index]


def _invalid(detail: str) -> RemoteProtocolError:
    return RemoteProtocolError("the response headers cannot be decompressed", detail)


class _HuffmanState(dict[int, tuple["_HuffmanState", bytes]]):
    """For each next byte, the following state and the text that it completes. Filled on demand."""

    __slots__ = ("bits", "may_end")

    def __init__(self, bits: int) -> None:
        #: Those of the incomplete code, behind a leading 1.
        self.bits = bits
        self.may_end = bits < 256 and not bits & (bits + 1)  # the padding is at most seven ones

    def __missing__(self, byte: int) -> tuple[_HuffmanState, bytes]:
        bits, text = self.bits, b""
        for shift in range(7, -1, -1):
            bits = bits << 1 | byte >> shift & 1
            if (symbol := _SYMBOLS.get(bits)) is not None:
                if symbol == _END_OF_STRING:
                    raise _invalid("a string contains the end-of-string code")
                bits, text = 1, text + _BYTES[symbol]
        step = self[byte] = _huffman_state(bits), text
        return step


_huffman_state: Final = cache(_HuffmanState)
_HUFFMAN_START: Final = _huffman_state(1)


def _decode_huffman(data: bytes) -> bytes:
    state, parts = _HUFFMAN_START, []
    for byte in data:
        state, text = state[byte]
        parts.append(text)
    if not state.may_end:
        raise _invalid("a string has invalid padding")
    return b"".join(parts)


_decode_short_huffman: Final = lru_cache(maxsize=1_024)(_decode_huffman)


def _continued(block: bytes, at: int, number: int) -> tuple[int, int]:
    """Read the rest of an integer that filled its prefix. Returns it and the next position."""
    for shift in range(0, 35, 7):
        byte = block[at]
        at += 1
        number += (byte & 127) << shift
        if byte < 128:
            return number, at
    raise _invalid("an integer is too large")


def _string(block: bytes, at: int) -> tuple[bytes, int]:
    first = block[at]
    size, at = first & 127, at + 1
    if size == 127:
        size, at = _continued(block, at, size)
    end = at + size
    if end > len(block):
        raise _invalid("a string is cut short")
    if first < 128:
        return block[at:end], end
    data = block[at:end]
    return _decode_short_huffman(data) if size < _LONG_STRING_BYTES else inflate(data) or _decode_huffman(data), end


def _end_of_literal(block: bytes, at: int) -> int | None:
    """Return the end of the valid field at `at`; None unless it is a literal that needs no dynamic table."""
    first = block[at]
    if first >= 128 or 32 <= first < 64:
        return None
    prefix_max = 63 if first >= 64 else 15
    index, at = first & prefix_max, at + 1
    if index == prefix_max:
        index, at = _continued(block, at, index)
    if not index:
        _, at = _string(block, at)
    return _string(block, at)[1] if index < _FIRST_DYNAMIC else None


class _Start(NamedTuple):
    """Fields that a server's blocks have begun with. None of them refers to the dynamic table."""

    encoded: bytes = b""
    fields: tuple[Field, ...] = ()
    total_bytes: int = 0
    #: Those that enter the table, and their size.
    added: tuple[Field, ...] = ()
    added_bytes: int = 0


class Decoder:
    """Decodes the header blocks of one connection, in the order in which they arrive."""

    __slots__ = ("_blocks_left", "_limit_bytes", "_sample", "_size_bytes", "_start", "_table")

    def __init__(self) -> None:
        self._table: deque[Field] = deque()
        self._size_bytes = 0
        self._limit_bytes = TABLE_BYTES
        self._start = _Start()
        self._sample = b""
        self._blocks_left = _BLOCKS_PER_START

    def decode(self, block: bytes) -> list[Field]:
        """Raises RemoteProtocolError, after which the connection cannot be used."""
        try:
            fields = self._decode(block)
        except IndexError:
            raise _invalid("a field is cut short, or its index is not in the table") from None
        self._blocks_left = left = self._blocks_left - 1
        if left == 1:
            self._sample = block[:_MAX_CACHED_BYTES]
        elif not left:
            self._start, self._blocks_left = self._common_start(block, fields), _BLOCKS_PER_START
        return fields

    def _common_start(self, block: bytes, fields: list[Field]) -> _Start:
        """Return the start that this decoded block shares with the one before it."""
        end = total_bytes = added_bytes = 0
        common: list[Field] = []
        added: list[Field] = []
        for field in fields:
            first = block[end]
            stop = end + 1 if 128 < first < 128 + _FIRST_DYNAMIC else _end_of_literal(block, end)
            if stop is None or block[end:stop] != self._sample[end:stop]:
                break
            end, size_bytes = stop, len(field[0]) + len(field[1]) + _ENTRY_OVERHEAD_BYTES
            common.append(field)
            total_bytes += size_bytes
            if 64 <= first < 128:
                added.append(field)
                added_bytes += size_bytes
        return _Start(block[:end], tuple(common), total_bytes, tuple(added), added_bytes)

    def _decode(self, block: bytes) -> list[Field]:
        table = self._table
        encoded, common, total_bytes, added, added_bytes = self._start
        if block.startswith(encoded):
            at, fields = len(encoded), [*common]
            table.extendleft(added)
            self._size_bytes += added_bytes
            if self._size_bytes > self._limit_bytes:
                self._evict()
        else:
            at, fields, total_bytes = 0, [], 0
        end = len(block)
        while at < end:
            first = block[at]
            if 128 < first < 255:
                field = _STATIC[first - 129] if first < 128 + _FIRST_DYNAMIC else table[first - 128 - _FIRST_DYNAMIC]
                size_bytes = len(field[0]) + len(field[1]) + _ENTRY_OVERHEAD_BYTES
                at += 1
            elif 32 <= first < 64:
                limit_bytes, at = _continued(block, at + 1, 31) if first == 63 else (first - 32, at + 1)
                self._resize(limit_bytes, is_allowed=not fields)
                continue
            else:
                known = None
                if first < 128:
                    # Where it ends if its strings are short. A wrong guess finds nothing: no field begins with another.
                    stop = at + _INDEX_BYTES[first]
                    if first in _WITH_NAME:
                        stop += (block[stop] & 127) + 1
                    stop += (block[stop] & 127) + 1
                    known = _literals.get(block[at:stop])
                if known is None:
                    known, stop = self._read_field(block, at)
                field, size_bytes = known
                at = stop
                if 64 <= first < 128:
                    table.appendleft(field)
                    self._size_bytes += size_bytes
                    if self._size_bytes > self._limit_bytes:
                        self._evict()
            fields.append(field)
            total_bytes += size_bytes
            if total_bytes > MAX_FIELDS_BYTES:
                raise RemoteProtocolError(TOO_LONG)
        return fields

    def _read_field(self, block: bytes, start: int) -> tuple[tuple[Field, int], int]:
        """Return the field at `start` with its size in the table, and the next position."""
        first = block[start]
        prefix_max = 127 if first >= 128 else 63 if first >= 64 else 15
        index, at = first & prefix_max, start + 1
        if index == prefix_max:
            index, at = _continued(block, at, index)
        if index:
            name, value = _STATIC[index - 1] if index < _FIRST_DYNAMIC else self._table[index - _FIRST_DYNAMIC]
        elif first >= 128:
            raise _invalid("a field has the index 0")
        else:
            name, at = _string(block, at)
        if first < 128:
            value, at = _string(block, at)
        known = (name, value), len(name) + len(value) + _ENTRY_OVERHEAD_BYTES
        if next(_is_admitted) and index < _FIRST_DYNAMIC and at - start <= _MAX_CACHED_BYTES:
            if len(_literals) >= _MAX_LITERALS:
                _literals.clear()
            _literals[block[start:at]] = known
        return known, at

    def _resize(self, limit_bytes: int, *, is_allowed: bool) -> None:
        if limit_bytes > TABLE_BYTES or not is_allowed:
            raise _invalid("the table's size is too large, or follows a field")
        self._limit_bytes = limit_bytes
        self._evict()

    def _evict(self) -> None:
        while self._size_bytes > self._limit_bytes:
            name, value = self._table.pop()
            self._size_bytes -= len(name) + len(value) + _ENTRY_OVERHEAD_BYTES
