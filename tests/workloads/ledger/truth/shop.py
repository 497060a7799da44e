"""An application whose SQLite table is the truth, and whose paths choose a behaviour. Arguments: FOLDER.

`POST /BEHAVIOUR/TABLE` stores a ref, and `GET /BEHAVIOUR/TABLE[/REF]` lists or counts them.
"""

import json
import sqlite3
import sys
import threading
import time
from collections import Counter
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

DELAY_S = 1.5
PAGE = 4


class Shop:
    def __init__(self, folder: Path) -> None:
        self.lock = threading.Lock()
        self._ending = folder / "ending"
        self._sql = sqlite3.connect(folder / "rows.db", isolation_level=None, check_same_thread=False).execute
        self._sql("PRAGMA synchronous = OFF")
        self._sql("CREATE TABLE rows (name, ref, delay)")
        self._calls = Counter[str]()
        self._first_read: dict[tuple[str, str], float] = {}

    def write(self, behaviour: str, table: str, body: dict[str, Any]) -> tuple[int, Any]:
        if behaviour in ("moved", "expired"):
            return 307, f"/{'busy' if behaviour == 'moved' else 'auth'}/{table}{'/login' * (behaviour != 'moved')}"
        if behaviour == "moved-lossy":
            return 308, f"/lossy/{table}"
        if behaviour.startswith("renamed"):
            self._calls[behaviour] += 1
            is_expired = behaviour == "renamed-expires" and self._calls[behaviour] % 3 == 0
            return 307, f"/auth/{table}/entrer" if is_expired else f"/{behaviour.replace('renamed', 'ok')}/{table}/new"
        ref = body.get("ref") or body["variables"]["ref"]
        if behaviour == "cart":
            return 200, {}
        if behaviour == "auth" or body.get("method") == "show" or body.get("query", "").startswith("query"):
            return 200, {"data": {}}
        self._calls[table] += 1
        is_third = self._calls[table] % 3 == 0
        if behaviour in ("half-done", "late-order", "checkout") and not (behaviour == "checkout" and is_third):
            self._insert(f"{table}-payments", ref)
        if is_third and behaviour in ("busy", "half-done", "checkout"):
            return 503, {}
        if is_third and behaviour == "declines":
            return 200, {"errors": [{"message": "declined"}]}
        if behaviour.startswith(("form", "multi", "rejects", "ok")):
            return self._write_with_status(*behaviour.split("-"), table, ref, is_third)
        if behaviour == "closed":
            return 403, {}
        if is_third and behaviour == "late-order":
            self._insert(table, ref, DELAY_S)
            return 504, {}
        if (is_third and behaviour == "lossy") or (behaviour == "keeps-ten" and self._calls[table] > 10):
            return 201, {}
        self._insert(table, ref, DELAY_S * self._calls[table] / 12 if behaviour == "queued" else 0)
        if is_third and behaviour in ("invents", "alters", "shared"):
            self._insert(table, {"invents": f"{ref[:13]}f{ref[14:]}", "alters": ref[:-1], "shared": "other"}[behaviour])
        return 201, {}

    def _write_with_status(self, kind: str, third: str, table: str, ref: str, is_third: bool) -> tuple[int, Any]:
        """Every third write is `declined` or `lost`, or else stored."""
        if not (is_third and third in ("declined", "lost")):
            self._insert(table, ref)
        if kind == "ok":
            return 200, {}
        if kind == "form":
            return 303, "/auth/login?next=secret" if is_third and third == "declined" else f"/plain/{table}/{ref}"
        return 207 if kind == "multi" else 422 if is_third else 200, {}

    def read(self, behaviour: str, table: str, key: str = "", page: int | None = None) -> Any:
        waited_s = 0.0
        if self._ending.exists():
            self._calls[f"read {table}"] += 1
            now = time.monotonic()
            waited_s = now - self._first_read.setdefault((table, key), now)
        refs = [ref for (ref,) in self._sql("SELECT ref FROM rows WHERE name = ? AND delay <= ?", (table, waited_s))]
        turn = self._calls[f"read {table}"]
        if turn and {"stale": turn % 5 == 0, "stale-first": turn % 3 == 1, "stale-once": turn == 3}.get(behaviour):
            refs = refs[:3]
        if behaviour == "doubles-once" and turn == 3:
            refs += refs[:1]
        if page is not None:
            return refs[::-1][page * PAGE :][:PAGE]
        return refs.count(key) if key else {"refs": refs[:10], "total": len(refs)} if behaviour == "ten" else refs

    def _insert(self, table: str, ref: str, delay_s: float = 0) -> None:
        self._sql("INSERT INTO rows VALUES (?, ?, ?)", (table, ref, delay_s))


class Server(ThreadingHTTPServer):
    request_queue_size = 128
    shop: Shop


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Server

    def do_GET(self) -> None:
        url = urlsplit(self.path)
        page = {name: int(value) for name, (value,) in parse_qs(url.query).items()}
        with self.server.shop.lock:
            answer = self.server.shop.read(*url.path.split("/")[1:], **page)
        self._answer(200, answer)

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        behaviour, table = self.path.split("/")[1:3]
        with self.server.shop.lock:
            status, answer = self.server.shop.write(behaviour, table, body)
        self._answer(status, answer)

    def _answer(self, status: int, answer: Any) -> None:
        content = json.dumps(answer).encode()
        location = f"Location: {answer}\r\n" if status in (303, 307, 308) else ""
        head = f"HTTP/1.1 {status} X\r\n{location}Content-Type: application/json\r\nContent-Length: {len(content)}"
        self.wfile.write(f"{head}\r\n\r\n".encode() + content)

    def log_message(self, *_: Any) -> None:
        pass


if __name__ == "__main__":
    server = Server(("127.0.0.1", 0), Handler)
    server.shop = Shop(Path(sys.argv[1]))
    print(server.server_port, flush=True)
    server.serve_forever()
