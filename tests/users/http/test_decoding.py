"""Compressed bodies: whole, broken, cut off, and of a few bytes that mean many."""

import gzip
import tracemalloc
import zlib
from collections.abc import Callable, Iterable
from compression import zstd
from typing import Any

import brotli
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.users.http import FastHttpUser
from swarmproof.users.http.failures import TooLarge, Undecodable
from swarmproof.users.http.messages.decoding import decode, decoder_of, pieces
from swarmproof.users.http.messages.streams import Stream
from tests.load.in_process import in_process
from tests.users.http.servers import Scripted, ok

TEXT = b"a fine text " * 50
PACK: dict[str, Callable[[bytes], bytes]] = {
    "gzip": gzip.compress,
    "deflate": zlib.compress,
    "br": lambda data: brotli.compress(data, quality=1),
    "zstd": zstd.compress,
    "gzip, zstd": lambda data: zstd.compress(gzip.compress(data)),
}
BOMB_BYTES = 32 * 1_048_576  # some kilobytes when it is packed


def ask(encoding: str, body: bytes, *, stream: bool = False, read: Callable[[Any], Any] = lambda _: None) -> Any:
    """The response to a request that is answered so; `read` does something with it."""
    with (
        Scripted(ok(body, f"Content-Encoding: {encoding}")) as server,
        in_process(FastHttpUser, server.url) as (user, _),
    ):
        response = user.client.get("/", stream=stream)
        read(response)
        return response


@pytest.mark.parametrize("encoding", PACK)
def test_a_compressed_body_is_unpacked_and_a_broken_one_is_a_failure(encoding: str) -> None:
    packed = PACK[encoding](TEXT)
    assert ask(encoding, packed).content == TEXT
    assert ask(encoding, packed, stream=True, read=lambda response: response.content).content == TEXT
    broken = packed[:4] + bytes(byte ^ 0xFF for byte in packed[4:])
    response = ask(encoding, broken)
    assert response.content is None
    assert str(response.error).startswith("the body ")
    assert isinstance(response.error, Undecodable)


@pytest.mark.parametrize("encoding", PACK)
def test_a_body_that_ends_in_the_middle_of_its_data_is_a_failure(encoding: str) -> None:
    half = PACK[encoding](TEXT)[:-9]
    assert str(ask(encoding, half).error) == "the body ends in the middle of its compressed data"

    def read(response: Any) -> None:
        with pytest.raises(Undecodable, match="ends in the middle"):
            response.stream.read()

    ask(encoding, half, stream=True, read=read)


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("encoding", ["gzip", "br", "zstd", "gzip, zstd"])
def test_a_few_bytes_that_mean_many_do_not_fill_the_memory(encoding: str) -> None:
    packed = PACK[encoding](bytes(BOMB_BYTES))
    assert len(packed) < BOMB_BYTES // 500
    stream = Stream(encoding)
    stream.feed(packed)
    stream.end()
    tracemalloc.start()
    try:
        with pytest.raises(TooLarge, match="max_body_bytes"):
            decode(packed, encoding, 4_000_000)
        assert stream.read(1_000) == bytes(1_000)
        assert len(stream.read1(10_000_000)) > 0
        assert tracemalloc.get_traced_memory()[1] < BOMB_BYTES // 3
    finally:
        tracemalloc.stop()
    assert 2_000 < sum(iter(lambda: len(stream.read(1_048_576)), 0)) < BOMB_BYTES


def test_data_without_end_is_unpacked_as_it_is_asked_for() -> None:
    packer = zstd.ZstdCompressor()

    def endless() -> Iterable[bytes]:
        while True:
            yield packer.compress(TEXT, mode=zstd.ZstdCompressor.FLUSH_BLOCK)

    decoder, found = decoder_of("zstd"), b""
    for data in endless():
        found += b"".join(pieces(decoder, data))
        if len(found) > 100_000:
            break
    assert found == TEXT * (len(found) // len(TEXT))
    assert not decoder.is_whole


def test_several_frames_are_one_body() -> None:
    assert decode(zstd.compress(b"one ") + zstd.compress(b"two"), "zstd", 100) == b"one two"


@pytest.mark.parametrize("encoding", ["gzip", "deflate"])
@pytest.mark.parametrize("trailing", [b"\n", b"\r\n", b"\0\0\0", b"<!-- served in 3 ms -->"])
def test_bytes_after_the_compressed_data_are_ignored(encoding: str, trailing: bytes) -> None:
    body = PACK[encoding](TEXT) + trailing
    assert ask(encoding, body).content == TEXT
    assert ask(encoding, body, stream=True, read=lambda response: response.content).content == TEXT


def test_a_second_gzip_member_must_be_intact() -> None:
    member = gzip.compress(TEXT)
    for second in (member[:-9], member[:-8] + bytes(8)):
        with pytest.raises(Undecodable):
            decode(member + second, "gzip", 10_000)


@pytest.mark.further
@settings(max_examples=60, derandomize=True, deadline=None)
@given(
    st.lists(st.sampled_from([b"", b"one", TEXT, bytes(1_100_000)]), min_size=1, max_size=4),
    st.sampled_from([b"", b"\n", b"\0\0junk"]),
    st.integers(1, 3_000),
)
def test_gzip_members_are_read_wherever_the_body_is_split(members: list[bytes], trailing: bytes, size: int) -> None:
    body, decoder = b"".join(map(gzip.compress, members)) + trailing, decoder_of("gzip")
    found = [piece for at in range(0, len(body), size) for piece in pieces(decoder, body[at : at + size])]
    assert (b"".join(found) == b"".join(members), decoder.is_whole) == (True, True)
