"""A stand-in for a language model behind OpenAI's chat API: python server.py PORT

It thinks for 0.2 to 0.4 s and then streams about 50 tokens a second. SIGTERM ends it at once, with its streams.
"""

import contextlib
import json
import random
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

WORDS = ("a", "stream", "has", "its", "head", "and", "then", "events", "until", "it", "ends")


class Chat(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        self.send_response(200 if self.path == "/health" else 404)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response(200)
        self.send_header("Content-Type", "text/event-stream")
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        self.send_choice({"role": "assistant", "content": ""}, None)
        time.sleep(random.uniform(0.2, 0.4))
        for _ in range(random.randint(request["max_tokens"] // 2, request["max_tokens"])):
            self.send_choice({"content": f" {random.choice(WORDS)}"}, None)
            time.sleep(random.uniform(0.01, 0.03))
        self.send_choice({}, "stop")
        self.send_event("[DONE]")
        self.wfile.write(b"0\r\n\r\n")

    def send_choice(self, delta: dict[str, str], finish_reason: str | None) -> None:
        choice = {"index": 0, "delta": delta, "finish_reason": finish_reason}
        self.send_event(json.dumps({"object": "chat.completion.chunk", "choices": [choice]}))

    def send_event(self, data: str) -> None:
        event = f"data: {data}\n\n".encode()
        self.wfile.write(b"%x\r\n%s\r\n" % (len(event), event))

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):  # the client has left
            super().handle()

    def log_message(self, *_: Any) -> None:
        pass


if __name__ == "__main__":
    ThreadingHTTPServer.request_queue_size = 1024
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Chat).serve_forever()
