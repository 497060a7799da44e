"""A small, correct REST application with its description: `python application.py PORT DATA`.

Folders have notes, whose paths use a number within the folder, which at first equals the id. Pins refer to a folder.
"""

import json
import re
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

PREFIX = "/api/v1"
TEXT = {"type": "string"}


def body(required=(), **properties):
    schema = {"type": "object", "required": list(required), "properties": properties}
    return {"requestBody": {"content": {"application/json": {"schema": schema}}}}


def resource(create, item, required=("title",), update="patch", **properties):
    properties = {"title": TEXT, "body": TEXT, **properties}
    return {create: {"post": body(required, **properties)}, item: {"get": {}, update: body(**properties), "delete": {}}}


def description(paths=None):
    paths = paths or {
        **resource("/folders/", "/folders/{id}/"),
        **resource("/folders/{folder}/notes", "/folders/{folder_id}/notes/{index}", update="put"),
        **resource("/pins.json", "/pins/{id}.json", ("folder_id",), folder_id={"type": "integer"}, color=TEXT),
        **resource("/webhooks", "/webhooks/{id}"),
        **resource("/reports", "/reports/{id}"),
    }
    return {"openapi": "3.0.3", "servers": [{"url": f"http://127.0.0.1:1{PREFIX}"}], "paths": paths}


class Application(ThreadingHTTPServer):
    """`intercept(method, path, body)` may answer instead, with a status, a document and optionally headers."""

    request_queue_size = 128

    def __init__(self, port=0, file=None):
        super().__init__(("127.0.0.1", port), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.description, self.login, self.intercept = description(), None, lambda *_: None
        self.requests, self.lock, self.file = [], threading.Lock(), file
        self.objects, self.counts = json.loads(file.read_text()) if file and file.exists() else ({}, {})

    @property
    def writes(self):
        return [request for request in self.requests if request[0] != "GET"]

    def answer(self, method, path, sent, headers):
        self.requests.append((method, path, sent, dict(headers)))
        if answer := self.intercept(method, path, sent):
            return answer
        if path == "/openapi.json":
            return 200, self.description
        if self.login and headers.get("Authorization") != self.login:
            return 401, {"message": f"unknown login {headers.get('Authorization')}"}
        if not path.startswith(PREFIX):
            return 404, {}
        path = path.removeprefix(PREFIX)
        if re.fullmatch(r"/folders/|/folders/\d+/notes|/pins\.json|/webhooks|/reports", path):
            return self.create(path, sent) if method == "POST" else (405, {})
        if path not in self.objects:
            return 404, {"message": "not found"}
        if method == "DELETE":
            return 200, self.objects.pop(path)
        if method != "GET":
            self.objects[path] |= ({"title": "", "body": ""} if method == "PUT" else {}) | sent
        return 200, self.objects[path]

    def create(self, path, sent):
        if path == "/reports":
            return 422, {"message": "the quarter is closed"}
        if path == "/pins.json" and f"/folders/{sent.get('folder_id')}/" not in self.objects:
            return 400, {"folder_id": ["No such folder."]}
        if path == "/pins.json" and "color" not in sent:
            return 400, {"color": ["This field is required."]}
        kind = re.sub(r"\d", "", path) + " ids"
        for key in (kind, path):
            self.counts[key] = self.counts.get(key, 0) + 1
        made = {"title": "", "body": "", **sent, "id": self.counts[kind], "number": self.counts[path]}
        item = {"/folders/": "/folders/{}/", "/pins.json": "/pins/{}.json"}.get(path, path + "/{}")
        self.objects[item.format(made["number"])] = made
        return 201, made

    def save(self):
        if self.file:
            self.file.with_suffix(".new").write_text(json.dumps([self.objects, self.counts]))
            self.file.with_suffix(".new").replace(self.file)


class Handler(BaseHTTPRequestHandler):
    def respond(self):
        data = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with self.server.lock:
            status, document, *more = self.server.answer(
                self.command, self.path, json.loads(data or "{}"), self.headers
            )
            content = document if isinstance(document, bytes) else json.dumps(document).encode()
            if self.command != "GET":
                self.server.save()
        self.send_response(status)
        for name, value in {"Content-Length": len(content), **(more[0] if more else {})}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = respond

    def log_message(self, *_):
        pass


if __name__ == "__main__":
    server = Application(int(sys.argv[1]), Path(sys.argv[2], "objects.json") if sys.argv[2:] else None)
    print("listening", flush=True)
    server.serve_forever()
