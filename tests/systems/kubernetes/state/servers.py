"""A private registry and a busy API server, on the loopback interface of the private cluster's node."""

import base64
import hashlib
import json
import secrets
import socket
import ssl
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from tests.systems.kubernetes import images
from tests.systems.kubernetes.cluster import NODE, network, objects

_OCI = "application/vnd.oci.image"


class _Handler(BaseHTTPRequestHandler):
    def handle_one_request(self) -> None:
        with suppress(OSError):
            self.raw_requestline = self.rfile.readline(65536) if self.rfile.peek(1)[:1].isalpha() else b""
            if not self.raw_requestline:  # containerd tries TLS first
                self.wfile.write(b"HTTP/1.0 400 Bad Request\r\n\r\n")
            elif self.parse_request():
                self.server.respond(self)

    def answer(self, status: int, body: bytes = b"", headers: dict | None = None) -> None:
        self.send_response_only(status)
        for name, value in {"Content-Length": len(body), **(headers or {})}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(b"" if self.command == "HEAD" else body)


@contextmanager
def _serving(respond) -> Iterator[str]:
    with network("node"):
        server = ThreadingHTTPServer(("127.0.0.1", 0), _Handler)
        server.respond = respond
        threading.Thread(target=server.serve_forever, daemon=True).start()
    with server:
        try:
            yield f"127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


@contextmanager
def registry(login: str) -> Iterator[tuple[str, set[str]]]:
    """Yield its host, and the repositories that were pulled with this `user:password`. Each has a Python image."""
    blobs, pulled = {}, set()

    def store(kind: str, data: bytes) -> dict:
        digest = f"sha256:{hashlib.sha256(data).hexdigest()}"
        blobs[digest] = data
        return {"mediaType": f"{_OCI}.{kind}", "digest": digest, "size": len(data)}

    layer = store("layer.v1.tar", images.python_layer().read_bytes())
    settings = {
        "architecture": objects("nodes")[0]["status"]["nodeInfo"]["architecture"],
        "os": "linux",
        "config": {"Env": ["PATH=/usr/local/bin:/bin", f"BUILD={secrets.token_hex(4)}"]},
        "rootfs": {"type": "layers", "diff_ids": [layer["digest"]]},
    }
    parts = {"schemaVersion": 2, "config": store("config.v1+json", json.dumps(settings).encode()), "layers": [layer]}
    manifest = store("manifest.v1+json", json.dumps(parts).encode())

    def respond(request: _Handler) -> None:
        if request.headers["Authorization"] != f"Basic {base64.b64encode(login.encode()).decode()}":
            request.answer(401, headers={"WWW-Authenticate": 'Basic realm="test"'})
            return
        repository, kind, reference = request.path.split("/")[-3:]
        pulled.add(repository)
        digest = manifest["digest"] if kind == "manifests" else reference
        request.answer(200, blobs[digest], {"Content-Type": manifest["mediaType"], "Docker-Content-Digest": digest})

    with _serving(respond) as host:
        yield host, pulled


@contextmanager
def busy_api(kubeconfig: Path) -> Iterator[dict[str, list[int]]]:
    """Point the kubeconfig at a proxy that throttles each change of pods or workloads twice, and expires event watches.

    Yield, by method, when such changes arrived.
    """
    arrivals: dict[str, list[int]] = {}
    tls = ssl.create_default_context(cafile="/run/k/cert")

    def respond(request: _Handler) -> None:
        body = request.rfile.read(int(request.headers.get("Content-Length", 0)))
        if "/events?watch" in request.path:
            time.sleep(1)
            request.answer(410)
            return
        is_fault = any(part in request.path for part in ("/pods/", "/deployments/")) and "dryRun" not in request.path
        if is_fault and request.command != "GET":
            arrivals.setdefault(request.command, []).append(time.monotonic_ns())
            if len(arrivals[request.command]) <= 2:
                request.answer(429, b"Too many requests, please try again later.", {"Retry-After": 1})
                return
        headers = "".join(f"{name}: {value}\r\n" for name, value in request.headers.items())
        with tls.wrap_socket(socket.create_connection((NODE, 6443)), server_hostname=NODE) as upstream:
            upstream.sendall(request.raw_requestline + f"{headers}Connection: close\r\n\r\n".encode() + body)
            while data := upstream.recv(65536):
                request.wfile.write(data)

    with _serving(respond) as host:
        config = json.loads(kubeconfig.read_text())
        config["clusters"][0]["cluster"] = {"server": f"http://{host}"}
        kubeconfig.write_text(json.dumps(config))
        yield arrivals
