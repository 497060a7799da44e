"""An application on SQLite that logs every reply and every change. Arguments: FOLDER PORT.

SIGCONT, which ends a pause, is the fault, once the file "armed" exists. Reads are final once "ending" exists.
A line that starts with "{" is a write without HTTP.
"""

import contextlib
import json
import math
import os
import signal
import socket
import sqlite3
import sys
import threading
import time
from collections import Counter, defaultdict
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from tests.workloads.ledger.truth.cases import (
    CASES,
    ERROR_PAGE,
    HANG,
    PAGE,
    RESET,
    REUSE_IDS,
    UNSENT,
    WIPE,
    WITHIN_S,
    rename,
)

Reply = tuple[int | str, Any]


class Application:
    def __init__(self, folder: Path) -> None:
        self.lock = threading.Lock()
        self.signalled = self._faulted = False
        self._folder = folder
        self._ends_read_only = (folder / "read-only").exists()
        self._log = (folder / "log.jsonl").open("a", buffering=1)
        self._sql = sqlite3.connect(folder / "rows.db", isolation_level=None, check_same_thread=False).execute
        self._sql("PRAGMA synchronous = OFF")
        self._sql("PRAGMA journal_mode = WAL")
        self._sql("CREATE TABLE rows (name, id, ref, PRIMARY KEY (name, id))")
        self._ids, self._attempts, self._receipts, self._final_reads = (Counter[str]() for _ in range(4))
        self._pending: dict[str, list[tuple[float, str]]] = defaultdict(list)
        self._cache: dict[str, Any] = {}
        self._closed = socket.socket()  # bound but not listening, so connections are refused
        self._closed.bind(("127.0.0.1", 0))
        for name, case in CASES.items():
            for number in range(case.old_rows):
                self._insert(name, f"old{number}")

    def serve(self, method: str, path: str, body: Any, token: str | None) -> Reply:
        if self.signalled and not self._faulted and (self._folder / "armed").exists():
            self._fault()
        name, *rest = path.strip("/").split("/")
        if method == "POST" and self._faulted and self._ends_read_only:
            self._note("reply", name=name, ref=body.get("ref"), reply=503)
            return 503, {}
        if name in ("state", "login", "beacon", "form"):
            return 200, {"faulted": self._faulted, "closed_port": self._closed.getsockname()[1], "token": "letmein"}
        if name not in CASES:
            return 500 if name == "broken" else 404, {"error": "no such table"}
        return self._read(name, token, *rest) if method == "GET" else self._write(name, **body)

    def _write(self, name: str, ref: str, disturb: bool) -> Reply:
        script = CASES[name].attempts if disturb else ((1, 201),)
        copies, reply = script[min(self._attempts[name + ref], len(script) - 1)]
        self._attempts[name + ref] += 1
        self._ids[name] += not copies
        self._store(name, ref, copies, disturb)
        for other, case in CASES.items():
            if case.follows == name and copies:
                self._store(other, ref, case.attempts[0][0] if disturb else 1, disturb)
        self._receipts[name] += reply == 201
        self._note("reply", name=name, ref=ref, reply=reply)
        return (200, {"error": "sold out"}) if reply in (ERROR_PAGE, UNSENT) else (reply, {"id": self._ids[name]})

    def _store(self, name: str, ref: str, copies: int, disturb: bool) -> None:
        if disturb and CASES[name].late:
            copies -= 1
            self._pending[name].append((time.monotonic() + WITHIN_S - 0.5, ref))
            self._note("row", name=name, ref=ref, change=1)  # due whether or not the reader waits for it
        for _ in range(copies):
            self._insert(name, ref)
            self._note("row", name=name, ref=ref, change=1)

    def _insert(self, name: str, ref: str) -> None:
        self._ids[name] += 1
        self._sql("INSERT INTO rows VALUES (?, ?, ?)", (name, self._ids[name], ref))

    def _finish_jobs(self, name: str, due_by_s: float) -> None:
        pending = self._pending[name]
        while pending and pending[0][0] <= due_by_s:
            self._insert(name, pending.pop(0)[1])

    def _rows(self, name: str) -> list[dict[str, Any]]:
        found = self._sql("SELECT id, ref FROM rows WHERE name = ? ORDER BY id", (name,))
        return [{"id": number, "ref": ref} for number, ref in found]

    def _read(self, name: str, token: str | None, view: str = "all", key: str = "") -> Reply:
        self._finish_jobs(name, time.monotonic())  # on a slow machine, the first final read comes after their deadline
        rows, reader = self._rows(name), CASES[name].reader
        if (self._folder / "ending").exists():
            self._final_reads[name] += 1
            self._finish_jobs(name, math.inf)
        if reader == "login" and token != "letmein":
            return 401, {}
        if reader == "flaky" and self._final_reads[name] == 1:
            return 503, []
        if self._faulted and (status := CASES[name].read_status) and (view, key) != ("page", "0"):
            return status, [] if view in ("page", "totals") else {"error": "no database"}
        if reader == "crowded-page" and self._final_reads[name]:
            rows += [{"ref": f"foreign{number}"} for number in range(PAGE)]
        if reader == "page-twice":  # its pages are numbered from 1
            key = str(max(int(key) - 1, 0))
        if view == "wrapped":
            return 200, {"refs": [row["ref"] for row in rows if key in ("", row["ref"])]}
        if reader == "cached":
            rows = self._cache.setdefault(name, rows)
        if view == "page":
            return 200, rows[int(key) * PAGE :][:PAGE]
        if view in ("id", "ref"):
            rows = [row for row in rows if str(row[view]) == key]
            return 200 if rows else 404, rows
        if view == "totals":
            return 200, [{"rows": len(rows) - CASES[name].old_rows, "receipts": self._receipts[name]}]
        return 200, [row["ref"] for row in rows] if view == "refs" else rows

    def _fault(self) -> None:
        self._faulted = True
        for name, case in CASES.items():
            for row in self._rows(name)[0 if case.damage == WIPE else -2 :] if case.damage else []:
                self._sql("DELETE FROM rows WHERE name = ? AND id = ?", (name, row["id"]))
                self._note("row", name=name, ref=row["ref"], change=-1)
                self._ids[name] -= case.damage == REUSE_IDS

    def _note(self, event: str, **fields: Any) -> None:
        self._log.write(json.dumps({"event": event, **fields}) + "\n")


class Server(ThreadingHTTPServer):
    request_queue_size = 512
    application: Application


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Server

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):
            if self.connection.recv(1, socket.MSG_PEEK) != b"{":
                super().handle()
                return
            body = json.loads(self.rfile.readline())
            status, _ = self._serve("POST", body.pop("path"), body)
            self.wfile.write(b"" if status == RESET else b"stored\n" if status == 201 else b"failed\n")

    def do_GET(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
        status, answer = self._serve(self.command, self.path, body, self.headers.get("Authorization"))
        if isinstance(status, str):
            if status == HANG:
                self.rfile.read()
            self.close_connection = True
            return
        content = json.dumps(answer).encode()
        self.send_response(status)
        if status == 303:
            self.send_header("Location", rename("/login"))
        self.send_header("Content-Type", "application/json; charset=utf-8")
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_POST = do_PUT = do_GET

    def _serve(self, method: str, path: str, body: Any, token: str | None = None) -> Reply:
        with self.server.application.lock:
            return self.server.application.serve(method, rename(path), rename.members(body), token)

    def log_message(self, *_: Any) -> None:
        pass


def main(folder: Path, port: int) -> None:
    application = Application(folder)
    signal.signal(signal.SIGCONT, lambda *_: setattr(application, "signalled", True))
    server = Server(("127.0.0.1", port), Handler)
    server.application = application
    (folder / "pid.new").write_text(str(os.getpid()))
    (folder / "pid.new").replace(folder / "pid")
    server.serve_forever(0.05)


if __name__ == "__main__":
    main(Path(sys.argv[1]), int(sys.argv[2]))
