"""The Socket.IO codec."""

import contextlib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmproof.protocols.calls.socket_io import OLD_VERSION, SocketIOCodec
from swarmproof.protocols.errors import RemoteProtocolError
from tests.protocols.calls.values import KEYS, VALUES, dump

WITH_BYTES = st.recursive(
    st.none() | st.integers(-9, 9) | st.text(max_size=4) | st.binary(max_size=4),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(KEYS, inner, max_size=3),
    max_leaves=6,
)
HEADS = st.sampled_from([b"", b"0", b"2", b"40", b"41", b"42", b"42/a,7", b"43", b"431", b"44", b"451-", b"461-/a,1"])


def new_codec():
    return SocketIOCodec(["/", "/a"], {"k": 1}, {}, 10_000)


def test_it_is_ready_when_all_namespaces_are_confirmed():
    codec = new_codec()
    for message in (b'0{"sid":"e"}', b'40/a,{"sid":"x"}', b"2", b'40{"sid":"y"}'):
        assert not codec.ready
        assert codec.decode(message, True) is None
    assert (codec.ready, codec.outbox) == (True, [b'40{"k":1}', b'40/a,{"k":1}', b"3"])


def test_a_confirmation_without_a_session_id_is_the_older_protocol():
    codec = new_codec()
    codec.decode(b"40", True)
    assert (codec.ready, codec.finished) == (False, OLD_VERSION)


def test_the_bytes_of_events():
    assert new_codec().encode(7, ("e", [1], "/", False)) == b'42["e",1]'
    assert new_codec().encode(7, ("e", [b"x"], "/a", True)) == [b'451-/a,7["e",{"_placeholder":true,"num":0}]', b"x"]


@given(event=st.text(max_size=4), value=WITH_BYTES)
def test_an_event_survives_with_pings_between_its_attachments(event, value):
    codec = new_codec()
    encoded = codec.encode(0, (event, [value], "/a", True))
    for position, message in enumerate(encoded if isinstance(encoded, list) else [encoded]):
        codec.decode(b"2", True)
        push = codec.decode(message, position == 0)
    assert (push.name, push.payload) == (f"/a {event}", value)
    push.respond(None)
    assert codec.outbox[-1] == b"43/a,0[]"


@pytest.mark.parametrize(
    "messages",
    [
        ["{}"],
        ["42[]"],
        ["43[1]"],
        ["431{}"],
        ["42["],
        [b"x"],
        ['451-["e"]', '42["e"]'],
        ['451-["e",{"_placeholder":true,"num":-1}]', b"x"],
    ],
)
def test_a_malformed_packet_is_a_protocol_error(messages):
    codec = new_codec()
    *earlier, last = [(text.encode(), True) if isinstance(text, str) else (text, False) for text in messages]
    for message in earlier:
        codec.decode(*message)
    with pytest.raises(RemoteProtocolError):
        codec.decode(*last)


def test_empty_attachments_are_bounded():
    codec = new_codec()
    codec.decode(b'45999999999-["e"]', True)
    for _ in range(200):
        codec.decode(b"", False)
    assert codec.finished


@pytest.mark.further
@given(st.lists(st.tuples(HEADS, VALUES.map(dump) | st.binary(max_size=8), st.booleans()), max_size=4))
def test_garbage_raises_nothing_but_protocol_errors(messages):
    codec = new_codec()
    for head, body, is_text in messages:
        with contextlib.suppress(RemoteProtocolError):
            codec.decode(head + body, is_text)
