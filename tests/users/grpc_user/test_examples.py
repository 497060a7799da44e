"""What is kept of a call for an example, and which credentials of its request are hidden there."""

import grpc
import pytest
from gevent import getcurrent
from google.protobuf.struct_pb2 import Struct

from swarmproof import GrpcUser
from swarmproof.load.script.exchanges import RawExchange
from swarmproof.load.tracking.latest_reply import LATEST_REPLY
from swarmproof.users.grpc.sent_fields import GrpcRequest
from tests.load.in_process import in_process

SECRET, LARGE = "correcthorse", 100_000
LOGIN = f"password={SECRET}"


def shown(response=None, error=None, sent=None):
    raw = RawExchange("grpc", "Echo", response, error, sent)
    return raw.redacted(raw.credentials())


def latest_reply():
    kept = LATEST_REPLY.before_exception(getcurrent())
    return shown(kept.response, kept.error, kept.sent).reply


@pytest.fixture
def stub(server, sample):
    with in_process(GrpcUser, server.host, timeout=60) as (user, _):
        yield sample.Stub(user.channel)


def test_a_reply_hides_only_the_credentials_of_its_message_and_metadata(stub, sample):
    stub.Echo(sample.Wish(key=SECRET))
    assert SECRET in latest_reply()
    stub.Echo(sample.Wish(key=SECRET), metadata=[("authorization", f"Bearer {SECRET}")])
    assert '"***"' in latest_reply()
    stub.Echo(wish := sample.Wish(key=SECRET, details=LOGIN))
    wish.Clear()
    assert '"***"' in latest_reply()


def test_a_large_message_is_not_kept(stub, sample):
    stub.Echo(sample.Wish(size=LARGE))
    assert len(LATEST_REPLY.before_exception(getcurrent()).response) < 100
    stub.Echo(sample.Wish(key=SECRET, details=LOGIN + "&" * LARGE), compression=grpc.Compression.Gzip)
    assert SECRET not in latest_reply()
    assert len(LATEST_REPLY.before_exception(getcurrent()).sent.payload()) < 100
    assert len(shown(sample.Reply(data=bytes(LARGE))).reply) < 100


@pytest.mark.parametrize("size", [0, LARGE])
def test_a_failure_hides_a_credential_of_its_request(stub, sample, size):
    for key, is_shown in ((LOGIN, False), ("ann", True)):
        with pytest.raises(grpc.RpcError) as raised:
            stub.Echo(sample.Wish(key=key, data=bytes(size), code=3, details=f"hello {SECRET}"))
        assert (SECRET in repr(shown(error=raised.value.rpc.failure))) == is_shown


def test_a_finished_call_does_not_hold_its_request(stub, sample):
    future = stub.Echo.future(sample.Wish(key="a"))
    future.result()
    for call in (future, stub.Echo.with_call(sample.Wish(key="a"))[1]):
        assert (call.rpc.sent_request.payload(), call.rpc.body) == (None, b"")


@pytest.mark.parametrize(("name", "expected"), [("password", "hello ***"), ("city", f"hello {SECRET}")])
def test_the_fields_of_a_message_are_read_by_name(name, expected):
    request = Struct()
    request.update({"users": [{name: SECRET}]})
    for sent in (request, GrpcRequest(request, request.SerializeToString(), b"")):
        assert shown(f"hello {SECRET}", sent=sent).reply == expected
