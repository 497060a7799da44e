"""A locustfile that uses swarmproof needs neither the supervisor nor Unix, as far as Locust itself does not."""

import json
import os
import re
import subprocess
import sys
import urllib.request
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

import swarmproof
from swarmproof.records.run_directory import VERDICT_JSON
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import ROOT, Process, wait_until

pytestmark = pytest.mark.slow

WITHOUT_UNIX = {"PYTHONPATH": os.pathsep.join((str(Path(__file__).with_name("without_unix")), str(ROOT)))}
SUPERVISOR = ("running.", "targets.", "faults")
#: The parts of those packages that scripts need too.
SHARED = re.compile(r"running\.(api|plan)\b|targets\.(stores\b|runtime\b(?!\.(guard|process)$))")

LOCUSTFILE = """
import os, sys
from pathlib import Path
import gevent
from locust import constant, events, task
from locust.runners import WorkerRunner
from swarmproof import FastHttpUser, Feed, Ledger

os.chdir(Path(__file__).parent)
orders = Ledger("orders", read=lambda client: Path("stored").read_text().split(), complete=True)
pages = Feed("pages.csv")
numbers = iter(range(23 if "--headless" in sys.argv else 10**6))

class Customer(FastHttpUser):
    wait_time = constant(0.05)

    def on_start(self):
        self.page = pages.next()["page"]
        if os.environ.get("DROPS"):
            self.order("dropped")

    @task
    def order(self, file="stored"):
        if file == "stored" and next(numbers, None) is None:
            return
        with orders.write() as ref:
            self.client.get(self.page)
            with open(file, "a") as out:
                out.write(ref + " ")
            ref.acknowledge()

def quit_after_orders(runner):
    while len(Path("stored").read_text().split()) < 23:
        gevent.sleep(0.1)
    runner.quit()

@events.test_start.add_listener
def limit(environment, **_):
    if environment.web_ui is None and not isinstance(environment.runner, WorkerRunner):
        gevent.spawn(quit_after_orders, environment.runner)
"""


def python(*arguments: str, **env: str) -> "subprocess.CompletedProcess[str]":
    command, environment = [sys.executable, *arguments], os.environ | WITHOUT_UNIX | env
    return subprocess.run(command, env=environment, cwd=ROOT, capture_output=True, text=True, timeout=120, check=False)


@pytest.fixture
def locust(tmp_path: Path) -> Iterator[list[str]]:
    """The arguments of Python for a run against a file server."""
    (tmp_path / "locustfile.py").write_text(LOCUSTFILE)
    (tmp_path / "pages.csv").write_text("page\n/pages.csv\n/locustfile.py\n")
    (tmp_path / "stored").touch()
    port = str(free_ports(1)[0])
    server = Process([sys.executable, "-u", "-m", "http.server", "-b", "127.0.0.1", "-d", str(tmp_path), port])
    try:
        server.read_line()
        files = ["-f", str(tmp_path / "locustfile.py"), "--run-dir", str(tmp_path / "run")]
        yield ["-m", "locust", *files, "-u2", "-r9", "-t30s", "-H", f"http://127.0.0.1:{port}"]
    finally:
        server.close()


@pytest.mark.extended
def test_every_name_but_run_plan_is_imported_without_the_supervisor() -> None:
    names = ", ".join(name for name in swarmproof.__all__ if name != "run_plan")
    script = f"""
import signal, sys
from swarmproof import {names}
assert not hasattr(signal, "SIGVTALRM")
print(*sys.modules)
import pwd
"""
    done = python("-c", script)
    assert re.search(r"ModuleNotFoundError: .*'pwd'.*\n\Z", done.stderr), done.stderr
    assert "swarmproof.workloads.ledger.ledger" in done.stdout.split()
    loaded = re.findall(r"\bswarmproof\.(\S+)", done.stdout)
    assert [name for name in loaded if name.startswith(SUPERVISOR) and not SHARED.match(name)] == []


@pytest.mark.extended
@pytest.mark.parametrize("drops", ["yes", pytest.param("", marks=pytest.mark.extended)])
def test_plain_locust_checks_a_ledger(drops: str, locust: list[str], tmp_path: Path) -> None:
    done = python(*locust, "--headless", "--html", str(tmp_path / "locust.html"), DROPS=drops)
    assert "Traceback" not in done.stderr, done.stderr
    checks = json.loads((tmp_path / "run" / VERDICT_JSON).read_text())["checks"]
    (counts,) = [check["evidence"] for check in checks if check["name"] == "ledger orders"]
    stored, lost = len((tmp_path / "stored").read_text().split()), 2 if drops else 0
    assert (counts["acknowledged"], counts["lost"], done.returncode) == (stored + lost, lost, bool(lost)), done.stdout


@pytest.mark.extended
def test_the_web_ui_shows_the_live_page(locust: list[str], tmp_path: Path) -> None:
    (port,) = free_ports(1)
    web = ["--autostart", "--web-host", "127.0.0.1", "--web-port", str(port)]

    def status(path: str) -> int:
        with suppress(OSError), urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=20) as response:
            return int(response.status)
        return 0

    process = Process([sys.executable, *locust, *web], env=WITHOUT_UNIX)
    try:
        wait_until(lambda: len((tmp_path / "stored").read_text().split()) > 60, "orders", 60)
        paths = ("/", "/stats/requests", "/swarmproof", "/swarmproof/live", "/swarmproof/standing")
        assert {path: status(path) for path in paths} == dict.fromkeys(paths, 200), process.log_tail()
        process.stop(60)
        assert "Traceback" not in process.log()
    finally:
        process.close()


@pytest.mark.extended
@pytest.mark.parametrize("arguments", [("swarmproof", "run", "demo"), ("locust", "--headless")], ids=lambda a: a[0])
def test_what_needs_the_supervisor_ends_with_one_sentence(arguments: tuple[str, ...]) -> None:
    done = python("-m", *arguments)
    assert (done.returncode, done.stderr.count("\n")) == (3, 1), done.stderr
    assert "WSL" in done.stderr


def test_run_plan_says_what_it_needs() -> None:
    last_line = python("-c", "from swarmproof import run_plan").stderr.splitlines()[-1]
    assert last_line.startswith("ImportError")
    assert "WSL" in last_line
