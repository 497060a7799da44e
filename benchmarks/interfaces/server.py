"""A shop, and a Prometheus with 100 series for each query. Prints `listening on PORT`."""

import json
import re
import time
from collections import defaultdict
from typing import Any, Final
from urllib.parse import parse_qsl, urlsplit

from benchmarks.targets.fast import Peer, serve

_SERIES: Final = 100
_LENGTH: Final = re.compile(rb"content-length: *(\d+)", re.IGNORECASE)
_REPLY: Final = b"HTTP/1.1 %d X\r\nContent-Type: application/json\r\nX-Node: n%d\r\nContent-Length: %d\r\n\r\n%b"
_orders: Final = defaultdict[str, list[str]](list)


def _series(form: dict[str, str]) -> dict[str, Any]:
    if "step" not in form:
        return {"resultType": "vector", "result": [{"metric": {}, "value": [time.time(), "1"]}]}
    start, end, step = (float(form[key].removesuffix("s")) for key in ("start", "end", "step"))
    times = [start + number * step for number in range(int((end - start) / step) + 1)]
    values = [[at, str(int(at) if "timestamp" in form["query"] else int(at) % 7)] for at in times]
    return {"resultType": "matrix", "result": [{"metric": {"pod": f"p{n}"}, "values": values} for n in range(_SERIES)]}


def _reply(method: str, target: str, body: str) -> bytes:
    url, status = urlsplit(target), 200
    form = dict(parse_qsl(url.query))
    content: object = {}
    if url.path.startswith("/api/"):
        content = {"status": "success", "data": _series(form | dict(parse_qsl(body)))}
    elif url.path.startswith("/orders/") and method == "POST":
        _orders[url.path].append(json.loads(body)["ref"])
    elif url.path.startswith("/orders/"):
        content = _orders[url.path]
    elif url.path == "/broken":
        status = 500
    data = json.dumps(content).encode()
    return _REPLY % (status, int(form.get("node", 0)), len(data), data)


def answer(peer: Peer, data: bytes) -> bytes:
    peer.rest += data
    head, is_whole, body = peer.rest.partition(b"\r\n\r\n")
    if not is_whole or len(body) < int(length[1] if (length := _LENGTH.search(head)) else 0):
        return b""
    peer.rest = b""
    method, target, _ = head.decode().split(maxsplit=2)
    return _reply(method, target, body.decode())


if __name__ == "__main__":
    serve(answer)
