"""gRPC's message framing, metadata and statuses."""

import gzip
import re
from itertools import pairwise

import pytest
from hpack import Decoder
from hypothesis import given
from hypothesis import strategies as st

from swarmproof.core.network.grpc_codes import Code
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.grpc import (
    TOO_LARGE,
    Compressed,
    MessageReader,
    frame_message,
    metadata_fields,
    metadata_in,
    status_in,
    timeout_field,
)

LIMIT = 200
CUTS = st.lists(st.integers(0, 600), max_size=12)


def read(data, cuts):
    reader, messages = MessageReader(LIMIT), []
    for start, end in pairwise([0, *sorted(cuts), None]):
        messages += reader.feed(data[start:end])
        assert len(reader.rest or b"") < 5 + LIMIT
    return messages, reader


def test_the_bytes_of_a_message():
    assert frame_message(b"abc").hex() == "0000000003616263"
    compressed = frame_message(b"abc", b"gzip")
    assert (compressed[:5], gzip.decompress(compressed[5:])) == (b"\x01" + (len(compressed) - 5).to_bytes(4), b"abc")


@given(st.lists(st.binary(max_size=100)), st.sampled_from([b"", b"gzip", b"deflate"]), CUTS)
def test_messages_survive_any_split(sent, encoding, cuts):
    messages, reader = read(b"".join(frame_message(one, encoding) for one in sent), cuts)
    assert [one.expand(encoding, LIMIT) if type(one) is Compressed else one for one in messages] == sent
    assert (reader.rest, reader.error) == (None, None)


@given(st.lists(st.sampled_from([0, 0, 0, 0, 0, 1, 2, 5, 200, 201]), max_size=300).map(bytes), CUTS)
def test_every_byte_is_in_a_message_or_left_over_unless_there_is_an_error(data, cuts):
    (messages, reader), (at_once, other) = read(data, cuts), read(data, [])
    assert (messages, str(reader.error)) == (at_once, str(other.error))
    framed = b"".join(bytes([type(one) is Compressed]) + len(one).to_bytes(4) + one for one in messages)
    assert data.startswith(framed) if reader.error else data == framed + (reader.rest or b"")


@given(st.binary(max_size=60), st.integers(0, 90))
def test_a_cut_or_extended_compressed_message_is_refused(message, size):
    whole = gzip.compress(message)
    with pytest.raises(RemoteProtocolError):
        Compressed(whole[:size] if size < len(whole) else whole + b"x").expand(b"gzip", LIMIT)


def test_the_limit_is_exact_before_and_after_decompression():
    assert read(frame_message(bytes(LIMIT)), [])[0] == [Compressed(gzip.compress(bytes(LIMIT))).expand(b"gzip", LIMIT)]
    assert read(frame_message(bytes(LIMIT + 1))[:5], [])[1].error.reason == TOO_LARGE
    with pytest.raises(RemoteProtocolError, match=TOO_LARGE):
        Compressed(gzip.compress(bytes(LIMIT + 1))).expand(b"gzip", LIMIT)


@given(st.integers(1, 10**18))
def test_a_timeout_has_at_most_eight_digits_and_is_never_too_short(timeout_ns):
    ((name, value),) = Decoder().decode(timeout_field(timeout_ns))
    count, unit = re.fullmatch(r"(\d{1,8})([umSH])", value).groups()
    unit_ns = {"u": 10**3, "m": 10**6, "S": 10**9, "H": 3_600 * 10**9}[unit]
    assert (name, 0 <= int(count) * unit_ns - timeout_ns < unit_ns) == ("grpc-timeout", True)


@pytest.mark.further
@given(st.lists(st.tuples(st.just("a-bin"), st.binary()) | st.tuples(st.just("a"), st.text("a~,%="))))
def test_metadata_survives_the_wire(metadata):
    assert list(metadata_in(Decoder().decode(metadata_fields(metadata), raw=True))) == metadata


def test_binary_metadata_may_be_padded_or_joined():
    assert [one.value for one in metadata_in([(b"a-bin", b"YQ==, Yg"), (b"a-bin", b"?")])] == [b"a", b"b", b"?"]


@given(st.binary(max_size=3), st.binary(max_size=20))
def test_only_a_zero_is_ok(value, message):
    code, _ = status_in([(b"grpc-status", value), (b"grpc-message", message)])
    assert (code is Code.OK) == (value == b"0")
