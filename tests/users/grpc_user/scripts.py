"""Scripts that must have the same results on grpcio's channel and on ours. As a program, it runs them on grpcio's."""

import json
import sys
import zlib

import grpc


def shown(value):
    if hasattr(value, "SerializeToString"):
        return [value.key, value.number, len(value.data), zlib.crc32(value.data)]
    return [[one.key, repr(one.value)] for one in value if one.key.startswith("x-")]


def ending(call, details=True):
    return [
        call.code().name,
        details and (call.details() or ""),
        shown(call.initial_metadata() or ()),
        shown(call.trailing_metadata() or ()),
    ]


def unary(method, request, details=True, **options):
    try:
        reply, call = method.with_call(request, **options)
    except grpc.RpcError as error:
        return ["raised", isinstance(error, grpc.Call), *ending(error, details)]
    return [shown(reply), *ending(call), call.is_active()]


def stream(call, details=True):
    replies = []
    try:
        replies.extend(map(shown, call))
    except grpc.RpcError as error:
        replies.append(error.code().name)
    return [replies, *ending(call, details), call.done(), call.cancel(), call.cancelled()]


def refusal(function, *arguments, **options):
    try:
        function(*arguments, **options)
    except Exception as error:
        return type(error).__name__


class Token(grpc.UnaryUnaryClientInterceptor, grpc.StreamStreamClientInterceptor, grpc.UnaryStreamClientInterceptor):
    def intercept_unary_unary(self, continuation, details, request):
        return continuation(details._replace(metadata=[("x-token", details.method)]), request)

    intercept_stream_stream = intercept_unary_stream = intercept_unary_unary


def cancelled(stub, Wish):
    call = stub.Count(Wish(count=1_000, delay_s=0.05))
    return [shown(next(call)), call.is_active(), call.cancel(), stream(call)]


def futures(stub, Wish):
    done = []
    good, bad, slow = (stub.Echo.future(wish) for wish in (Wish(key="a"), Wish(code=5), Wish(delay_s=2)))
    results = [shown(good.result()), good.exception(), bad.exception().code().name, bad.traceback() is not None]
    good.add_done_callback(lambda call: done.append(call.code().name))
    results += [
        done,
        refusal(slow.result, 0.01),
        slow.running(),
        slow.time_remaining(),
        slow.cancel(),
        slow.cancelled(),
    ]
    return [*results, refusal(slow.result), slow.code().name, shown(stub.Sum.future(iter([Wish(data=b"ab")])).result())]


def broken(Wish):
    yield Wish()
    raise KeyError("a mistake of the script")


def results(channel, Stub, Wish):
    stub, intercepted = Stub(channel), Stub(grpc.intercept_channel(channel, Token()))
    metadata = [("x-a", "1"), ("x-b-bin", b"\0\xff,\n"), ("x-a", "2, 3"), ("x-b-bin", b""), ("x-long", "v" * 3_000)]
    big = bytes(range(256)) * 12_000
    found = {
        "plain": unary(stub.Echo, Wish(key="ü")),
        "empty": unary(stub.Echo, Wish()),
        "called": shown(stub.Echo(Wish(key="a"), 60)),
        "metadata": unary(stub.Echo, Wish(), metadata=metadata),
        "metadata and status": unary(stub.Echo, Wish(code=7, details="no"), metadata=metadata),
        "encoded details": unary(stub.Echo, Wish(code=3, details="100% größer\n\t☃ %zz %41")),
        "statuses": [unary(stub.Echo, Wish(code=code, details="why")) for code in range(1, 17)],
        "unimplemented": unary(stub.Absent, Wish()),
        "no such method": unary(channel.unary_unary("/sample.Other/Echo"), b""),
        "bytes": channel.unary_unary("/sample.Sample/GetKey").future(b"").exception().code().name,
        "deadlines": [unary(stub.Echo, Wish(), timeout=seconds) for seconds in (60, 600, 1e7)],
        "late": unary(stub.Echo, Wish(delay_s=1), False, timeout=0.05),
        "large": unary(stub.Echo, Wish(data=big)),
        "too large": unary(stub.Echo, Wish(size=4 << 20), False),
        "too large when expanded": unary(stub.Echo, Wish(size=5 << 20, compress=True), False),
        "compressed": [
            unary(stub.Echo, Wish(data=big[:9_999], compress=True), compression=how) for how in grpc.Compression
        ],
        "stream": stream(stub.Count(Wish(count=50, size=100), metadata=metadata)),
        "empty stream": stream(stub.Count(Wish())),
        "large stream": stream(stub.Count(Wish(count=12, size=700_000))),
        "compressed stream": stream(stub.Count(Wish(count=3, size=5_000, compress=True))),
        "failing stream": stream(stub.Count(Wish(count=3, code=10, details="later"))),
        "refused stream": stream(stub.Count(Wish(code=16))),
        "late stream": stream(stub.Count(Wish(count=2, delay_s=2), timeout=0.5), False),
        "cancelled": cancelled(stub, Wish),
        "futures": futures(stub, Wish),
        "upload": unary(stub.Sum, iter([Wish(data=big)] * 4 + [Wish()] * 100)),
        "empty upload": unary(stub.Sum, iter([])),
        "compressed upload": unary(stub.Sum, iter([Wish(data=big)]), compression=grpc.Compression.Gzip),
        "interrupted upload": unary(stub.Sum, iter([Wish(code=11)] + [Wish(data=big)] * 9)),
        "broken iterator": unary(stub.Sum, broken(Wish)),
        "chat": stream(stub.Chat(Wish(key=str(number), data=big[: number * 999]) for number in range(100))),
        "failing chat": stream(stub.Chat(iter([Wish(key="a"), Wish(code=9, details="enough")]))),
        "intercepted": [unary(intercepted.Echo, Wish(code=code)) for code in (0, 5)],
        "intercepted future": shown(intercepted.Echo.future(Wish()).initial_metadata()),
        "intercepted streams": [stream(intercepted.Count(Wish(count=1))), stream(intercepted.Chat(iter([Wish()])))],
    }
    channel.close()
    return json.loads(json.dumps(found | {"closed": refusal(stub.Echo, Wish())}))


if __name__ == "__main__":
    from sample_pb2 import Wish
    from sample_pb2_grpc import SampleStub

    channel = grpc.insecure_channel(sys.argv[1], [("grpc.enable_http_proxy", 0)])
    print(json.dumps(results(channel, SampleStub, Wish)))
