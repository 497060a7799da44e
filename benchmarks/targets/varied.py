"""Targets whose replies are correct but cannot be predicted byte for byte.

    python -m benchmarks.targets.varied f00d|websocket_rpc

Each reply has a random order of members, random spacing, and two extra members: a serial number and a trace id of
random length. The layouts are drawn at the start, so that the target keeps up with the client.
"""

import itertools
import random
import sys
import time
from collections.abc import Iterator

import orjson

from benchmarks.targets.fast import MSG_ID, Peer, frame, messages, serve, shake_hands

LAYOUTS = 1_009


def layouts(*members: tuple[str, str]) -> Iterator[bytes]:
    """Endless bytes formats of a JSON object with these members and the two extra ones."""
    drawn = []
    for _ in range(LAYOUTS):
        extra = [("seq", "%(seq)d"), ("trace", f'"{random.randbytes(random.randint(4, 16)).hex()}"')]
        shuffled = random.sample([*members, *extra], len(members) + len(extra))
        comma, colon = random.choice([(",", ":"), (", ", ": "), (",\n  ", " : ")])
        drawn.append(("{" + comma.join(f'"{name}"{colon}{value}' for name, value in shuffled) + "}").encode())
    return itertools.cycle(drawn)


_serial = itertools.count()
_acks = layouts(("opcode", '"ack"'), ("msg_id", '"%(id)b"'))
_replies = layouts(("id", '"%(id)b"'), ("result", "%(result)b"), ("error", "%(error)b"))


def f00d(peer: Peer, data: bytes) -> bytes:
    data = peer.rest + data
    cut = data.rfind(b"e}") + 2 if b"e}" in data else 0  # a packet ends with true} or false}
    peer.rest = data[cut:]
    acks = [next(_acks) % {b"id": msg_id, b"seq": next(_serial)} for msg_id in MSG_ID.findall(data, 0, cut)]
    return b"".join([b"\xf0\x0d\x01\0\0\0%c%b" % (len(ack), ack) for ack in acks])


def websocket_rpc(peer: Peer, data: bytes) -> bytes:
    if not peer.is_open:
        return shake_hands(peer, data)
    frames = []
    for first, payload in messages(peer, data):
        frames.append(frame(first, _reply(payload) if first == 0x81 else payload))
    return b"".join(frames)


def _reply(payload: bytes) -> bytes:
    request = orjson.loads(payload)
    method, result, error = request["method"], request["params"], b"null"
    if method == "add":
        result = {"result": result["a"] + result["b"]}
    elif method == "get_time":
        result = {"timestamp": time.time()}
    elif method == "error_test":
        result, error = None, b'{"code":-32603,"message":"Test error"}'
    serial = next(_serial)
    text = orjson.dumps(result, option=0 if serial % 3 else orjson.OPT_INDENT_2)
    return next(_replies) % {b"id": request["id"].encode(), b"result": text, b"error": error, b"seq": serial}


if __name__ == "__main__":
    serve({"f00d": f00d, "websocket_rpc": websocket_rpc}[sys.argv[1]])
