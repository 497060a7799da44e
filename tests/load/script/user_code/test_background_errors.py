"""Exceptions after failed requests, against a server that counts its own errors."""

import json
import threading
from collections import Counter
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from tests.support.real_runs import real_run

SCENARIO = Path(__file__).with_name("noisy_scenario.py")
CLIENTS = ("requests", "fast", "ours")
LIMIT = "fail_ratio < 40%"


class Handler(BaseHTTPRequestHandler):
    """Of ten requests for `/flaky`, one gets a 503 and one no response. A client would resend on a kept connection."""

    def do_GET(self):
        with self.server.lock:
            self.server.log[self.path] += 1
            number = self.server.log[self.path]
            turn = number % 10 if self.path == "/flaky" else 0
            self.server.log["errors"] += turn in (3, 7)
        if turn == 7:
            # Locust's FastHttpUser sends a request again if the connection is closed before any byte of a response.
            self.wfile.write(b"nonsense\r\n" * (self.server.client == "fast"))
            return
        body = b"unavailable" if turn == 3 else json.dumps({"id": number}).encode()
        self.send_response(503 if turn == 3 else 200)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@pytest.fixture
def run(tmp_path):
    def run(user_class, *limits, client="requests", **options):
        arguments = [f"--host=http://127.0.0.1:{server.server_port}", *(f"--threshold={limit}" for limit in limits)]
        arguments.append("--exit-code-on-error=0")  # plain Locust's default is 1
        server.client = client
        if user_class == "Visitor":
            arguments.append("--run-time=4s")
        else:
            arguments.append("--iterations=30")
            options["users"] = 2
        result = real_run(tmp_path, SCENARIO, *arguments, user_class, env={"CLIENT": client}, rate=None, **options)
        return result, server.log["errors"]

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.log, server.lock = Counter(), threading.Lock()
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield run
        server.shutdown()


def case(*values, job=pytest.mark.extended, **options):
    return pytest.param(*values, options, marks=job, id="-".join(map(str, [*values, *options.values()])))


@pytest.mark.parametrize(
    ("user_class", "limit", "options"),
    [
        case("Unguarded", LIMIT, job=pytest.mark.further),
        case("Unguarded", "fail_ratio{GET /flaky} < 40%", client="fast", workers=2),
        case("Unguarded", "fail_ratio{*} < 40%", client="ours", command="locust"),
        *(case("InBlock", "fail_ratio{class:InBlock} < 40%", client=client) for client in CLIENTS),
        case("Raising", LIMIT),
        case("Later", "fail_ratio without faults < 40%"),
        case("Steps", "fail_ratio{task:Steps.Order} < 40%"),
        case("Visitor", LIMIT),
    ],
)
def test_an_exception_is_the_failure_that_a_limit_counts(run, user_class, limit, options):
    result, errors = run(user_class, limit, **options)
    evidence = result.check("user code")["evidence"]
    assert (result.returncode, evidence["exceptions"]) == (0, 0), result.console
    assert evidence["counted_as_failed_requests"] == errors > 0
    assert "noisy_scenario.py" in result.console


@pytest.mark.extended
def test_such_failures_miss_a_strict_limit(run):
    result, _ = run("Unguarded", "fail_ratio < 1%")
    assert (result.check("thresholds")["verdict"], result.check("user code")["verdict"]) == ("missed", "valid")


@pytest.mark.parametrize(
    ("user_class", "limit", "options"),
    [
        case("Unguarded", "p95 < 10s", job=pytest.mark.further),
        case("Later", "fail_ratio{GET /steady} < 40%"),
        case("NextTask", LIMIT),
        *(case("Mistaken", LIMIT, client=client) for client in ("requests", "ours")),
    ],
)
def test_any_other_exception_leaves_the_run_unknown(run, user_class, limit, options):
    result, _ = run(user_class, limit, **options)
    check = result.check("user code")
    assert (check["verdict"], check["evidence"]["counted_as_failed_requests"]) == ("unknown", 0), result.console


@pytest.mark.extended
@pytest.mark.parametrize("client", CLIENTS)
def test_the_guards_work_without_a_response(run, client):
    result, errors = run("Guarded", LIMIT, client=client)
    assert (result.returncode, errors) == (0, 12), result.console
    assert "user code" not in {check["name"] for check in result.verdict["checks"]}


@pytest.mark.extended
def test_a_failed_assert_stays_a_violation(run):
    result, errors = run("Asserting", LIMIT)
    assert (result.returncode, result.check("user code")["evidence"]["failed_asserts"]) == (1, errors)
