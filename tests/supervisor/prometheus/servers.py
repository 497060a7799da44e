"""An application with an exporter, a real Prometheus that scrapes it, and a gateway with TLS and a token."""

import ssl
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import NamedTuple

from tests.supervisor.prometheus.programs import prometheus
from tests.support.certificates import Certificates
from tests.support.processes import wait_until

TOKEN = "Zq81-prom-4kT0ken-77xw"
SCRIPT = """\
from locust import HttpUser, task
class Reader(HttpUser):
    @task
    def read(self):
        self.client.get("/list", name="list")
"""


class Reply(NamedTuple):
    body: bytes
    status: int = 200
    headers: Mapping[str, str] = {}


@contextmanager
def serving(answer: Callable[[BaseHTTPRequestHandler], Reply], tls: Certificates | None = None) -> Iterator[str]:
    """Yield the URL of a server on loopback."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            reply = answer(self)
            self.send_response(reply.status)
            for header in {
                "Content-Type": "text/plain",
                "Content-Length": str(len(reply.body)),
                **reply.headers,
            }.items():
                self.send_header(*header)
            with suppress(ConnectionError):  # the client may have given up
                self.end_headers()
                self.wfile.write(reply.body)

        def log_message(self, *_: object) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        if tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(tls.server_cert, tls.server_key)
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield f"http{'s' * bool(tls)}://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


class Instance:
    """It exports `pool_waiting`, which is `under_load` once it has had a request, and otherwise 0."""

    def __init__(self, under_load: float = 0) -> None:
        self.under_load, self.requests, self.scrapes = under_load, 0, 0
        self.is_dead = False
        #: With a time of its own, a sample gets no staleness marker, and Prometheus repeats it.
        self.frozen_ms: int | None = None
        self.url = ""

    def answer(self, request: BaseHTTPRequestHandler) -> Reply:
        if request.path != "/metrics":
            self.requests += 1
            return Reply(b"ok")
        self.scrapes += 1
        waiting = self.under_load if self.requests else 0
        text = f"pool_waiting {waiting} {self.frozen_ms or ''}".strip() + f"\nrequests_total {self.requests}\n"
        return Reply(b"", 503) if self.is_dead else Reply(text.encode())

    def freeze(self) -> None:
        self.frozen_ms = int(time.time() * 1000)


@contextmanager
def monitored(folder: Path, **instances: Instance) -> Iterator[str]:
    """Yield the URL of a Prometheus that has scraped each instance a few times, as the job of its name."""
    with ExitStack() as stack:
        for instance in instances.values():
            instance.url = stack.enter_context(serving(instance.answer))
        targets = {name: ("127.0.0.1", int(one.url.rpartition(":")[2])) for name, one in instances.items()}
        host, port = stack.enter_context(prometheus(folder, targets))
        wait_until(lambda: all(one.scrapes > 7 for one in instances.values()), "the first scrapes", 60)
        yield f"http://{host}:{port}"


def gateway(upstream: str) -> Callable[[BaseHTTPRequestHandler], Reply]:
    def answer(request: BaseHTTPRequestHandler) -> Reply:
        if request.headers["Authorization"] != f"Bearer {TOKEN}":
            return Reply(b"who are you?", 401)
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(upstream + request.path) as reply:
                return Reply(reply.read())
        except urllib.error.HTTPError as error:
            with error:
                return Reply(error.read(), error.code)

    return answer
