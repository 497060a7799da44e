"""However a long run ends, it gets its final read and its verdict, and then its exports.

Slowed functions stand for the records of many hours, and the limits are shortened to match.
"""

import re
import secrets
import signal
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, suppress
from pathlib import Path

import pytest
import requests

from swarmproof.core.exit_codes import EXIT_INTERRUPTED, EXIT_TERMINATED, EXIT_UNKNOWN
from swarmproof.records.run_directory import LATENCY_HLOG, VERDICT_JSON, RunDirectory
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.records.measurements.hlog_reading import read_hlog
from tests.support.leftovers import MARK, await_nothing_left
from tests.support.processes import Process, wait_until
from tests.support.programs import python_code, swarmproof

EXTENDED = pytest.mark.extended
WITHIN_S = 60
RUN = ("swarmproof", "run", "script.py", "-u", "1")
LOCUST = ("locust", "-f", "script.py", "-u", "1")
HEADLESS = (*LOCUST, "--headless")

SCRIPT = """
import os, pathlib, time
from locust import User, constant, events, task
from swarmproof import Ledger

rows = pathlib.Path("rows")
rows.touch()
books = Ledger("books", read=lambda client: [
    row for number, row in enumerate(rows.read_text().split()) if number != 10 or not os.path.exists("loses")
])

class Writer(User):
    host, wait_time = "http://127.0.0.1:9", constant(0.05)

    @task
    def write(self):
        with books.write() as ref, rows.open("a") as file:
            print(ref, file=file)
            events.request.fire(request_type="PUT", name="row", response_time=1, response_length=0)
"""
SHORT_LIMITS = """
from swarmproof.records import step_progress
step_progress.STALL_S, step_progress.SHOW_EVERY_S = 4, 0.5
"""
SLOW_HISTOGRAMS = """
from swarmproof.records.clock import read_clock
from swarmproof.records.measurements.latency import files

def slowly(*arguments, read=files.deltas_with_share):
    pathlib.Path("reading").touch()
    for number in range(70):
        time.sleep(0.1)
        yield {"clock": read_clock(), "operations": {}}, number / 70
    yield from read(*arguments)

files.deltas_with_share = slowly
"""
ENDLESS_EXPORT = """
import pathlib
from swarmproof.records.measurements import hlog

def endless(store):
    pathlib.Path("exporting").touch()
    while True:
        sum(range(100_000))
        yield ""

hlog.lines = endless
"""
#: The run is past its time limit as soon as the slow work has begun.
OVERDUE = """
import threading, time
from swarmproof.supervisor import load_test

def expire():
    while not os.path.exists("runs/latest/nodes/.step.json"):
        time.sleep(0.05)
    load_test.OVERTIME_SHARE = -1000

threading.Thread(target=expire, daemon=True).start()
"""
Start = Callable[..., Process]


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Start]:
    mark = secrets.token_hex(8)
    with ExitStack() as stack:

        def start(module: str, *arguments: str, script: str = "", supervisor: str = "") -> Process:
            (tmp_path / "script.py").write_text(SCRIPT + script)
            program = (
                f"import os, runpy, signal; os.chdir({str(tmp_path)!r}); os.dup2(2, 1)\n"
                "signal.signal(signal.SIGINT, signal.default_int_handler)\n"
                f"{supervisor if module == 'swarmproof' else ''}\nrunpy.run_module({module!r}, run_name='__main__')"
            )
            return stack.enter_context(closing(python_code(program).start(*arguments, env={MARK: mark})))

        yield start
        await_nothing_left(mark)
    assert not list(tmp_path.rglob("*.unfinished"))


def rows_in(folder: Path) -> int:
    return len((folder / "rows").read_text().split()) if (folder / "rows").exists() else 0


def wait_for_load(folder: Path) -> RunDirectory:
    wait_until(lambda: rows_in(folder) > 25, "the writes", WITHIN_S)
    return RunDirectory.open(folder / "runs" / "latest")


def lost_in(run: RunDirectory) -> int | None:
    (lost,) = (
        check["evidence"]["lost"] for check in run.read_json(VERDICT_JSON)["checks"] if "ledger" in check["evidence"]
    )
    return lost


def exported(run: RunDirectory) -> int:
    return read_hlog(run.file(LATENCY_HLOG))["PUT_row"].total


def post(port: int, route: str) -> bool:
    with suppress(requests.ConnectionError):
        return requests.post(
            f"http://127.0.0.1:{port}/{route}", {"user_count": 1, "spawn_rate": 1}, timeout=WITHIN_S
        ).ok
    return False


@pytest.mark.extended
@pytest.mark.parametrize(
    ("command", "number", "lost"),
    [
        pytest.param(RUN, signal.SIGINT, 1, id="run"),
        pytest.param((*RUN, "--workers", "1"), signal.SIGINT, 0, id="workers", marks=EXTENDED),
        pytest.param(HEADLESS, signal.SIGINT, 0, id="locust", marks=EXTENDED),
        pytest.param(HEADLESS, signal.SIGTERM, 1, id="locust-sigterm", marks=EXTENDED),
    ],
)
def test_the_verdict_precedes_the_export_and_outlasts_its_interruption(start, tmp_path, command, number, lost) -> None:
    process = start(*command, "-t", "1h", script=ENDLESS_EXPORT, supervisor=ENDLESS_EXPORT)
    run = wait_for_load(tmp_path)
    if lost:
        (tmp_path / "loses").touch()
    process.signal(number)
    wait_until((tmp_path / "exporting").exists, "the export", WITHIN_S)
    assert lost_in(run) == lost
    process.signal(number)
    assert process.wait() == lost, process.log()
    assert "--exports" in process.log()
    assert swarmproof("report", "--exports", str(run.path), directory=tmp_path).returncode == 0
    assert exported(run) == rows_in(tmp_path)


@EXTENDED
@pytest.mark.parametrize("command", [(*RUN, "--web"), (*LOCUST, "--web-host", "127.0.0.1")], ids=["run", "locust"])
def test_stop_in_the_web_ui_waits_for_slow_work(start, tmp_path, command) -> None:
    (port,) = free_ports(1)
    process = start(*command, "--web-port", str(port), script=SLOW_HISTOGRAMS + SHORT_LIMITS, supervisor=SHORT_LIMITS)
    wait_until(lambda: post(port, "swarm"), "the web UI", WITHIN_S)
    run = wait_for_load(tmp_path)
    assert post(port, "stop")
    wait_until(run.file(LATENCY_HLOG).exists, "the export", WITHIN_S)
    assert (lost_in(run), exported(run)) == (0, rows_in(tmp_path))
    assert re.search(r"latencies: \d+%", process.log())
    process.signal(signal.SIGINT)
    assert process.wait(WITHIN_S) == 0, process.log()


@EXTENDED
@pytest.mark.parametrize("run_time", ["1h", "2s"], ids=["ctrl-c", "run-time"])
def test_slow_work_is_waited_for_and_shown(start, tmp_path, run_time) -> None:
    process = start(*RUN, "-t", run_time, script=SLOW_HISTOGRAMS, supervisor=SHORT_LIMITS + OVERDUE)
    if run_time == "1h":
        wait_for_load(tmp_path)
        process.signal(signal.SIGINT)
    assert process.wait(WITHIN_S) == 0, process.log()
    run = RunDirectory.open(tmp_path / "runs" / "latest")
    assert (lost_in(run), exported(run)) == (0, rows_in(tmp_path))
    assert len(set(re.findall(r"latencies: (\d+)%", process.log()))) > 2
    assert "--exports" not in process.log()


@EXTENDED
def test_a_stuck_locust_is_killed_with_a_message(start, tmp_path) -> None:
    hangs = "events.quitting.add_listener(lambda **_: time.sleep(1000))"
    process = start(*RUN, "-t", "1h", script=hangs, supervisor=SHORT_LIMITS)
    run = wait_for_load(tmp_path)
    process.signal(signal.SIGINT)
    assert process.wait(WITHIN_S) == EXIT_UNKNOWN
    assert "no progress for 4 s" in process.log()
    assert exported(run) > 0


@EXTENDED
@pytest.mark.parametrize(
    ("command", "first", "second", "exit_code"),
    [
        (RUN, signal.SIGINT, signal.SIGINT, EXIT_INTERRUPTED),
        (RUN, signal.SIGINT, signal.SIGTERM, EXIT_TERMINATED),
        (HEADLESS, signal.SIGINT, signal.SIGINT, EXIT_UNKNOWN),
        (HEADLESS, signal.SIGTERM, signal.SIGINT, EXIT_UNKNOWN),
    ],
)
def test_a_second_signal_does_not_wait(start, tmp_path, *, command, first, second, exit_code) -> None:
    process = start(*command, "-t", "1h", script=SLOW_HISTOGRAMS.replace("70", "7000"))
    wait_for_load(tmp_path)
    process.signal(first)
    wait_until((tmp_path / "reading").exists, "the slow work", WITHIN_S)
    process.signal(second)
    assert process.wait() == exit_code, process.log()
    assert "--exports" in process.log()


#: The worker acts as a remote one, ends with 40 MiB to send, and reaches the master through a relay of 3 MB/s.
BACKLOG = """
import gevent, socket
from swarmproof.load.process.processes import worker
from swarmproof.records import step_progress
from swarmproof.load.tracking.recorder import recorder

worker.is_same_directory = lambda *_: False

@events.test_stopping.add_listener
def _(**_):
    if recorder.run:
        (recorder.run.events_dir / "backlog").write_bytes(bytes(40 << 20))

def copy(source, target):
    while data := source.recv(65536):
        target.sendall(data)
        time.sleep(len(data) / 3e6)

def relay(port, master_port):
    client = socket.create_server(("127.0.0.1", port)).accept()[0]
    master = socket.create_connection(("127.0.0.1", master_port))
    gevent.spawn(copy, master, client)
    copy(client, master)

@events.init.add_listener
def _(environment, **_):
    if (options := environment.parsed_options).master:
        step_progress.STALL_S = 3
        gevent.spawn(relay, options.master_port, options.master_bind_port)
"""


@EXTENDED
def test_a_remote_worker_delivers_its_backlog_over_a_slow_link(start, tmp_path) -> None:
    port, relay = map(str, free_ports(2))
    ports = ("--master-bind-host", "127.0.0.1", "--master-bind-port", port, "--master-port", relay)
    master = start(*HEADLESS, "--master", *ports, "-t", "2s", script=BACKLOG)
    worker = start("locust", "-f", "script.py", "--worker", "--master-port", relay, script=BACKLOG)
    master.wait(WITHIN_S)
    run = RunDirectory.open(tmp_path / "runs" / "latest")
    assert (worker.wait(), lost_in(run)) == (0, 0), master.log()
    assert not run.read_json("run.json")["load"].get("lost_workers")
    assert (run.events_dir / "backlog").stat().st_size == 40 << 20


@EXTENDED
@pytest.mark.parametrize("command", [(*RUN, "--workers", "1"), HEADLESS], ids=["workers", "locust"])
def test_a_history_that_will_not_fit_into_memory_is_announced_once(start, tmp_path, command) -> None:
    script = """
from swarmproof.load.process.measuring import memory_forecast
memory_forecast.LOOK_EVERY_S, memory_forecast.available_bytes = 0.5, lambda: 10**8
"""
    process = start(*command, "-t", "1000h", script=script)
    run = wait_for_load(tmp_path)
    process.wait_for_log("GB of memory", WITHIN_S)
    process.signal(signal.SIGINT)
    assert (process.wait(WITHIN_S), lost_in(run)) == (0, 0), process.log()
    assert process.log().count("GB of memory") == 1
