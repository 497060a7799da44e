"""A site with error pages, redirects and two instances. Prints its port, and logs each request to the given file.

`/instances/CASE` alternates between two instances by connection, and `/requests/CASE` by request, like the two kinds of
load balancer. The second instance has a negative stock, unless the case begins with "healthy".
"""

import json
import sys
import threading
import time
from collections import Counter
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from tests.workloads.invariants.words import rename

REDIRECTS = {
    "/private": "/accounts/login/?next=/private",
    "/closed": "/maintenance",
    "/away": "/back-soon.html",
    "/old/rows": "/rows",
    "/latest": "/rows",
    "/form": "/rows",
    "/buy": "/thanks",
    "/checkout": "/receipts/{}",
    "/gate": "/denied",
    "/register": "/accounts/login/",
}
PAGES = ("/accounts/login/", "/maintenance", "/back-soon.html")
#: Requests for the case "healthy-limited" beyond these get 429.
RATE_LIMIT = 3

lock, turns = threading.Lock(), Counter[str]()


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1
    turn: int | None = None

    def answer(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        path = rename(self.path.partition("?")[0])
        kind, _, case = path[1:].partition("/")
        status, body = 200, {"rows": [1, 2]}
        with lock:
            if path in REDIRECTS:
                status = 302
                turns["sold"] += path in ("/buy", "/checkout")
            elif path == "/sales":
                body = {"sold": turns["sold"]}
            elif path == "/clock":
                body = {"now": int(time.time())}
            elif path == "/denied":
                body = {}
            elif kind == "status":
                status, body = int(case), {"error": "no"}
            elif kind in ("instances", "requests"):
                if kind == "requests" or self.turn is None:
                    self.turn, turns[case] = turns[case], turns[case] + 1
                body = {"stock": -1 if self.turn % 2 and not case.startswith("healthy") else 1}
                body |= {"served": self.turn} if "changing" in case else {}
                status = 429 if "limited" in case and self.turn >= RATE_LIMIT else 200
            with Path(sys.argv[1]).open("a") as log:
                print(json.dumps({"method": self.command, "path": path, "status": status} | body), file=log)
        content = b"<html>Wait</html>" if path in PAGES else json.dumps(rename.members(body)).encode()
        self.send_response(status)
        if path in REDIRECTS:
            self.send_header("Location", rename(REDIRECTS[path]).format(turns["sold"]))
        self.send_header("Content-Type", "text/html" if path in PAGES else "application/json")
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_POST = answer

    def log_message(self, *_: object) -> None:
        pass


if __name__ == "__main__":
    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    print(server.server_port, flush=True)
    server.serve_forever()
