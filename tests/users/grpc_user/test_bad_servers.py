"""A server that breaks gRPC's rules gives a named failure, never a success. Its frames are written by hand."""

import gzip
import struct
import tracemalloc
from contextlib import contextmanager, suppress

import gevent
import grpc
import pytest
from gevent.server import StreamServer
from google.protobuf import descriptor_pool
from google.protobuf.descriptor_pb2 import FileDescriptorProto
from hpack import Encoder

from swarmproof import GrpcUser, Ledger
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.histories.operations import FAIL, INFO, OK
from swarmproof.workloads.ledger import ledger as ledgers
from swarmproof.workloads.ledger.recording.write import Write
from tests.load.in_process import in_process

REPLY = b"\x0a\x01a"  # Reply(key="a")


def frame(kind, flags, stream, payload):
    return len(payload).to_bytes(3) + struct.pack(">BBI", kind, flags, stream) + payload


def head(status=200, ends=False, **fields):
    fields = {":status": str(status), "content-type": "application/grpc"} | {
        name.replace("_", "-"): value for name, value in fields.items()
    }
    return lambda stream: frame(1, 4 | ends, stream, Encoder().encode(fields))


def trailers(*codes):
    return lambda stream: frame(1, 5, stream, Encoder().encode([("x", "y"), *(("grpc-status", one) for one in codes)]))


def data(body, ends=False):
    parts = [body[at : at + 16_384] for at in range(0, len(body) or 1, 16_384)]
    return lambda stream: b"".join(frame(0, ends and part is parts[-1], stream, part) for part in parts)


def message(body=REPLY, flag=0, length=None):
    return data(struct.pack(">BI", flag, len(body) if length is None else length) + body)


def reset(code):
    return lambda stream: frame(3, 0, stream, code.to_bytes(4))


def goaway(stream):
    return frame(7, 0, 0, bytes(8))


GOOD = [head(), message(), trailers("0")]
CLOSE = None


@contextmanager
def answering(*answers):
    """Yield a host and the bodies that it has received. Each request gets the next answer, once it has ended."""
    answers, bodies = list(answers), []

    def serve(sock, _):
        with sock.makefile("rb") as file, suppress(OSError):
            file.read(24)
            sock.sendall(frame(4, 0, 0, b""))
            body = b""
            while start := file.read(9):
                kind, flags, stream = struct.unpack(">BBI", start[3:])
                payload = file.read(int.from_bytes(start[:3]))
                body += payload if kind == 0 else b""
                if kind in (0, 1) and flags & 1:
                    bodies.append(body)
                    body = b""
                    for part in answers.pop(0):
                        if part is CLOSE:
                            return
                        sock.sendall(part(stream))
                        gevent.sleep(0.001)

    server = StreamServer(("127.0.0.1", 0), serve)
    server.start()
    try:
        yield f"grpc://127.0.0.1:{server.server_port}", bodies
    finally:
        server.stop()


BOMB = gzip.compress(bytes(30 << 20), 1)
HTTP = {400: "INTERNAL", 401: "UNAUTHENTICATED", 403: "PERMISSION_DENIED", 404: "UNIMPLEMENTED", 500: "UNKNOWN"}
HTTP |= dict.fromkeys((429, 502, 503, 504), "UNAVAILABLE") | {204: "UNKNOWN", 302: "UNKNOWN"}
RESETS = {0: "INTERNAL", 2: "INTERNAL", 7: "UNAVAILABLE", 8: "CANCELLED", 11: "RESOURCE_EXHAUSTED"}
RESETS |= {12: "PERMISSION_DENIED"}
#: The answer, the code that the script sees, and whether it is a violation of the protocol.
BAD = {
    "no trailers": ([head(), message(), data(b"", ends=True)], "UNKNOWN", False),
    "no status": ([head(), message(), trailers()], "UNKNOWN", False),
    "only a head": ([head(ends=True)], "UNKNOWN", False),
    "OK before the body": ([head(grpc_status="0"), message(), data(b"", ends=True)], "UNKNOWN", False),
    "invalid status": ([head(), message(), trailers("00")], "UNKNOWN", False),
    "two statuses": ([head(), message(), trailers("13", "0")], "UNKNOWN", False),
    "a web page": ([head(content_type="text/html"), message(), trailers("0")], "UNKNOWN", False),
    "grpc-web": ([head(content_type="application/grpc-web"), message(), trailers("0")], "UNKNOWN", False),
    "OK in an error page": ([head(503, ends=True, grpc_status="0")], "UNAVAILABLE", False),
    "a status in an error page": ([head(500, ends=True, grpc_status="5")], "NOT_FOUND", False),
    "closed": ([head(), message(), CLOSE], "UNAVAILABLE", False),
    "reset after a message": ([head(), message(), reset(0)], "INTERNAL", False),
    "oversized": ([head(), message(length=2**32 - 1)], "RESOURCE_EXHAUSTED", False),
    "bomb": ([head(grpc_encoding="gzip"), message(BOMB, 1), trailers("0")], "RESOURCE_EXHAUSTED", False),
    "cut message": ([head(), message(length=9), trailers("0")], "INTERNAL", True),
    "bytes after the message": ([head(), message(), data(b"\0"), trailers("0")], "INTERNAL", True),
    "unparsable": ([head(), message(b"\xff\xff"), trailers("0")], "INTERNAL", True),
    "invalid flag": ([head(), message(flag=2), trailers("0")], "INTERNAL", True),
    "no encoding": ([head(), message(gzip.compress(REPLY), 1), trailers("0")], "INTERNAL", True),
    "cut gzip": ([head(grpc_encoding="gzip"), message(gzip.compress(REPLY)[:-4], 1), trailers("0")], "INTERNAL", True),
    **{f"HTTP {status}": ([head(status, ends=True)], code, False) for status, code in HTTP.items()},
    **{f"reset {number}": ([reset(number)], code, False) for number, code in RESETS.items()},
}
BAD_IF_UNARY = {
    "no message": ([head(ends=True, grpc_status="0")], "INTERNAL", True),
    "two messages": ([head(), message(), message(), trailers("0")], "INTERNAL", True),
}


@pytest.mark.further(keep=9)
@pytest.mark.parametrize(
    ("case", "way"),
    [(case, way) for case in BAD | BAD_IF_UNARY for way in ("unary", "read", "unread")[: 3 if case in BAD else 1]],
)
def test_a_bad_response_is_one_failure_and_the_next_call_works(sample, case, way):
    answer, code, is_violation = (BAD | BAD_IF_UNARY)[case]
    before = recorder.violations.counts.total()
    with answering(answer, GOOD) as (host, _), in_process(GrpcUser, host) as (user, told):
        stub = sample.Stub(user.channel)
        if way == "unread":
            ended = stub.Count(sample.Wish())
        else:
            with pytest.raises(grpc.RpcError) as raised:
                stub.Echo(sample.Wish()) if way == "unary" else list(stub.Count(sample.Wish()))
            ended = raised.value
        assert ended.code().name == code
        assert stub.Echo(sample.Wish()).key == "a"
    failed_later = sum(error.occurrences for error in user.environment.stats.errors.values())
    assert (told.bad.total() + failed_later, told.good.total() - failed_later) == (1, 1)
    assert recorder.violations.counts.total() - before == is_violation


def test_a_compression_bomb_is_not_expanded(sample):
    with answering(BAD["bomb"][0]) as (host, _), in_process(GrpcUser, host) as (user, _):
        tracemalloc.start()
        try:
            sample.Stub(user.channel).Echo.future(sample.Wish()).exception()
            assert tracemalloc.get_traced_memory()[1] < 12 << 20
        finally:
            tracemalloc.stop()


def test_a_call_that_a_closing_connection_did_not_process_moves(sample):
    with (
        answering([goaway], GOOD, [goaway], [goaway], GOOD) as (host, bodies),
        in_process(GrpcUser, host) as (user, told),
    ):
        stub = sample.Stub(user.channel)
        assert stub.Echo(sample.Wish(key="x")).key == stub.Sum(sample.Wish(key=key) for key in "yz").key == "a"
    assert bodies == [b"\0\0\0\0\x03\n\x01x"] * 2 + [b"\0\0\0\0\x03\n\x01y\0\0\0\0\x03\n\x01z"] * 3
    assert (told.good.total(), told.bad) == (2, {})


def status(code):
    return [head(ends=True, grpc_status=str(code.value[0]))]


Code = grpc.StatusCode
#: The calls of a block with their answers, and its outcome. A method in lower case is called without the ref.
BLOCKS = {
    "OK": ([("Put", GOOD)], OK),
    "refused stream": ([("Put", [reset(7)])], FAIL),
    "listed as refused": ([("Put", status(Code.UNAVAILABLE))], FAIL),
    "listed as acknowledged": ([("Put", status(Code.ALREADY_EXISTS))], OK),
    "the client's own UNAVAILABLE": ([("Put", [CLOSE])], INFO),
    "a proxy's 503": ([("Put", [head(503, ends=True)])], INFO),
    "OK without a message": ([("Put", status(Code.OK))], INFO),
    **{code.name: ([("Put", status(code))], INFO) for code in Code if code.value[0] not in (0, 6, 14)},
    "retried": ([("Put", [CLOSE]), ("Put", GOOD)], OK),
    "lost, then refused": ([("Put", [CLOSE]), ("Put", [reset(7)])], INFO),
    "only a read": ([("GetKey", GOOD)], INFO),
    "failed, then read": ([("Put", status(Code.INTERNAL)), ("GetKey", GOOD)], INFO),
    "refused, then read": ([("Put", [reset(7)]), ("GetKey", GOOD)], FAIL),
    "failed, then a read by another name": ([("put", status(Code.INTERNAL)), ("Echo", GOOD)], INFO),
    "stored, then a refused read by another name": ([("put", GOOD), ("Echo", [reset(7)])], INFO),
    "stored, but not found": ([("Put", GOOD), ("GetKey", status(Code.NOT_FOUND))], OK),
}


@pytest.fixture
def outcome_of(monkeypatch):
    """Gives a function that runs `body(ref)` in a block, and returns the block's outcome."""
    monkeypatch.setattr(ledgers, "LEDGERS", {})
    monkeypatch.setattr(ledgers, "register", lambda _: None)
    ledger = Ledger("keys", read=lambda _: [], refused=Code.UNAVAILABLE, acknowledged=[Code.ALREADY_EXISTS])
    outcomes, decide = [], Write._outcome
    monkeypatch.setattr(Write, "_outcome", lambda *arguments: outcomes.append(decide(*arguments)) or outcomes[-1])

    def outcome_of(body):
        with suppress(grpc.RpcError), ledger.write() as ref:
            body(ref)
        return outcomes[-1]

    return outcome_of


@pytest.mark.further(keep=4)
@pytest.mark.parametrize("in_background", [False, True])
@pytest.mark.parametrize("case", BLOCKS)
def test_only_what_is_certain_decides_a_write(sample, outcome_of, case, in_background):
    calls, expected = BLOCKS[case]

    def body(ref):
        for name, _ in calls:
            method, wish = getattr(stub, name[0].upper() + name[1:]), sample.Wish(key="" if name.islower() else ref)
            with suppress(grpc.RpcError):
                method.future(wish, compression=grpc.Compression.Gzip).result() if in_background else method(wish)

    with answering(*(answer for _, answer in calls)) as (host, _), in_process(GrpcUser, host) as (user, _):
        stub = sample.Stub(user.channel)
        assert outcome_of(body) == expected


def test_a_write_that_is_unsent_is_refused_and_one_that_nobody_waits_for_is_indeterminate(sample, outcome_of):
    with answering(GOOD, []) as (host, _), in_process(GrpcUser, host) as (user, _):
        stub, wishes = sample.Stub(user.channel), gevent.queue.Queue()
        assert outcome_of(lambda ref: stub.Put(sample.Wish(key=ref), timeout=0)) == FAIL
        assert outcome_of(lambda ref: stub.Sum(iter([sample.Wish(key=ref)]))) == OK
        assert outcome_of(lambda ref: stub.Put.future(sample.Wish(key=ref))) == INFO
        chat = stub.Chat(iter(wishes.get, None))
        assert outcome_of(lambda ref: (wishes.put(sample.Wish(key=ref)), gevent.sleep(0.01))) == INFO
        chat.cancel()
    with in_process(GrpcUser, host) as (user, _):
        assert outcome_of(lambda ref: sample.Stub(user.channel).Put(sample.Wish(key=ref))) == FAIL


@pytest.mark.parametrize(("level", "expected"), [("NO_SIDE_EFFECTS", OK), ("IDEMPOTENT", INFO)])
def test_a_method_that_is_declared_a_read_is_no_step(outcome_of, level, expected):
    method = {"name": "Holen", "input_type": "Key", "output_type": "Key", "options": {"idempotency_level": level}}
    service = {"name": "Shop", "method": [method]}
    file = FileDescriptorProto(name=level, package=level, message_type=[{"name": "Key"}], service=[service])
    descriptor_pool.Default().Add(file)

    def body(ref):
        for name in ("Legen", "Holen"):
            with suppress(grpc.RpcError):
                user.channel.unary_unary(f"/{level}.Shop/{name}")(ref.encode())

    with answering(GOOD, status(Code.NOT_FOUND)) as (host, _), in_process(GrpcUser, host) as (user, _):
        assert outcome_of(body) == expected
