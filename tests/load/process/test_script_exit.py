"""No listener can skip the verdict or replace a bad one with exit code 0."""

import json

import pytest

from swarmproof.records.run_directory import VERDICT_JSON
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.programs import LOCUST, swarmproof

SCRIPT = """
import atexit, os, sys
from concurrent.futures import ThreadPoolExecutor
import gevent
from locust import User, constant, events, task
from locust.exception import StopUser
from swarmproof import invariant

class Ticker(User):
    wait_time = constant(0.02)

    @task
    def tick(self):
        self.environment.events.request.fire(request_type="T", name="tick", response_time=5, response_length=0)

def throw(error):
    raise error

def fails():
    assert False

@invariant
def state():
    return {holds}
"""
IMPORTED = "from os import _exit as leave\n"
extended = pytest.mark.extended


def listener(event, action):
    return f"events.{event}.add_listener(lambda **_: {action})\n"


def run(folder, text, *options):
    (folder / "script.py").write_text(text)
    arguments = ["-f", "script.py", "--headless", "-u1", "-t1", "--run-dir", "run"]
    return LOCUST.run(*arguments, *options, cwd=folder, timeout=90)


def checks(folder):
    return {one["name"]: one["verdict"] for one in json.loads((folder / "run" / VERDICT_JSON).read_text())["checks"]}


def with_worker():
    port = str(free_ports(1)[0])
    return ["--processes", "1", "--master-bind-host", "127.0.0.1", "--master-bind-port", port, "--master-port", port]


def at_every_end(action):
    return "".join(listener(event, action) for event in ("test_stopping", "test_stop", "quitting", "quit"))


@pytest.mark.extended
@pytest.mark.parametrize(
    ("listeners", "holds", "code", "has_worker"),
    [
        pytest.param(at_every_end("sys.exit(0)"), False, 1, False, id="exit"),
        pytest.param(at_every_end("os._exit(0)"), False, 1, True, id="os-exit-worker", marks=extended),
        pytest.param(IMPORTED + at_every_end("leave(0)"), False, 1, False, id="imported", marks=extended),
        pytest.param(at_every_end("sys.exit(0)"), True, 0, False, id="healthy", marks=extended),
        pytest.param(listener("quit", "sys.exit(7)"), True, 7, False, id="own-code", marks=extended),
        pytest.param(listener("quitting", "sys.exit(256)"), False, 1, False, id="256", marks=extended),
        pytest.param(at_every_end("throw(StopUser())"), False, 1, False, id="stop-user", marks=extended),
        pytest.param("atexit.register(lambda: os._exit(0))", False, 1, False, id="atexit", marks=extended),
    ],
)
def test_the_verdict_survives_the_listeners(tmp_path, listeners, holds, code, has_worker):
    done = run(tmp_path, SCRIPT.format(holds=holds) + listeners, *(with_worker() if has_worker else ()))
    assert done.returncode == code, done.stdout + done.stderr
    assert checks(tmp_path)["invariant state"] == ("valid" if holds else "invalid")


@extended
@pytest.mark.parametrize(("event", "action"), [("init", "sys.exit(0)"), ("test_start", "os._exit(0)")])
def test_an_exit_before_the_test_is_unknown(tmp_path, event, action):
    assert run(tmp_path, SCRIPT.format(holds=True) + listener(event, action)).returncode == 2


@extended
@pytest.mark.parametrize(("holds", "action", "code"), [(False, "sys.exit(0)", 1), (True, "sys.exit(5)", 4)])
def test_a_supervised_run_is_checked_too(tmp_path, holds, action, code):
    (tmp_path / "script.py").write_text(SCRIPT.format(holds=holds) + at_every_end(action))
    done = swarmproof("run", "script.py", "-H", "http://127.0.0.1:1", "-u", "1", "-t", "1s", directory=tmp_path)
    assert done.returncode == code, done.stdout + done.stderr


@pytest.mark.further
def test_an_invariant_answers_for_its_greenlets_and_pools(tmp_path):
    bodies = {
        "greenlet": "gevent.spawn(fails).join()",
        "pool": "with ThreadPoolExecutor() as pool: pool.submit(fails)",
        "crash": "gevent.spawn(lambda: 1 / 0).join()",
        "caught": "try: gevent.spawn(fails).get()\n    except AssertionError: pass",
    }
    more = "".join(f"@invariant\ndef {name}():\n    {body}\n" for name, body in bodies.items())
    assert run(tmp_path, SCRIPT.format(holds=True) + more).returncode == 1
    found = checks(tmp_path)
    assert [found[f"invariant {name}"] for name in bodies] == ["invalid", "invalid", "unknown", "valid"]


@pytest.mark.further
def test_a_failed_assert_counts_even_if_its_greenlet_cannot_be_inspected(tmp_path):
    more = """
class Opaque(gevent.Greenlet):
    spawning_stack = "not a frame"

@invariant
def opaque():
    Opaque.spawn(fails).join()
"""
    done = run(tmp_path, SCRIPT.format(holds=True) + more)
    assert (done.returncode, checks(tmp_path)["invariant opaque"]) == (1, "invalid"), done.stdout + done.stderr


@extended
def test_a_worker_has_done_its_slow_preparations_before_it_connects(tmp_path):
    probe = """
import inspect
from locust.runners import WorkerRunner

@events.init.add_listener
def note(runner, **_):
    if isinstance(runner, WorkerRunner):
        print("prepared", len(inspect.modulesbyfile) > 100, flush=True)
"""
    assert "prepared True" in run(tmp_path, SCRIPT.format(holds=True) + probe, *with_worker()).stdout
