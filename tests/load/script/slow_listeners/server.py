"""server.py PROTOCOL PORT: pushes ten ticks a second to each listener, and logs each with its user and process."""

import json
import os
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

PUSH_S = 0.1


def ticks(user: str) -> Iterator[str]:
    padding = " " * json.loads(Path("case.json").read_text())["padding_bytes"]
    with Path("log").open("ab", buffering=0) as log:
        while True:
            log.write(json.dumps({"at_s": time.monotonic(), "user": user, "pid": os.getpid()}).encode() + b"\n")
            yield json.dumps({"jsonrpc": "2.0", "method": "tick", "params": [padding]})
            time.sleep(PUSH_S)


class Events(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        is_stream = self.path != "/"
        self.send_response(200)
        self.send_header("Content-Type", "text/event-stream" if is_stream else "text/plain")
        self.send_header(*(("Transfer-Encoding", "chunked") if is_stream else ("Content-Length", "0")))
        self.end_headers()
        with suppress(OSError):
            for tick in ticks(self.path[1:]) if is_stream else ():
                event = f"data: {tick}\n\n".encode()
                self.wfile.write(b"%x\r\n%s\r\n" % (len(event), event))

    def log_message(self, *_):
        pass


def serve_websockets(port: int) -> None:
    from websockets.exceptions import ConnectionClosed
    from websockets.sync.server import serve

    def push(connection):
        with suppress(ConnectionClosed):
            for tick in ticks(connection.request.path[1:]):
                connection.send(tick)

    def answer_pages(connection, request):
        return connection.respond(200, "") if request.path == "/" else None

    serve(push, "127.0.0.1", port, process_request=answer_pages).serve_forever()


def serve_grpc(port: int) -> None:
    import grpc

    methods = {
        "Ticks": grpc.unary_stream_rpc_method_handler(lambda user, _: map(str.encode, ticks(user.decode()))),
        "Page": grpc.unary_unary_rpc_method_handler(lambda *_: b"page"),
    }
    server = grpc.server(ThreadPoolExecutor(32), [grpc.method_handlers_generic_handler("Feed", methods)])
    server.add_insecure_port(f"127.0.0.1:{port}")
    server.start()
    server.wait_for_termination()


if __name__ == "__main__":
    protocol, port = sys.argv[1], int(sys.argv[2])
    if protocol == "http":
        ThreadingHTTPServer(("127.0.0.1", port), Events).serve_forever()
    (serve_grpc if protocol == "grpc" else serve_websockets)(port)
