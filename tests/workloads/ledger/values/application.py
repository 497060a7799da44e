"""An application with one table of entries for each behaviour. Its tables and its log of what it did are the truth.

Arguments: FOLDER. `/BEHAVIOUR/TABLE[/ID]` takes POST, GET, PATCH and DELETE, and `/events/TABLE` streams new refs.
"""

import json
import sqlite3
import sys
import threading
import time
from collections import Counter, defaultdict
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from queue import Queue

from tests.workloads.ledger.values.cases import rename

NOTIFY_S = 0.5


class Application:
    def __init__(self, folder):
        self.lock = threading.Lock()
        self.subscribers = defaultdict(list)
        self._sql = sqlite3.connect(folder / "rows.db", isolation_level=None, check_same_thread=False).execute
        self._sql("PRAGMA synchronous = OFF")
        self._sql("CREATE TABLE rows (name, id, ref, state, file)")
        self._sql("CREATE TABLE damage (name, kind)")
        self._calls, self._cache = Counter(), {}

    def handle(self, method, behaviour, table, id=None, *, body, client):
        if id == "beacon":
            return 200, {}
        # The reader's requests come at any time, so they are counted apart from the users' reads of single entries.
        route = method, behaviour, table, id is None
        if behaviour == "drops":  # each user loses a middle write, since a list that lacks one end may be a page
            route += (client,)
        self._calls[route] += 1
        is_third = self._calls[route] % 3 == 0
        rows = {one[0]: dict(zip(("id", "ref", "state", "file"), one, strict=True)) for one in self._rows(table)}
        if method == "POST":
            return self._create(behaviour if is_third else "", table, max(rows, default=0) + 1, body)
        if id is None:
            if behaviour == "stale-instance" and is_third:
                return 200, [self._cache.get((table, one["id"]), one) for one in rows.values()]
            return 200, list(rows.values())
        if (row := rows.get(int(id) if id.isdigit() else 0)) is None:
            return 404, {}
        if method == "GET":
            if behaviour == "caches" and is_third and (old := self._cache.get((table, row["id"]))):
                return self._damage(table, "stale_reads", old)
            return 200, row
        return self._edit(method, behaviour if is_third else "", table, row, body)

    def _rows(self, table):
        return self._sql("SELECT id, ref, state, file FROM rows WHERE name = ?", (table,))

    def _create(self, bug, table, id, body):
        if bug == "empties":
            body["file"] = self._damage(table, "wrong_contents", "")[1]
        if bug == "drops":
            return 201, self._damage(table, "lost", {"id": 0})[1]
        self._sql("INSERT INTO rows VALUES (?, ?, ?, ?, ?)", (table, id, body["ref"], body["state"], body["file"]))
        if bug == "mute":
            self._damage(f"{table}-events", "lost")
        for queue in self.subscribers[table] * {"mute": 0, "echoes": 2}.get(bug, 1):
            queue.put((time.monotonic() + NOTIFY_S, body["ref"]))
        if bug == "echoes":
            self._damage(f"{table}-events", "duplicated")
        return 201, {"id": id}

    def _edit(self, method, bug, table, row, body):
        if (method, bug) == ("PATCH", "forgets"):
            return self._damage(table, "lost_edits")
        if (method, bug) == ("DELETE", "keeps"):
            return self._damage(table, "came_back")
        if bug == "guards":
            return 412, {}
        if method == "PATCH":
            self._cache[table, row["id"]] = row
            self._sql("UPDATE rows SET state = ? WHERE name = ? AND id = ?", (body["state"], table, row["id"]))
        else:
            self._cache.pop((table, row["id"]), None)
            self._sql("DELETE FROM rows WHERE name = ? AND id = ?", (table, row["id"]))
        return 504 if bug == "times-out" else 200, {}

    def _damage(self, table, kind, answer=None):
        self._sql("INSERT INTO damage VALUES (?, ?)", (table, kind))
        return 200, {} if answer is None else answer


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle_request(self):
        parts = rename(self.path).split("/")[1:]
        if parts[0] == "events":
            self._stream(parts[1])
            return
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"] or 0)) or "{}")
        with application.lock:
            status, answer = application.handle(self.command, *parts, body=rename.members(body), client=self)
        content = json.dumps(rename.members(answer)).encode()
        head = f"HTTP/1.1 {status} X\r\nContent-Type: application/json\r\nContent-Length: {len(content)}\r\n\r\n"
        self.wfile.write(head.encode() + content)

    do_GET = do_POST = do_PATCH = do_DELETE = handle_request

    def _stream(self, table):
        application.subscribers[table].append(queue := Queue())
        self.wfile.write(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
        for due, ref in iter(queue.get, None):
            time.sleep(max(0, due - time.monotonic()))
            self.wfile.write(f"{len(ref) + 1:x}\r\n{ref}\n\r\n".encode())

    def log_message(self, *_):
        pass


if __name__ == "__main__":
    application = Application(Path(sys.argv[1]))
    ThreadingHTTPServer.request_queue_size = 128
    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    print(server.server_port, flush=True)
    server.serve_forever()
