"""The smallest servers that answer one request of a protocol without a built-in server. Each yields its port."""

import json
import re
import socketserver
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from functools import partial
from http.server import BaseHTTPRequestHandler
from typing import Any

import msgpack
from websockets.exceptions import ConnectionClosed
from websockets.sync.server import serve

from tests.support.processes import Process, ServerProcess

_GRPC_SERVER = """
import concurrent.futures, grpc
server = grpc.server(concurrent.futures.ThreadPoolExecutor(1))
echo = grpc.unary_unary_rpc_method_handler(lambda request, _: request)
server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("a.B", {"Echo": echo})])
port = server.add_insecure_port("127.0.0.1:0")
server.start()
print(port, flush=True)
server.wait_for_termination()
"""


@contextmanager
def built_in(name: str, *options: str) -> Iterator[int]:
    with closing(ServerProcess(name, *options)) as server:
        yield server.port


@contextmanager
def program(*arguments: str) -> Iterator[int]:
    """Its first line ends with its port."""
    with closing(Process([sys.executable, *arguments])) as process:
        yield int(process.read_line().rpartition(":")[2])


grpc = partial(program, "-c", _GRPC_SERVER)


@contextmanager
def _tcp(handler: type[socketserver.BaseRequestHandler]) -> Iterator[int]:
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), handler) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()


@contextmanager
def _websocket(answer: Callable[[str], list[str]], greeting: str = "", subprotocols: Any = None) -> Iterator[int]:
    def talk(ws: Any) -> None:
        with suppress(ConnectionClosed):
            if greeting:
                ws.send(greeting)
            for message in ws:
                for reply in answer(message):
                    ws.send(reply)

    with serve(talk, "127.0.0.1", 0, compression=None, subprotocols=subprotocols) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server.socket.getsockname()[1]


class _Http(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\nConnection: close\r\n\r\nhello")


class _Msgpack(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        with suppress(OSError):
            while data := self.request.recv(4096):
                _, request_id, _, params = msgpack.unpackb(data)
                self.request.sendall(msgpack.packb([1, request_id, None, params[0]]))


def _json_rpc(message: str) -> list[str]:
    call = json.loads(message)
    return [json.dumps({"jsonrpc": "2.0", "id": call["id"], "result": call["params"][0]})]


def _socket_io(message: str) -> list[str]:
    if message.startswith("40"):
        return ['40{"sid":"b"}']
    call = re.match(r"42(\d+)", message)
    return [f'43{call[1]}["hello"]'] if call else []


def _graphql(message: str) -> list[str]:
    call = json.loads(message)
    if call["type"] == "connection_init":
        return ['{"type":"connection_ack"}']
    steps = [{"type": "next", "payload": {"data": {"hello": 1}}}, {"type": "complete"}]
    return [json.dumps({"id": call["id"], **step}) for step in steps if call["type"] == "subscribe"]


http = partial(_tcp, _Http)
msgpack_rpc = partial(_tcp, _Msgpack)
mirror = partial(_websocket, lambda message: [message])
json_rpc = partial(_websocket, _json_rpc)
socket_io = partial(_websocket, _socket_io, '0{"sid":"a","pingInterval":25000,"pingTimeout":20000}')
graphql = partial(_websocket, _graphql, subprotocols=["graphql-transport-ws"])
