"""The shortcuts of HPACK decoding agree with the `hpack` package."""

import random

import hpack
import pytest
from hpack.huffman import HuffmanEncoder
from hpack.huffman_constants import REQUEST_CODES, REQUEST_CODES_LENGTH
from hpack.huffman_table import decode_huffman
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.protocols.http2.compression import Decoder
from swarmproof.protocols.http2.inflating import inflate

encode = HuffmanEncoder(REQUEST_CODES, REQUEST_CODES_LENGTH).encode
COMMON = bytes(byte for byte in range(32, 127) if byte != ord("\\"))
quick = settings(max_examples=150, derandomize=True, deadline=None)


def test_printable_text_is_inflated_whatever_its_padding() -> None:
    for size in range(1, len(COMMON) + 1):
        assert inflate(encode(COMMON[:size])) == COMMON[:size]
    assert inflate(encode(b"0" * 999)) == b"0" * 999
    assert inflate(encode(b"a\\b")) is None


@quick
@given(st.binary(max_size=4))
def test_nothing_invalid_is_inflated(end: bytes) -> None:
    for data in (encode(b"abc") + end, encode(b"0" * 8) + end, encode(b"0" * 8) + end + b"\xff"):
        if (text := inflate(data)) is not None:
            assert text == decode_huffman(data)


NAMES = st.sampled_from([b"server", b"content-type", b"x-a", b"x-b", b"x" * 126, b"x" * 127, b"x" * 300])
VALUES = st.sampled_from([b"", b"1", b"0" * 126, b"0" * 127, b"\xff" * 20, b"z" * 900])
BLOCKS = st.lists(st.tuples(st.lists(st.tuples(NAMES, VALUES, st.booleans()), max_size=5), st.booleans()), max_size=6)


@pytest.mark.further
@quick
@given(BLOCKS)
def test_cached_fields_do_not_leak_between_connections(
    blocks: list[tuple[list[tuple[bytes, bytes, bool]], bool]],
) -> None:
    encoder, decoder = hpack.Encoder(), Decoder()
    for fields, huffman in blocks:
        assert decoder.decode(encoder.encode(fields, huffman)) == [field[:2] for field in fields]


def test_blocks_with_a_common_start_keep_the_table_right() -> None:
    """Like nginx, the server adds its first fields to the table again and again. Others refer to entries."""
    draw, ours, theirs = random.Random(5), Decoder(), hpack.Decoder()
    starts = [b"\x88\x76\x05nginx\x61\x01" + date + b"\x00\x01a\x01b\x40\x01c\x01d" for date in (b"1", b"2")]
    starts += [b"\x88\xbe\x76\x01x", b"\x88\x7e\x01y", b"\x3f\xe1\x01\x88\x76\x01z", b"\x3f\xe1\x1f\x88"]
    for start in [*starts, *draw.choices(starts, k=20)]:
        for _ in range(50):
            block = start + b"\x5c\x03%d" % draw.randrange(100, 103) + draw.choice((b"", b"\xbf"))
            assert ours.decode(block) == theirs.decode(block, raw=True)
            assert list(ours._table) == list(theirs.header_table.dynamic_entries)
