"""Whole runs with `--fast-requests`, against a server that counts what it receives and keeps."""

import pytest

from swarmproof.records.examples.stored import read_examples
from swarmproof.records.run.load_kinds import FAST_REQUESTS_UNUSED
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.comparison.comparing import differences
from swarmproof.report.reading import read_contents
from tests.end_to_end.counting_shop import ledgers_of, run_locust, shop
from tests.support.programs import swarmproof

__all__ = ["shop"]  # a fixture

ORDERS = 20
TOKEN = "k3Jx9Qw7Lm2Zp5Vt"
SCRIPT = f"""
from pathlib import Path
import gevent, requests
from locust import HttpUser, constant, events, task
from locust.runners import WorkerRunner
from swarmproof import Ledger

ledgers = {{name: Ledger(name, read=lambda client, name=name: client.get("/" + name).json()) for name in NAMES}}

class Customer(HttpUser):
    wait_time = constant(1000)

    def on_start(self):
        self.client.headers["Authorization"] = "Bearer " + "{TOKEN[::-1]}"[::-1]
        self.client.get("/healthy")
        if IS_TRACED:
            send = requests.Session.send
            requests.Session.send = lambda *arguments, **named: send(*arguments, **named)

    @task
    def order(self):
        fast = 0
        for name, ledger in {ORDERS} * list(ledgers.items()):
            with ledger.write() as ref:
                fast += hasattr(self.client.post("/" + name, json=ref), "received_head")
        self.client.get("/healthy?fail", name="/healthy")
        Path("fast").write_text(str(fast))

def quit_when_done(runner):
    while not Path("fast").exists():
        gevent.sleep(0.05)
    runner.quit()

@events.test_start.add_listener
def watch(environment, **_):
    if not isinstance(environment.runner, WorkerRunner):
        gevent.spawn(quit_when_done, environment.runner)
"""


def write_script(folder, names=("healthy",), *, is_traced=False):
    folder.mkdir(exist_ok=True)
    (folder / "locustfile.py").write_text(f"NAMES, IS_TRACED = {names}, {is_traced}{SCRIPT}")


def fast_requests(folder):
    return int((folder / "fast").read_text())


@pytest.mark.further
def test_a_healthy_and_a_lossy_ledger_match_the_server(tmp_path, shop):
    write_script(tmp_path, ("healthy", "lossy"))
    code, run = run_locust(tmp_path, shop, "--fast-requests")
    assert code == 1
    assert ledgers_of(run) == {"ledger healthy": ("valid", ORDERS, 0), "ledger lossy": ("invalid", ORDERS - 1, 4)}
    assert [len(refs) for refs in shop.received.values()] == [ORDERS, ORDERS]
    assert fast_requests(tmp_path) == 2 * ORDERS - 2  # all but the unanswered one, and the one that reconnects
    assert any("sold out" in example.exchange.reply for example in read_examples(run))
    assert not [path for path in run.path.rglob("*") if path.is_file() and TOKEN.encode() in path.read_bytes()]


@pytest.mark.extended
def test_a_plan_turns_it_on_in_workers_and_a_comparison_shows_that(tmp_path, shop):
    write_script(tmp_path)
    load = f'locustfile = "locustfile.py"\nusers = 1\nworkers = 1\nhost = "{shop.url}"\nfast_requests = true\n'
    (tmp_path / "plan.toml").write_text(f"[load]\n{load}")
    swarmproof("run", "plan.toml", "-t", "80s", directory=tmp_path)
    run = RunDirectory.open(tmp_path / "runs" / "latest")
    assert (fast_requests(tmp_path), ledgers_of(run)) == (ORDERS, {"ledger healthy": ("valid", ORDERS, 0)})

    write_script(tmp_path / "usual")
    fast, usual = read_contents(run), read_contents(run_locust(tmp_path / "usual", shop)[1])
    assert fast_requests(tmp_path / "usual") == 0
    assert [contents.info.load.fast_requests_would_help for contents in (fast, usual)] == [False, True]
    assert ("--fast-requests", "off", "on") in [(entry.what, entry.a, entry.b) for entry in differences(usual, fast)]


@pytest.mark.extended
@pytest.mark.parametrize("options", [["--fast-requests"], []], ids=["on", "off"])
def test_a_wrapper_from_on_start_is_noted_and_rules_out_the_advice(tmp_path, shop, options):
    write_script(tmp_path, is_traced=True)
    done = swarmproof("run", "-f", "locustfile.py", "-H", shop.url, "-t", "80s", *options, directory=tmp_path)
    contents = read_contents(RunDirectory.open(tmp_path / "runs" / "latest"))
    assert (fast_requests(tmp_path), contents.info.load.fast_requests_would_help) == (0, False)
    assert ((FAST_REQUESTS_UNUSED, "Session.send") in contents.latency.evidence.observed) == bool(options)
    assert ("Session.send" in done.stdout) == bool(options)


@pytest.mark.extended
def test_try_takes_the_same_path(tmp_path, shop):
    write_script(tmp_path)
    done = swarmproof("try", "-f", "locustfile.py", "-H", shop.url, "--fast-requests", directory=tmp_path)
    assert fast_requests(tmp_path) == ORDERS
    assert "sold out" in done.stdout
    assert TOKEN not in done.stdout + done.stderr
