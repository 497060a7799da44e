"""JSON-RPC, MessagePack-RPC and their framing on a stream."""

import contextlib
import json

import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmproof.protocols.calls.framing import ContentLength, Lines, MsgpackValues
from swarmproof.protocols.calls.json_rpc import JsonRpcCodec, error_object_in
from swarmproof.protocols.calls.messages import ErrorReply, Push, Reply
from swarmproof.protocols.calls.msgpack_rpc import MsgpackRpcCodec
from swarmproof.protocols.errors import RemoteProtocolError
from tests.protocols.calls.values import VALUES, dump


@pytest.mark.further(keep=1)
@pytest.mark.parametrize(("framing", "encode"), [(Lines, dump), (ContentLength, dump), (MsgpackValues, msgpack.packb)])
@given(values=st.lists(VALUES, max_size=3), size=st.integers(1, 40), garbage=st.binary(max_size=30))
def test_messages_survive_any_split_and_garbage_is_a_protocol_error(framing, encode, values, size, garbage):
    messages, reader = [encode(value) for value in values], framing()
    stream = b"".join(map(reader.frame, messages))
    assert [m for at in range(0, len(stream), size) for m in reader.split(stream[at : at + size])] == messages
    assert not reader.buffer
    with contextlib.suppress(RemoteProtocolError):
        list(reader.split(garbage))


@pytest.mark.further
@pytest.mark.parametrize(("codec", "encode"), [(JsonRpcCodec, dump), (MsgpackRpcCodec, msgpack.packb)])
@given(value=VALUES | st.binary(max_size=20))
def test_any_message_has_a_usable_id_or_is_a_protocol_error(codec, encode, value):
    with contextlib.suppress(RemoteProtocolError):
        message = codec().decode(value if isinstance(value, bytes) else encode(value), True)
        assert isinstance(hash(message.request_id), int)


@pytest.mark.parametrize(
    ("message", "expected"),
    [
        ({"id": 1, "result": 0}, Reply(1, 0)),
        ({"id": "1", "result": 0, "error": None}, Reply(1, 0)),
        ({"jsonrpc": "2.0", "id": 1}, Reply(1, None)),
        ({"id": 1, "result": None, "error": "no"}, ErrorReply(1, "no", "no", "no")),
        ({"id": 1, "error": {"code": 4}}, ErrorReply(1, "", 4, {"code": 4})),
        ({"method": "tick", "params": [1]}, Push("tick", [1])),
        ({"notification": "tick", "params": [1]}, Push("tick", [1])),
    ],
)
def test_json_rpc_messages(message, expected):
    assert JsonRpcCodec().decode(dump(message), True) == expected


@pytest.mark.parametrize("message", [[], {"id": 1, "status": "failed"}, {"id": 1, "result": 1, "error": {}}])
def test_ambiguous_json_rpc_messages_are_violations(message):
    with pytest.raises(RemoteProtocolError):
        JsonRpcCodec().decode(dump(message), True)


def test_requests_on_the_wire():
    assert JsonRpcCodec().encode(7, ("a", None, True)) == b'{"jsonrpc":"2.0","id":7,"method":"a"}'
    assert JsonRpcCodec().encode(7, ("a", [1], False)) == b'{"jsonrpc":"2.0","method":"a","params":[1]}'
    assert MsgpackRpcCodec().encode(7, ("a", None, True)).hex() == "940007a16190"
    assert MsgpackRpcCodec().encode(7, ("a", [1], False)).hex() == "9302a1619101"


@pytest.mark.parametrize(
    "message",
    [{"error": None}, {"result": {"error": 1}}, {"error": {"code": 0, "message": "ok"}}, {"error": 0.5}, "error"],
)
def test_other_uses_of_the_word_error_are_no_error_object(message):
    assert error_object_in(json.dumps(message)) is None


def test_arrays_and_maps_can_be_messagepack_keys():
    data = bytes.fromhex("940107c0 82 92009101 9102 81039104 05")
    assert MsgpackRpcCodec().decode(data, False).payload == {(0, (1,)): [2], ((3, (4,)),): 5}


def test_an_error_without_a_message_shows_its_other_members():
    error = JsonRpcCodec().decode(b'{"id": 1, "error": {"code": 7, "reason": "full"}}', True)
    assert (error.code, error.message) == (7, "{'reason': 'full'}")
