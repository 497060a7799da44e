"""Notes in several styles of API, at /STYLE-DEFECT. Each style refuses a request that is not in its form.

The defects: `lossy` loses, rewinds and copies one object each when all users are done, and `racy` writes back whole
rows. `drops` ignores every edit of `body`, and `flaky` those of the load. `forgets` drops every third create,
and the list of `unsteady` fails during the load. `reuses` overwrites an object, and answers 200.
The list of `shy` fails during the load, except for requests with X-Script.
POST /_truth returns what happened.
"""

import itertools
import json
import threading
import time
import uuid
from collections import Counter, defaultdict
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

PAGE = 2
JSON_API = "application/vnd.api+json"
FORM = "application/x-www-form-urlencoded"
CREATE_TYPES = {"jsonapi": JSON_API, "location": "application/ld+json", "form": FORM}
UPDATE_TYPES = CREATE_TYPES | {"location": "application/merge-patch+json", "patch": "application/json-patch+json"}
UPDATE_METHODS = {"named": "PUT", "put": "PUT", "form": "POST"}

LOCK = threading.Lock()
TABLES = defaultdict(dict)
DAMAGE = defaultdict(Counter)
REFUSED = Counter()
FORGETS = itertools.cycle((False, False, True))
NUMBERS, KEYS, DONE = itertools.count(1), set(), []


class Refusal(Exception):
    pass


def require(condition, status=400):
    if not condition:
        raise Refusal(status)


class Note:
    def __init__(self, values, is_of_load, key=None):
        self.key, self.uuid, self.is_of_load = key or str(next(NUMBERS)), str(uuid.uuid4()), is_of_load
        self.values, self.first, self.asked, self.edits = dict(values), dict(values), dict(values), []

    def new_titles(self):
        return sum(edit.get("title") not in (None, self.first["title"]) for edit in self.edits)

    def row(self, style):
        values = {"title": None, "body": None, "done": False} | self.values
        sparse = {"id": self.key} | {name: value for name, value in values.items() if value}
        return {
            "jsonapi": {"type": "notes", "id": self.key, "attributes": values},
            "named": {"id": self.uuid, "name": self.key, "metadata": self.values},
            "renamed": {"id": self.key, "heading": values["title"], "text": values["body"], "done": values["done"]},
            "sparse": sparse,
            "grouped": {
                "id": self.key,
                "title": values["title"],
                "more": values,
                "old": {"more": values | {"body": ""}},
            },
            "history": sparse | {"latest": self.asked, "revisions": self.edits[-1:]},
        }.get(style, {"id": self.key, **values})

    def document(self, style):
        row = self.row(style)
        return {
            "wrapped": {"title": "OK", "data": row},
            "echo": {"request": self.asked, "data": row},
            "jsonapi": {"data": row},
            "history": {"data": row},
            "single": [row],
        }.get(style, row)


def damage(name, table):
    notes = [note for note in table.values() if note.is_of_load and (note.edits or "shy" not in name)]
    for note in notes if name.endswith("flaky") else ():
        DAMAGE[name]["lost_edits"] += note.asked != note.values
    if name.endswith("lossy"):
        lost, copied, *_, rewound = sorted(notes, key=Note.new_titles)
        del table[lost.key]
        copy = Note(copied.first, False)
        table[copy.key] = copy
        rewound.values["title"] = rewound.first["title"]
        DAMAGE[name].update(lost=1, duplicated=1, lost_edits=rewound.new_titles())


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def serve(self):
        url = urlsplit(self.path)
        self.name, _, key = url.path.removeprefix("/api")[1:].partition("/")
        self.style, _, self.defect = self.name.partition("-")
        self.query, self.table, self.added = dict(parse_qsl(url.query)), TABLES[self.name], {}
        self.text = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        try:
            with LOCK:
                status, document = self.control() if self.name.startswith("_") else self.answer(key)
        except Refusal as refusal:
            status, document = refusal.args[0], {"error": "refused", "got": self.headers.get("Authorization")}
            REFUSED[self.name] += status not in (403, 404)
        content = b"" if document is None else json.dumps(document).encode()
        self.send_response(status)
        for name, value in {"Content-Length": len(content), **self.added}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = serve

    def log_message(self, *_):
        pass

    def control(self):
        if self.name == "_done":
            DONE.append(1)
            for name, table in TABLES.items() if len(DONE) == int(self.query["users"]) else ():
                damage(name, table)
        rows = {name: len(table) for name, table in TABLES.items()}
        return 200, {
            "damage": {name: +counts for name, counts in DAMAGE.items()},
            "rows": rows,
            "done": len(DONE),
            "refused": +REFUSED,
        }

    def answer(self, key):
        style, method = self.style, self.command
        require(style != "jsonapi" or self.headers["Accept"] == JSON_API, 406)
        require(style != "location" or self.path.count("version=2") == 1)
        if not key and method == "GET":
            return 200, self.page()
        if not key or (style == "put" and method == "PUT" and key not in self.table):
            return self.create(key)
        if (style, method) in (("named", "PUT"), ("alias", "DELETE")):
            key = next((note.key for note in self.table.values() if note.uuid == key.removeprefix("by-uuid/")), "")
        if style == "single" and method == "GET" and key not in self.table:
            return 200, []
        require(note := self.table.get(key), 403 if style == "wrapped" else 404)
        if method == "GET":
            require(not note.values.get("hidden"), 404)
            return 200, self.shown(note)
        if method == "DELETE":
            require(not note.values.get("protected"), 409)
            del self.table[key]
            return 204, None
        require(method == UPDATE_METHODS.get(style, "PATCH"), 405)
        self.update(note, self.members(UPDATE_TYPES, key))
        return (204, None) if style in ("location", "named", "form") else (200, self.shown(note))

    def shown(self, note):
        return note.row("") | {"uuid": note.uuid} if self.style == "alias" else note.document(self.style)

    def members(self, types, key):
        require(self.headers["Content-Type"] == types.get(self.style, "application/json"), 415)
        if self.style == "form":
            return {name: json.loads(text) if name == "done" else text for name, text in parse_qsl(self.text)}
        body = json.loads(self.text)
        if self.style == "jsonapi":
            require((body["data"].get("type"), body["data"].get("id", "")) == ("notes", key), 409)
            return body["data"]["attributes"]
        if self.style == "patch" and key:
            require(isinstance(body, list))
            return {step["path"][1:]: step["value"] for step in body}
        require(self.style != "put" or body.pop("id", "") == key)
        return body["new_metadata" if key else "metadata"] if self.style == "named" else body

    def create(self, key):
        values = self.members(CREATE_TYPES, key)
        note = Note(values, "X-Load" in self.headers, json.loads(self.text)["name"] if self.style == "named" else key)
        if self.style == "location":
            require(self.headers["Idempotency-Key"] not in {None, *KEYS})
            KEYS.add(self.headers["Idempotency-Key"])
            self.added["Location"] = f"/outer/{self.name}/{note.key}?version=2"
        if self.defect == "reuses":
            earlier = [other.key for other in self.table.values() if other.is_of_load]
            if note.is_of_load and earlier and "X-Last" in self.headers:
                note.key, note.is_of_load = earlier[0], False
                DAMAGE[self.name]["lost"] += 1
            self.table[note.key] = note
            return 200, self.shown(note)
        forgets = self.defect == "forgets" or (self.defect == "shy-forgets" and not DONE)
        if not (forgets and note.is_of_load and next(FORGETS)):
            self.table[note.key] = note
        return 201, None if self.style in ("location", "listed", "put") else self.shown(note)

    def update(self, note, changes):
        others = [other for other in self.table.values() if other is not note]
        require(not note.values.get("locked") or "locked" in changes, 423)
        require(not (note.values.get("stage") == "sent" and changes.get("stage") == "draft"), 409)
        require(all(other.values.get("seat", "") != changes.get("seat") for other in others), 409)
        require((note.values | changes).get("size", 0) <= (note.values | changes).get("limit", 9), 422)
        for other in others if changes.get("default") else ():
            other.values["default"] = False
        if "price" in changes:
            changes["price"] = f"{float(changes['price']):.2f}"
        note.asked |= changes
        note.edits.append(dict(changes))
        if self.defect == "drops" or (self.defect == "flaky" and "X-Load" in self.headers):
            changes.pop("body", None)
        changes.pop("ignored", None)
        if self.defect == "once" and len(note.edits) == 1 and not note.is_of_load:
            changes.clear()
        if self.defect == "resets":
            changes.setdefault("done", False)
        values = ({} if self.command == "PUT" else note.values) | changes
        if self.defect == "racy":
            LOCK.release()
            time.sleep(0.005)
            LOCK.acquire()
        note.values = values

    def page(self):
        style, query = self.style, self.query
        require(not (self.defect == "unsteady" and not DONE and "X-Load" in self.headers), 503)
        require(not ("shy" in self.defect and not DONE and "X-Load" in self.headers) or "X-Script" in self.headers, 503)
        rows = [note.row(style) for note in self.table.values()]
        start = int(query.get("from", (int(query.get("page", 1)) - 1) * PAGE))
        part, following = rows[start : start + PAGE], start + PAGE if rows[start + PAGE :] else None
        link = following and f"/{self.name}?version=2&from={following}"
        if style == "location" and link:
            self.added["Link"] = f'</{self.name}>; rel="first", <{link}>; rel="next"'
        return {
            "wrapped": {"data": part, "warnings": []},
            "jsonapi": {"data": part, "included": [{"id": "1"}], "links": {"next": link}},
            "listed": {"items": part, "meta": {"cursor": following}},
            "location": part,
            "named": part,
            "paged": part,
        }.get(style, rows)


if __name__ == "__main__":
    ThreadingHTTPServer.request_queue_size = 64
    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    print(server.server_port, flush=True)
    server.serve_forever()
