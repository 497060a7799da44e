"""Throttling, logins that expire and watches that end, against a scripted server on loopback."""

import json
import threading
import time
from collections import deque
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from swarmproof.systems.kubernetes.monitoring import watch
from swarmproof.targets.kubernetes_api import ApiError, Cluster, api
from tests.support.processes import wait_until
from tests.systems.kubernetes.api.kubeconfigs import kubeconfig
from tests.systems.kubernetes.cluster import CONTEXT

pytestmark = pytest.mark.extended
THROTTLED = (429, "Too many requests, please try again later.", "0")


class Handler(BaseHTTPRequestHandler):
    """Each reply is a status, a body and perhaps a Retry-After. When they are used up, it sends empty ones."""

    def do_GET(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests.append((time.monotonic_ns(), self.headers["Authorization"]))
        status, body, *retry_after = self.server.replies.popleft() if self.server.replies else (200, "")
        data = (body if isinstance(body, str) else json.dumps(body)).encode() + b"\n"
        self.send_response(status)
        self.send_header("Content-Length", str(len(data)))
        for seconds in retry_after:
            self.send_header("Retry-After", seconds)
        self.end_headers()
        self.wfile.write(data)

    def do_POST(self) -> None:
        self.do_GET()

    def log_message(self, *_: object) -> None:
        pass


@pytest.fixture
def server():
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.replies, server.requests, server.url = deque(), [], f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def shop(server, tmp_path: Path):
    return Cluster(CONTEXT, kubeconfig(tmp_path, server.url)).namespace("shop")


@pytest.mark.parametrize("kind", ["call", "stream", "channel"])
def test_each_kind_of_request_waits_as_long_as_it_is_asked_to(kind: str, server, shop) -> None:
    server.replies += [(429, "busy", "1"), (403, {"message": "no"})]
    requests = {
        "call": lambda: shop.create("pods", {}, below=("web", "eviction")),
        "stream": lambda: list(shop.logs("web", "app")),
        "channel": lambda: shop.execute("web", "app", ["true"]),
    }
    with pytest.raises(ApiError) as refusal:
        requests[kind]()
    (first_ns, _), (second_ns, _) = server.requests
    assert refusal.value.status == 403
    assert first_ns + 1e9 <= shop.last_sent_ns <= second_ns


@pytest.mark.parametrize(
    ("reply", "is_repeated"),
    [
        (THROTTLED, True),
        ((429, "busy", "soon"), True),
        ((429, "busy", "3600"), False),
        ((429, {"message": "no", "details": {"causes": [{"reason": "DisruptionBudget"}]}}), False),
        ((500, "broken"), False),
    ],
)
def test_only_throttling_is_repeated_and_not_for_ever(reply, is_repeated, server, shop, monkeypatch) -> None:
    monkeypatch.setattr(api, "_RETRY_WITHIN_S", 0.6)
    server.replies += [reply] * 10
    with pytest.raises(ApiError):
        shop.create("pods", {}, below=("web", "eviction"))
    assert len(server.requests) in ((2, 3) if is_repeated else (1,))


def test_a_token_is_kept_until_it_expires_or_is_refused(server, tmp_path: Path) -> None:
    version = "client.authentication.k8s.io/v1"

    def issue(token: str, expires_at: float) -> None:
        status = {"token": token, "expirationTimestamp": f"{datetime.fromtimestamp(expires_at, UTC):%FT%TZ}"}
        (tmp_path / "login").write_text(json.dumps({"apiVersion": version, "kind": "ExecCredential", "status": status}))

    def tokens_sent(*statuses: int) -> list[str]:
        server.requests.clear()
        server.replies += [(status, {}) for status in statuses]
        cluster.read("/version")
        return [header.split()[1] for _, header in server.requests]

    import kubernetes.config  # noqa: F401  the import must not use up the token's time

    issue("first", expires_at := int(time.time()) + 3)
    plugin = {"exec": {"apiVersion": version, "command": "cat", "args": [str(tmp_path / "login")]}}
    cluster = Cluster(CONTEXT, kubeconfig(tmp_path, server.url, plugin))
    issue("second", time.time() + 200)
    assert tokens_sent(200) == ["first"]
    wait_until(lambda: time.time() > expires_at, "the expiry")
    assert tokens_sent(200) == ["second"]
    issue("third", time.time() + 200)
    assert tokens_sent(401, 200) == ["second", "third"]
    issue("fourth", time.time() + 200)
    with pytest.raises(ApiError):
        tokens_sent(401, 200)


def versioned(uid: str, version: int) -> dict:
    return {"metadata": {"uid": uid, "resourceVersion": str(version)}}


def listing(**versions: int) -> tuple[int, dict]:
    return 200, versioned("", 9) | {"items": [versioned(*entry) for entry in versions.items()]}


def followed(server, shop, *replies) -> tuple[list[str], list[watch.Gap]]:
    server.replies += replies
    seen, closed = [], threading.Event()
    events = watch.Watch(shop, "events", lambda body, _: seen.append(body["metadata"]["uid"]), closed)
    events.start()
    try:
        wait_until(lambda: len(server.requests) > len(replies), "the next round")
        return seen, events.gaps()
    finally:
        closed.set()


def test_a_new_list_repeats_only_the_events_that_have_happened_again(server, shop) -> None:
    expired = 200, {"type": "ERROR", "object": {"code": 410}}
    replies = listing(old=1, again=2), expired, listing(old=1, again=3, new=4)
    assert followed(server, shop, *replies) == (["old", "again", "again", "new"], [])


@pytest.mark.parametrize(("change", "gaps"), [("BOOKMARK", 0), ("ADDED", 1)])
def test_a_throttled_watch_has_a_gap_only_if_something_happened(change, gaps, server, shop, monkeypatch) -> None:
    monkeypatch.setattr(watch, "_TOLERATED_GAP_NS", 0.9e9)
    replies = listing(), (429, "busy", "1"), (200, {"type": change, "object": versioned("new", 10)})
    assert len(followed(server, shop, *replies)[1]) == gaps


@pytest.mark.parametrize(("tolerated_s", "gaps"), [(60, 0), (0.1, 1)])
def test_a_watch_that_is_resuming_has_a_gap_only_if_it_is_late(tolerated_s, gaps, server, shop, monkeypatch) -> None:
    monkeypatch.setattr(watch, "_TOLERATED_GAP_NS", tolerated_s * 1e9)
    server.replies += listing(), (410, "expired"), (429, "busy", "1"), listing()
    closed = threading.Event()
    events = watch.Watch(shop, "events", lambda *_: None, closed)
    events.start()
    try:
        wait_until(lambda: len(server.requests) >= 3, "the request for a new list")
        assert len(events.gaps()) == gaps
    finally:
        closed.set()
