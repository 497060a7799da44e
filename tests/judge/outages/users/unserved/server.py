"""server.py PORT: serves named users over HTTP or WebSocket RPC, and mistreats the victims that case.json lists.

Each call and push is a line in `log`, with the user, the step, the answer and whether the server had been restarted.
"""

import json
import sys
import threading
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from websockets.exceptions import ConnectionClosed
from websockets.sync.server import serve

PUSH_S = 0.25
#: For each way, the answers that a victim gets in place of "ok", by step.
AFTER_RESTART = {
    "errors": {"save": "error"},
    "hanging": {"browse": "none", "save": "none"},
    "redirected": {"save": "redirect"},
    "locked-out": {"save": "expired", "login": "error"},
    "no-pushes": {"push": "none"},
}
FROM_THE_START = {
    "refused-logins": {"login": "error"},
    "broken-route": {"save": "error"},
    "broken-worker": {"login": "error", "browse": "error", "save": "error"},
}


class Service:
    def __init__(self):
        self.case = json.loads(Path("case.json").read_text())
        self._is_restarted = Path("log").exists()
        self._log = Path("log").open("ab", buffering=0)  # noqa: SIM115 (the server is killed)
        self._answers = (AFTER_RESTART if self._is_restarted else FROM_THE_START).get(self.case["way"], {})

    def answer(self, user, step):
        answer = self._answers.get(step, "ok") if user in self.case["victims"] else "ok"
        row = {"at_s": time.monotonic(), "user": user, "step": step, "answer": answer, "restarted": self._is_restarted}
        self._log.write(json.dumps(row).encode() + b"\n")
        return answer

    def push(self, user, send):
        """Victims also get the greeting, which must not pass for their pushes."""
        with suppress(OSError, ConnectionClosed):
            send("welcome")
            while True:
                time.sleep(PUSH_S)
                if self.answer(user, "push") == "ok":
                    send("price")

    def serve_calls(self, connection):
        def send(**fields):
            connection.send(json.dumps({"jsonrpc": "2.0", **fields}))

        with suppress(ConnectionClosed):
            for call in map(json.loads, connection):
                (user,), step = call["params"], call["method"].split("/")[0]
                if (answer := self.answer(user, step)) == "ok":
                    send(id=call["id"], result=True)
                elif answer != "none":
                    send(id=call["id"], error={"code": 401 if answer == "expired" else 500, "message": answer})
                if step == "subscribe":
                    arguments = user, lambda name: send(method=name, params=[])
                    threading.Thread(target=self.push, args=arguments, daemon=True).start()


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        service, user, step = self.server.service, self.headers["X-User"], self.path.split("/")[1]
        if (answer := service.answer(user, step)) == "none":
            return
        # A saved form also leads to another page.
        location = {"ok": "/saved", "redirect": "/sign-in"}.get(answer) if step == "save" else None
        self.send_response(303 if location else {"ok": 200, "expired": 401, "error": 500}[answer])
        if location:
            self.send_header("Location", location)
        self.send_header(*(("Content-Type", "text/event-stream") if step == "subscribe" else ("Content-Length", "0")))
        self.end_headers()
        if step == "subscribe":
            self.close_connection = True
            service.push(user, lambda name: self.wfile.write(f"event: {name}\ndata: 1\n\n".encode()))

    def do_GET(self):
        self.do_POST()

    def log_message(self, *_):
        pass


if __name__ == "__main__":
    service, address = Service(), ("127.0.0.1", int(sys.argv[1]))
    ThreadingHTTPServer.request_queue_size = 128
    if service.case["client"] == "rpc":
        server = serve(service.serve_calls, *address)
    else:
        server = ThreadingHTTPServer(address, Handler)
        server.service = service
    server.serve_forever()
