"""HdrHistogram's compressed V2 encoding, in base64, as a line of its log contains it.

A cookie and a length precede a zlib stream, which holds a header and the counts of all buckets up to the last used one.
Each count is a ZigZag LEB128 number, and -N replaces N empty buckets.
"""

import base64
import struct
import zlib

import numpy as np

from swarmproof.records.measurements.histogram import (
    HIGHEST_US,
    LOWEST_US,
    SIGNIFICANT_DIGITS,
    Histogram,
    Ints,
)

_COMPRESSED_COOKIE = 0x1C849314
_COOKIE = 0x1C849313
_COOKIE_AND_LENGTH = struct.Struct(">II")
#: The rest of the header: an index offset, the precision, the range, and a factor for floating-point values.
_LAYOUT = struct.pack(">IIQQd", 0, SIGNIFICANT_DIGITS, LOWEST_US, HIGHEST_US, 1.0)
#: With fewer used buckets, a loop is faster than numpy's calls.
_MANY_BUCKETS = 64


def encode(histogram: Histogram) -> str:
    """Each count must be below 2^55, so that it needs no ninth byte."""
    pack = _pack_few if len(histogram.indices) < _MANY_BUCKETS else _pack_many
    counts = pack(histogram.indices, histogram.counts)
    stream = zlib.compressobj(strategy=zlib.Z_HUFFMAN_ONLY)  # counts rarely repeat, and searching takes long
    compressed = stream.compress(_COOKIE_AND_LENGTH.pack(_COOKIE, len(counts)) + _LAYOUT + counts) + stream.flush()
    return base64.b64encode(_COOKIE_AND_LENGTH.pack(_COMPRESSED_COOKIE, len(compressed)) + compressed).decode("ascii")


def _pack_few(indices: Ints, counts: Ints) -> bytes:
    packed, previous = bytearray(), -1
    for index, count in zip(indices.tolist(), counts.tolist(), strict=True):
        if empty := index - previous - 1:
            _append(packed, 2 * empty - 1)
        _append(packed, 2 * count)
        previous = index
    return bytes(packed)


def _append(packed: bytearray, number: int) -> None:
    while number > 0x7F:
        packed.append(number & 0x7F | 0x80)
        number >>= 7
    packed.append(number)


def _pack_many(indices: Ints, counts: Ints) -> bytes:
    """Build each number in a word of eight bytes. No byte of a positive number is zero, so zeros are only padding."""
    words = np.empty(2 * len(indices), dtype="<i8")
    words[0] = max(2 * int(indices[0]) - 1, 0)
    words[2::2] = np.maximum(2 * (indices[1:] - indices[:-1]) - 3, 0)
    words[1::2] = np.maximum(2 * counts, 1)  # a count of zero becomes one empty bucket
    for byte in range((int(words.max()).bit_length() - 1) // 7):
        flag = 8 * byte + 7
        rest = words >> flag
        words += (rest + np.sign(rest)) << flag  # moves the rest up by one bit, and sets the flag if there is any
    return words.tobytes().translate(None, b"\0")
