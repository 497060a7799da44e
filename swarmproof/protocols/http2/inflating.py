"""Decodes HPACK's Huffman strings with zlib, which is faster than Python for all but short ones.

Both HPACK and DEFLATE (RFC 1951) use canonical codes, so the lengths define them. HPACK's codes of at most 15 bits,
DEFLATE's limit, leave one unused: 15 ones. It serves as the end of the block, and HPACK's padding is its beginning.
"""

import zlib
from typing import Final

from hpack.huffman_constants import REQUEST_CODES_LENGTH

_MAX_BITS: Final = 15
_CODE_BITS: Final = bytes(bits if bits <= _MAX_BITS else 0 for bits in REQUEST_CODES_LENGTH[:256])
#: DEFLATE fills each byte from its lowest bit, HPACK from its highest.
_REVERSED: Final = bytes(int(f"{byte:08b}"[::-1], 2) for byte in range(256))


def _start_of_block() -> bytes:
    """Return DEFLATE data up to the first symbol of a last block with HPACK's codes."""
    bits = ("0" + "10" + "0000000") * 3  # empty blocks, so that the whole ends with a byte
    bits += "1" + "01" + "00000" + "00000" + "1111"  # last, dynamic; 257 symbols, 1 distance, 19 codes for lengths
    bits += "000" * 3 + "001" * 16  # no repeats, and each length as a number of four bits
    bits += "".join(f"{length:04b}" for length in (*_CODE_BITS, _MAX_BITS, 0))
    return int(bits, 2).to_bytes(len(bits) // 8).translate(_REVERSED)


_prepared: Final = zlib.decompressobj(-9)
_prepared.decompress(_start_of_block())


def inflate(data: bytes) -> bytes | None:
    """Return the decoded string, or None if it is invalid or has a rare character, whose code is too long."""
    inflater = _prepared.copy()
    text = inflater.decompress(data.translate(_REVERSED) + b"\xff\xff", 2 * len(data) + 1)
    padding_bits = 8 * len(data) - sum(text.translate(_CODE_BITS))
    return text if inflater.eof and 0 <= padding_bits < 8 else None
