"""What a run says about an external service: whether it answered, what a fault hit, and nothing of a secret URL."""

import json
import os
import socketserver
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from swarmproof.core.redaction import redact
from swarmproof.supervisor.plan.schema import parse_plan
from swarmproof.targets.network.proxy.answers import Answers
from swarmproof.targets.network.proxy.http_session import HttpSession
from tests.support.certificates import make_certificates
from tests.support.programs import SWARMPROOF
from tests.targets.network.proxy.http_sessions import GET, OK, rule, session

TOKEN = "x9Kq2LmN8pRs4TuV6wYz1AbC"
PATH = f"/services/plainword/{TOKEN}?team=blue&dry=1"
REFUSAL = b"HTTP/1.1 400 Bad Request\r\n\r\n" + b"<title>400 No required SSL certificate was sent</title>" * 2
#: It ignores what the service does, as an application with a fallback would.
LOCUSTFILE = """
import locust

class Visitor(locust.HttpUser):
    wait_time = locust.constant(0.1)

    @locust.task
    def visit(self):
        with self.client.request("GET", self.host, name="call", catch_response=True) as response:
            response.success()
"""


@pytest.mark.parametrize(
    ("reply", "answered"),
    [(OK, 1), (b"HTTP/1.1 400 No\r\n\r\nbad id", 1), (REFUSAL, 0), (b"\x15\x03\x03\x00\x02\x02\x46", 0), (b"", 0)],
)
def test_only_a_reply_of_the_service_is_an_answer(reply: bytes, answered: int) -> None:
    answers = Answers()
    http = HttpSession(lambda _: None, host="a", rules=[rule("status=503 first=1")], answers=answers)
    http.from_client(GET + GET)
    http.from_server(reply)
    assert (answers.asked, answers.answered) == (1, answered)


def test_a_rule_counts_a_few_routes_without_their_ids() -> None:
    active = rule("replace=503")
    http = session(active)
    targets = ["GET /v1/ping?key=a", "POST /orders/7/pay", f"POST /orders/{TOKEN}/pay", "GET /u/a@b.example"]
    for target in [*targets, *(f"GET /{letter * 2}" for letter in "abcdefgh")]:
        http.from_client(f"{target} HTTP/1.1\r\n\r\n".encode())
        http.from_server(OK)
    counts = active.counts()
    assert list(counts.routes.items())[:3] == [("GET /v1/ping", 1), ("POST /orders/*/pay", 2), ("GET /*/*", 1)]
    assert (len(counts.routes), counts.replaced, counts.unsafe) == (6, 12, 2)


def test_a_url_from_the_environment_keeps_its_path_secret(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOOK", f"https://hooks.example.test{PATH}")
    parse_plan('load = {locustfile = "x.py"}\n[[target]]\nkind = "external"\nname = "s"\nurl = "{env.HOOK}"', "plan")
    assert redact(os.environ["HOOK"]) == "https://hooks.example.test/***"
    assert redact(f"POST /services/{TOKEN}") == "POST /services/***"


@contextmanager
def service(context: ssl.SSLContext, seen: list[str]) -> Iterator[int]:
    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with suppress(OSError), context.wrap_socket(self.request, server_side=True) as sock:
                while head := sock.recv(65536):
                    seen.append(head.split()[1].decode())
                    sock.sendall(OK)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()


@pytest.mark.extended
@pytest.mark.parametrize(
    ("scheme", "wants_certificate", "toxic", "code"),
    [("https", False, "replace", 0), ("http", False, "status", 2), ("https", True, "status", 2)],
)
def test_a_run_needs_an_answer_and_shows_no_path(
    tmp_path: Path, scheme: str, wants_certificate: bool, toxic: str, code: int
) -> None:
    files = make_certificates(tmp_path / "tls", "DNS:localhost")
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=files.ca)
    context.load_cert_chain(files.server_cert, files.server_key)
    context.verify_mode = ssl.CERT_REQUIRED if wants_certificate else ssl.CERT_NONE
    (tmp_path / "locustfile.py").write_text(LOCUSTFILE)
    script = '# don\'t split\necho "$(printf %s {pay.url})" | tee url.txt'
    (tmp_path / "plan.toml").write_text(
        'load = {locustfile = "locustfile.py", host = "{pay.url}", users = 2, run_time = "8s"}\n'
        '[[target]]\nkind = "external"\nname = "pay"\nurl = "{env.HOOK}"\n'
        + (f'ca_file = "{files.ca}"\n' if scheme == "https" else "")
        + f'[[fault]]\nkind = "link"\ntarget = "pay"\ntoxics = ["{toxic}=503"]\nat = "2s"\nfor = "1s"\n'
        + f'[[fault]]\nkind = "command"\nat = "0.5s"\ncommand = {json.dumps(script)}\n'
        + "check = 'grep -qxF {pay.url} url.txt'\n"
    )
    seen: list[str] = []
    with service(context, seen) as port:
        done = SWARMPROOF.run(
            "run",
            "plan.toml",
            "--out",
            "runs",
            cwd=tmp_path,
            env=os.environ | {"HOOK": f"{scheme}://localhost:{port}{PATH}"},
        )
    print(done.stdout, done.stderr)
    assert (done.returncode, set(seen)) == (code, set() if code else {PATH})
    assert (tmp_path / "url.txt").read_text().endswith(f"{PATH}\n")
    verdict = json.loads((tmp_path / "runs/latest/verdict.json").read_text())
    assert ("answered none" in verdict["summary"]) == bool(code)
    assert any("idempotency" in one for one in verdict["not_checked"]) == (toxic == "replace")
    run = tmp_path / "runs/latest"
    stored = {one: one.read_bytes() for one in run.rglob("*") if one.is_file() and run / "nodes" not in one.parents}
    for name, data in {**stored, "console": (done.stdout + done.stderr).encode()}.items():
        assert not [word for word in (TOKEN, "plainword", "team=blue") if word.encode() in data], name
