"""Real runs in which some pages are redirected. The truth is the server's log."""

import shlex
import subprocess
import sys
from collections import Counter

import pytest

from swarmproof.judge.checks.performance.redirect_signs import redirects_without_sign
from swarmproof.judge.kinds import SENT_TO_LOGIN
from swarmproof.report.reading import read_contents
from swarmproof.report.topics.remarks import remarks_of
from tests.support.real_runs import count_in, real_run

SERVER = """
import itertools, time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

REDIRECTS = {
    "/": (302, "/home"), "/old": (301, "/new"), "/docs": (302, "/docs/"), "/order": (303, "/thanks"),
    "/rate": (302, "/thanks"), "/pay": (302, "/gate"), "/save": (302, "/sso?back=%2Fsave"),
    "/admin/users": (302, "/admin"),
    "/admin/add": (302, "/admin/enter"), "/admin/enter": (302, "/admin"), "/edit": (302, "/admin/enter"),
    "/send": (302, "/renew?back=/send"), "/renew?back=/send": (302, "/send?again"), "/buy": (303, "/docs"),
    "/inbox": (302, "/gate"), "/outbox": (302, "/gate"), "/short": (302, "/files/report.pdf"),
    "/logout": (302, "/gate"), "/download": (302, "/files/report.pdf"), "/go": (302, "/gate?back=/go"),
}
numbers = itertools.count()

class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        status, location = REDIRECTS.get(self.path, (200, ""))
        if self.path == "/account" and next(numbers) % 4:
            status, location = 302, "/gate"
        elif self.path == "/account":
            time.sleep(0.2)
        elif self.path == "/session":
            status, location = 303, "/go?signed-in"
        self.send_response(status)
        if location:
            self.send_header("Location", location)
        self.send_header("Content-Length", "0")
        self.end_headers()

    do_POST = do_GET

server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
print(server.server_port, flush=True)
server.serve_forever()
"""
SCRIPT = """
import locust, swarmproof
from swarmproof.fleet import extension

class Member({client}):
    wait_time = locust.constant(0.1)

    def on_start(self):
        self.client.post("/gate")
        self.client.post("/admin/enter")

    @locust.task
    def browse(self):
        for path in ("/", "/old", "/docs"):
            self.client.get(path)
        self.client.post("/order")
        self.client.post("/buy")
        with self.client.post("/rate", catch_response=True):
            pass
        if {is_refused}:
            with swarmproof.group("private"):
                self.client.get("/account")
            self.client.post("/pay")
            self.client.post("/save")
            self.client.get("/admin/users")
            for path in ("/admin/add", "/edit", "/send"):
                self.client.post(path)

class Guest({client}):
    fixed_count = 1
    wait_time = locust.constant(0.1)

    @locust.task
    def look(self):
        self.client.get("/new", name="/account")
"""
LINKS = """
import locust, swarmproof
from swarmproof.fleet import extension

class Member({client}):
    wait_time = locust.constant(0.05)

    def on_start(self):
        self.client.post("/gate")

    @locust.task
    def visit(self):
        with swarmproof.group("visit"):
            self.client.post("/rate")
            self.client.get("/logout")
        if isinstance(self, swarmproof.FastHttpUser):
            self.client.get("/go", allow_redirects=False, expect=302)

    @locust.task
    def fetch(self):
        with swarmproof.group("file"):
            self.client.get("/download")
            with self.client.get("/download", catch_response=True):
                pass

    @locust.task
    class Twice(locust.SequentialTaskSet):
        @locust.task
        def first(self):
            self.client.get("/download")

        @locust.task
        def last(self):
            self.client.get("/download")
            self.interrupt()
"""
WITHOUT_LIMITS = """
import locust, swarmproof

class Member(locust.HttpUser):
    def on_start(self):
        self.client.post("/gate")

    @locust.task
    def browse(self):
        for path in {paths}:
            self.client.request("POST" if path in ("/gate", "/session", "/order") else "GET", path)
"""
USUAL = [f"max{{{name}}} < 2s" for name in ("GET /", "GET /old", "GET /docs", "POST /order", "POST /rate")]
USUAL += ["max{POST /buy} < 2s", "max{POST /admin/enter} < 2s", "max{class:Guest} < 2s", "max{task:Guest.look} < 2s"]
DOUBTFUL = [
    "p95{class:Member} < 2s",
    "p50{task:Member.browse} < 5s",
    "fail_ratio{task:Member.browse} < 1%",
    "p95{*} < 2s",
    *(f"p95{{{name}}} < 2s" for name in ("GET /account", "POST /pay", "POST /save", "GET /admin/users", "private")),
    *(f"p95{{POST {path}}} < 2s" for path in ("/admin/add", "/edit", "/send")),
    "fail_ratio < 1%",
    "p95 < 2s",
]


@pytest.fixture
def url(tmp_path):
    with (
        (tmp_path / "access.log").open("w") as log,
        subprocess.Popen([sys.executable, "-c", SERVER], stdout=subprocess.PIPE, stderr=log) as server,
    ):
        yield f"http://127.0.0.1:{int(server.stdout.readline())}"
        server.kill()


@pytest.fixture
def run(tmp_path, url):
    log = tmp_path / "access.log"

    def start(client, limits, *arguments, is_refused=False, script=SCRIPT, **options):
        (tmp_path / "member.py").write_text(script.format(client=client, is_refused=is_refused))
        arguments += tuple(f"--threshold={limit}" for limit in limits)
        before, served = count_in(log, "POST /rate")(), count_in(log, "POST /rate")
        options |= {"users": 6, "rate": None, "until": lambda: served() > before + 100}
        return real_run(tmp_path, "member.py", "-H", url, "--tolerate=lag", *arguments, **options)

    return start


def outcomes(result):
    return {row["limit"]: row["holds"] for row in result.check("thresholds")["evidence"]["results"]}


@pytest.mark.further
@pytest.mark.extended(keep=["requests"])
@pytest.mark.parametrize(
    ("client", "arguments", "options"),
    [
        ("locust.HttpUser", [], {}),
        ("locust.HttpUser", ["--fast-requests"], {}),
        ("locust.FastHttpUser", [], {"command": "locust"}),
        ("swarmproof.FastHttpUser", [], {"workers": 2}),
    ],
    ids=["requests", "fast-requests", "plain-geventhttpclient", "ours-on-workers"],
)
def test_other_pages_decide_no_limit(tmp_path, run, client, arguments, options):
    result = run(client, [*USUAL, *DOUBTFUL], *arguments, is_refused=True, **options)
    assert outcomes(result) == dict.fromkeys(USUAL, True) | dict.fromkeys(DOUBTFUL)
    assert result.returncode == 2
    assert "/gate" in result.fields.reason
    assert "is undecided" in result.directory.file("junit.xml").read_text()
    counts = Counter()
    for diversion, seconds in read_contents(result.directory).latency.evidence.diverted_samples.seconds.items():
        counts[diversion.user_class, diversion.operation] += sum(count for count, _ in seconds.values())
    chains = "POST /admin/add", "POST /edit", "POST /send"
    for name in ("GET /account", "POST /pay", "GET /old", "GET /admin/users", *chains):
        logged = count_in(tmp_path / "access.log", f'"{name} HTTP/1.1" 30')()
        assert 0 <= logged - counts["Member", name] <= 6  # the end of the load cuts off one request of each user


@pytest.mark.further
def test_usual_redirects_leave_limits_decided(run):
    result = run("locust.HttpUser", [*USUAL, "fail_ratio <= 0", "max < 2s"], is_refused=False)
    assert (result.returncode, set(outcomes(result).values())) == (0, {True})
    assert "never reached" not in result.console


@pytest.mark.further
@pytest.mark.extended(keep=["one page", "a logout"])
@pytest.mark.parametrize(
    ("paths", "arguments", "refused"),
    [
        pytest.param(["/inbox"], [], ["/inbox"], id="one page"),
        pytest.param(["/home", "/inbox", "/outbox"], [], ["/inbox", "/outbox"], id="two pages"),
        pytest.param(["/home", "/go"], [], ["/go"], id="a path to return to"),
        pytest.param(["/home", "/go"], ["--tolerate=redirects{GET /go}"], [], id="declared"),
        pytest.param(["/go", "/gate", "/logout"], [], [], id="a test of the login"),
        pytest.param(["/go", "/session", "/logout"], [], [], id="a login form that posts to another address"),
        pytest.param(["/order", "/go"], [], ["/go"], id="a form that leads elsewhere"),
        pytest.param(["/home", "/logout"], [], [], id="a logout"),
        pytest.param(["/download", "/short"], [], [], id="two links to a file"),
        pytest.param(["/", "/old", "/docs"], [], [], id="moved pages"),
    ],
)
def test_users_that_only_saw_the_login_do_not_pass(tmp_path, url, paths, arguments, refused):
    (tmp_path / "member.py").write_text(WITHOUT_LIMITS.format(paths=paths))
    served = count_in(tmp_path / "access.log", f'"GET {paths[-1]} ')
    arguments = "-H", url, "--tolerate=lag", *arguments
    result = real_run(tmp_path, "member.py", *arguments, users=2, until=lambda: served() > 30)
    problems = read_contents(result.directory).result.decision.problems
    assert (result.returncode, {one.kind for one in problems}) == ((2, {SENT_TO_LOGIN}) if refused else (0, set()))
    assert all(f"GET {path}" in result.fields.reason for path in refused)
    contents = read_contents(result.directory)
    repeated = [remark.text for remark in remarks_of(contents, contents.result) if remark.label == "redirect"]
    assert not any(f"GET {path} " in text for path in refused for text in repeated)


@pytest.mark.extended
@pytest.mark.parametrize(
    ("client", "options"),
    [
        ("locust.HttpUser", {"workers": 2}),
        ("locust.FastHttpUser", {"command": "locust"}),
        ("swarmproof.FastHttpUser", {}),
    ],
    ids=["requests-on-workers", "plain-geventhttpclient", "ours"],
)
def test_links_leave_only_the_limits_on_nothing_else_unknown(run, client, options):
    decided = ["", "{class:Member}", "{task:Member}", "{task:Member.visit}", "{visit}"]
    decided += ["{/go}"] * client.startswith("swarmproof")
    unknown = ["{/logout}", "{/download}", "{task:Member.fetch}", "{task:Member.Twice}", "{file}"]
    expected = {f"p95{name} < 2s": (name in decided) or None for name in decided + unknown}
    result = run(client, expected, script=LINKS, **options)
    assert outcomes(result) == expected
    contents = read_contents(result.directory)
    shown = redirects_without_sign(contents.latency, contents.info)
    assert shown.keys() == {("GET /logout", "/gate"), ("GET /download", "/files/report.pdf")}


@pytest.mark.extended
def test_the_next_step_accepts_the_redirects(run):
    findings = run("locust.HttpUser", ["fail_ratio < 1%"], is_refused=True).verdict["findings"]
    (step,) = [finding["next_step"] for finding in findings if finding["kind"] == "thresholds"]
    words = shlex.split(step[step.index("--tolerate") :])
    assert run("locust.HttpUser", DOUBTFUL, *words, is_refused=True).returncode == 0


@pytest.mark.extended
def test_a_search_finds_no_capacity_on_other_pages(tmp_path, url):
    script = SCRIPT.format(client="locust.HttpUser", is_refused=True)
    (tmp_path / "member.py").write_text(script.partition("class Guest")[0])
    arguments = "--threshold=p95{/account} < 2s", "--by=users", "--max-users=1", "--hold=4s", "--warm-up=1s"
    result = real_run(tmp_path, "member.py", "-H", url, *arguments, command="capacity")
    assert result.returncode == 2
    assert "redirects{GET /account}" in result.console
