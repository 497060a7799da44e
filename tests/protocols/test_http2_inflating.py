"""The shortcuts of HPACK decoding agree with the `hpack` package."""

import hpack
from hpack.huffman import HuffmanEncoder
from hpack.huffman_constants import REQUEST_CODES, REQUEST_CODES_LENGTH
from hpack.huffman_table import decode_huffman
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.protocols._http2.compression import Decoder
from swarmproof.protocols._http2.inflating import inflate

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


@quick
@given(BLOCKS)
def test_cached_fields_do_not_leak_between_connections(
    blocks: list[tuple[list[tuple[bytes, bytes, bool]], bool]],
) -> None:
    encoder, decoder = hpack.Encoder(), Decoder()
    for fields, huffman in blocks:
        assert decoder.decode(encoder.encode(fields, huffman)) == [field[:2] for field in fields]
