"""A REST API with one collection for each behaviour in its name, such as /reuse-put. It logs the damage that it does.

Objects are private to the login that created them, and look absent to others. GET /_truth returns the log and the rows.
"""

import base64
import json
import sys
import threading
import time
from collections import Counter, defaultdict
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl

from tests.workloads.resources.cases import rename

#: Between reading a row and writing it back, in the collections with a race.
WINDOW_S = 0.004
OBJECTS_OF_PROOF = 3
LOCK = threading.RLock()
ROWS = defaultdict(dict)
GONE = defaultdict(dict)
OLD = {}
COUNTS = Counter()
DAMAGE = defaultdict(Counter)
ENDED_LOGINS = set()
#: For each edit and deletion in a collection with "turns", its name.
TURNS = []
#: By collection: the requests that were answered with 503, the paths whose DELETE failed, and those of lost objects.
ERRORS = Counter()
UNDELETED = defaultdict(list)
VANISHED = defaultdict(list)
UPDATING = set()
#: The objects that ignore edits: the first edited one of the proof, and that of the script.
DEAF = {}
#: Two updates with the same X-Pair header wait for each other.
PAIRS = {}


class Request:
    def __init__(self, handler, body):
        self.method, self.headers, self.body = handler.command, handler.headers, body
        name, *self.rest = handler.path.partition("?")[0].strip("/").split("/")
        self.name, self.traits = name, set(name.split("-"))
        self.place = f"{name}/{self.rest.pop(0)}" if "nested" in self.traits else name
        if "nested" in self.traits and self.rest:
            del self.rest[0]
        self.rows = ROWS[self.place]
        login = self.headers.get("Authorization") or self.headers.get("Cookie") or ""
        login = base64.b64decode(login[6:]).decode() if login.startswith("Basic ") else login
        self.login = "" if (name, login) in ENDED_LOGINS else login

    def has(self, trait):
        return trait in self.traits

    def count(self, what):
        COUNTS[self.name, what] += 1
        return COUNTS[self.name, what]

    def answer(self):
        if self.has("busy") and self.method != "GET" and self.count("writes") > 1:
            return 429, {}
        if self.has("hiccups") and self.count(self.method) in (1, 3):
            return self.unavailable()
        if self.name in ("orgs", "folders"):  # the script names what their cascades remove
            if self.headers.get("X-Refuse"):
                return 409, {}
            return (201, {"id": self.count("folders")}) if self.method == "POST" else (204, None)
        if not self.rest:
            return self.collection()
        key, *action = self.rest
        if key == "search":
            return 200, list(self.rows.values())
        if key == "drop":
            return 200, [self.rows.pop(one) for one in self.body["ids"]]
        if self.has("turns") and self.method != "GET":
            TURNS.append(self.name)
        if action[:1] == ["_damage"] or key == "_logout":
            return self.damage(key, action[-1])
        if self.method == "PUT" and self.has("chosen") and key not in self.rows:
            return self.create(key)
        row = self.rows.get(key)
        if row is None and self.method == "DELETE" and self.has("idempotent"):
            return 204, None
        if row is None or row["owner"] != self.login:
            return (403 if self.has("forbidden") else 404), {}
        if self.method == "GET":
            is_stale = self.has("cached") and self.headers.get("X-Cached")
            if is_stale:
                DAMAGE[self.name]["stale_reads"] += 1
            return 200, OLD.get((self.place, key), row) if is_stale else row
        if action == ["star"] or self.headers.get("X-Keep") == "True":
            return 204, None
        if self.method == "DELETE" or action == ["archive"]:
            return self.delete(key)
        return self.contend(key) if self.has("contended") else self.update(key, row)

    def unavailable(self):
        ERRORS[self.name] += 1
        return 503, {}

    def contend(self, key):
        """Every fourth update that meets another fails, or every one. A "sloppy" one restores the row that it read."""
        if (self.place, key) in UPDATING and (self.has("locked") or self.count("meetings") % 4 == 1):
            row = self.rows[key]
            while self.has("sloppy") and (self.place, key) in UPDATING:
                LOCK.release()
                time.sleep(WINDOW_S)
                LOCK.acquire()
                self.rows[key] = row
            return self.unavailable()
        UPDATING.add((self.place, key))
        errors = ERRORS[self.name]
        # On a busy machine, the other request of a pair arrives later than one window.
        for _ in range(10 if self.has("locked") and not self.has("sloppy") else 1):
            if ERRORS[self.name] == errors:
                LOCK.release()
                time.sleep(WINDOW_S)
                LOCK.acquire()
        UPDATING.discard((self.place, key))
        return self.update(key, self.rows[key]) if key in self.rows else (404, {})

    def collection(self):
        if self.method == "GET":
            return 200, list(self.rows.values())
        if self.method == "DELETE":
            self.rows.clear()
            return 204, None
        if self.has("login") and not self.login:
            return 401, {}
        if self.has("upsert") and self.body.get("again"):
            return 200, next(row for row in self.rows.values() if row["owner"] == self.login)
        if self.has("unique") and any(row["title"] == self.body["title"] for row in self.rows.values()):
            return 409, {}
        if "id" in self.body:
            return self.create(str(self.body["id"]))
        number = self.count(self.place)
        return self.create(str(max(map(int, self.rows), default=0) + 1 if self.has("reuse") else number))

    def create(self, key):
        row = {"title": "", "body": "", "state": "open", **self.stored(), "id": key, "owner": self.login, "version": 1}
        self.rows[key] = row
        if self.has("leaky") and row["title"] == "own" and self.count("own") > OBJECTS_OF_PROOF:
            VANISHED[self.name].append(f"/{self.name}/{self.rows.pop(key)['id']}")
        if self.has("twin"):  # the path takes the number, which equals the id under the first parent only
            row |= {"number": key, "id": key if self.place.endswith("/first") else f"100{key}"}
        return (202 if self.has("async") else 201), {"done": True} if self.has("noid") else row

    def stored(self):
        body = {name: value.strip() if isinstance(value, str) else value for name, value in self.body.items()}
        return {name: value for name, value in body.items() if name != "state"}

    def delete(self, key):
        if self.has("undeletable"):
            UNDELETED[self.name].append(f"/{self.name}/{key}")
            return 409, {}
        if self.has("soft"):
            self.rows[key] = self.rows[key] | {"deleted": True}
        elif not self.has("sticky"):
            GONE[self.place][key] = self.rows.pop(key)
        return 204, None

    def update(self, key, row):
        if self.method == "PATCH" and self.has("put"):
            return 405, {}
        if self.has("etag") and self.headers.get("If-Match") not in (None, f'"{row["version"]}"'):
            return 412, {}
        if self.has("deaf") and DEAF.setdefault((self.name, row["title"] == "own"), key) == key:
            if row["title"] != "own":
                DAMAGE[self.name]["lost_edits"] += 1
            return 200, row
        if self.has("racy"):
            LOCK.release()
            if pair := self.headers.get("X-Pair"):
                PAIRS.setdefault(pair, threading.Barrier(2)).wait(30)
            time.sleep(WINDOW_S)
            LOCK.acquire()
            if self.rows.get(key) is not row:
                DAMAGE[self.name]["raced"] += 1
        resets = (self.method == "PUT" and not (self.has("merges") and "all" not in self.body)) or self.has("resets")
        blank = {"title": "", "body": ""} if resets else {}
        if self.has("mixes") and self.method == "PUT":
            blank["body"] = OLD.setdefault((self.name, "body" in self.body), row)["body"]
        elif self.has("derives"):
            blank["body"] = self.body.get("title")
        OLD[self.place, key] = row
        row = self.rows[key] = row | blank | self.stored() | {"version": row["version"] + 1}
        if self.has("moves") and "title" in self.body:
            self.rows[row["title"]] = row = self.rows.pop(key) | {"id": row["title"]}
        if self.body.get("fail"):
            return 500, {}
        return (204, None) if self.has("silent") else (200, row)

    def damage(self, key, kind):
        if key == "_logout":
            if len(GONE[self.place]) < OBJECTS_OF_PROOF:
                return 409, {}
            ENDED_LOGINS.add((self.name, self.login))
            return 204, None
        if kind == "hidden":  # a loss that cannot be proved
            VANISHED[self.name].append(f"/{self.name}/{key}")
        else:
            DAMAGE[self.name][kind] += 1
        if kind in ("lost", "hidden"):
            del self.rows[key]
        elif kind == "lost_edits" or self.has("rewound"):
            self.rows[key] = OLD[self.place, key]
        elif kind == "came_back":
            self.rows[key] = GONE[self.place].get(key) or self.rows[key] | {"deleted": None}
        elif kind == "duplicated":
            self.rows[f"copy{key}"] = self.rows[key] | {"id": f"copy{key}"}
        else:
            self.rows[key] = self.rows[key] | {"body": "garbage"}
        return 204, None


class Handler(BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm, wbufsize = "HTTP/1.1", True, -1

    def handle_any(self):
        text = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        body = json.loads(text) if text.startswith(("{", "[")) else dict(parse_qsl(text))
        body = {one["path"][1:]: one["value"] for one in body} if isinstance(body, list) else body
        self.path, body, headers = rename(self.path), rename.members(body), {}
        with LOCK:
            if self.path == "/_truth":
                status, document = 200, {"damage": DAMAGE, "rows": {name: len(rows) for name, rows in ROWS.items()}}
                document |= {"turns": TURNS, "errors": ERRORS, "undeleted": UNDELETED, "vanished": VANISHED}
            elif self.path == "/_login":
                status, document, headers = 204, None, {"Set-Cookie": f"sid={body['secret']}; Path=/"}
            else:
                if self.path.startswith("/_damage/"):
                    _, _, name, key, kind = self.path.split("/")
                    self.path = f"/{name}/{key}/_damage/{kind}"
                request = Request(self, body)
                status, document = request.answer()
                if removed := self.headers.get("X-Removes"):
                    self.path = removed
                    Request(self, body).delete(removed.rpartition("/")[2])
                if request.has("etag") and isinstance(document, dict) and "version" in document:
                    headers["ETag"] = f'"{document["version"]}"'
            if isinstance(document, dict):
                document = {name: value for name, value in document.items() if name != "owner"}
            data = b"" if document is None else json.dumps(rename.members(document)).encode()
        if self.headers.get("X-Hang"):
            self.rfile.read(1)  # until the client is gone
        self.send_response(status)
        for name, value in {**headers, "Content-Length": len(data), "Content-Type": "application/json"}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(data)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = handle_any

    def log_message(self, *_):
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 128

    def handle_error(self, *arguments):
        if not isinstance(sys.exception(), ConnectionError):
            super().handle_error(*arguments)


if __name__ == "__main__":
    server = Server(("127.0.0.1", int(sys.argv[1]) if sys.argv[1:] else 0), Handler)
    print(server.server_port, flush=True)
    server.serve_forever()
