"""Decodes captured exchanges. Each decoder returns None for one that is not a user's request."""

import gzip
import http.client
import io
import itertools
import json
import re
from compression import zstd
from types import SimpleNamespace
from typing import NamedTuple

import msgpack

from tests.field.capture import Exchange


class Call(NamedTuple):
    #: "POST /notes", or the method of an RPC.
    name: str
    body: str
    #: None if it may or may not have taken effect.
    is_ok: bool | None = None
    reply: str = ""
    #: Whether it is a read that got a 404, or the 403 by which Kinto hides whether a bucket exists.
    found_nothing: bool = False
    #: Whether it got a 409. It then had no effect in these applications, which a run does not assume.
    is_conflict: bool = False


def http_call(exchange: Exchange) -> Call | None:
    if not exchange.is_marked:
        return None
    head, _, body = exchange.request.decode().partition("\r\n\r\n")
    name = head.partition(" HTTP/")[0].partition("?")[0]
    response = http.client.HTTPResponse(SimpleNamespace(makefile=lambda _: io.BytesIO(exchange.reply)))
    try:
        response.begin()
        reply = response.read()
    except http.client.HTTPException:
        # A kill can fall between the headers and the body. Such a request cannot have taken effect.
        length = re.search(r"(?im)^content-length: (\d+)", head)
        return Call(name, body, False if length and len(body.encode()) < int(length[1]) else None)
    if codec := {"gzip": gzip, "zstd": zstd}.get(response.getheader("Content-Encoding")):
        reply = codec.decompress(reply)
    is_ok = response.status < 400 if response.status < 500 else None
    found_nothing = name.startswith("GET ") and response.status in (403, 404)
    return Call(name, body, is_ok, reply.decode(), found_nothing, is_conflict=response.status == 409)


def json_rpc_call(exchange: Exchange, *, reader: str) -> Call | None:
    """On WebSocket. `reader` is the method that only the ledger calls."""
    if not (text := _frame_text(exchange.request)) or (method := json.loads(text)["method"]) == reader:
        return None
    reply = _frame_text(exchange.reply)
    return Call(method, text, "result" in json.loads(reply) if reply else None)


def msgpack_rpc_call(exchange: Exchange, *, reader: str) -> Call | None:
    """The call before one of `reader` is the ledger's `on_connect`."""
    _, _, method, params = msgpack.unpackb(exchange.request)
    if method == reader or (exchange.successor and reader.encode() in exchange.successor.request):
        return None
    return Call(method, json.dumps(params), msgpack.unpackb(exchange.reply)[2] is None if exchange.reply else None)


def _frame_text(data: bytes) -> str:
    """Return "" for the handshake and control frames."""
    frame = io.BytesIO(data)
    if frame.read(1) != b"\x81":
        return ""
    is_masked, length = divmod(frame.read(1)[0], 128)
    if length >= 126:
        length = int.from_bytes(frame.read(2 if length == 126 else 8))
    mask = itertools.cycle(frame.read(4) if is_masked else b"\0")
    return bytes(byte ^ next(mask) for byte in frame.read(length)).decode()
