"""What a process does for itself once a second leaves the event loop its turn in between."""

import time
from collections.abc import Generator, Iterator
from types import SimpleNamespace
from typing import Any

import gevent
import pytest
from gevent import socket
from locust.env import Environment

from swarmproof.load.control import time_slices
from swarmproof.load.control.time_slices import in_turns
from swarmproof.load.process.measuring.user_records import UserRecords
from swarmproof.load.process.processes.base import AFTER_THE_SECOND_S, RunExtension
from swarmproof.load.process.processes.master import Commander
from swarmproof.load.process.processes.run_records import RunRecords
from swarmproof.load.tracking.recorder import recorder

DEADLINE_S = 20


@pytest.mark.further
def test_a_process_without_workers_reckons_when_a_second_is_over() -> None:
    """And not in the middle of one, of which the live page would show a part as the whole."""
    at_s: list[float] = []
    anything: Any = SimpleNamespace(on_the_second=True, _tick=lambda: iter([at_s.append(time.monotonic())]))
    ticker = gevent.spawn(RunExtension._tick_forever, anything)
    try:
        with gevent.Timeout(DEADLINE_S):
            while sum(AFTER_THE_SECOND_S <= at % 1 < 0.5 for at in at_s) < 3:
                gevent.sleep(0.01)
    finally:
        ticker.kill()
    assert len(at_s) <= 5, "only a pause of this process moves a tick elsewhere"


def test_replies_are_read_between_the_parts_of_a_tick(monkeypatch: pytest.MonkeyPatch) -> None:
    ours, theirs = socket.socketpair()
    read: list[bytes] = []
    watcher = gevent.get_hub().loop.io(theirs.fileno(), 1)
    watcher.start(lambda: read.append(theirs.recv(1)))
    read_before: dict[str, int] = {}

    def part(name: str) -> None:
        read_before[name] = len(read)
        ours.send(b"x")

    def batches() -> Iterator[None]:
        part("a batch")
        yield
        part("another")

    monkeypatch.setattr(time_slices, "TURN_NS", 0)
    monkeypatch.setattr(recorder, "gatherers", [SimpleNamespace(parts=batches)])

    def progress_line(*_: Any, **__: Any) -> Generator[None, None, dict[str, Any]]:
        part("an operation")
        yield
        part("progress")
        return {}

    monkeypatch.setattr("swarmproof.load.process.processes.run_records.progress_line", progress_line)
    environment = Environment()
    environment.create_local_runner()
    records = RunRecords(environment)
    records.loading = UserRecords(environment, lambda _: part("records"))
    monkeypatch.setattr(records, "_progress", SimpleNamespace(write=lambda line: None))
    anything = SimpleNamespace(
        _records=records,
        timer=SimpleNamespace(has_started=True),
        _abort_if_missed=lambda: None,
        _write_script_records=lambda: None,
    )
    try:
        gevent.spawn_later(0.001, lambda: in_turns(Commander._tick(anything))).get(timeout=DEADLINE_S)
    finally:
        watcher.close()
        ours.close()
        theirs.close()
    assert read_before == {"a batch": 0, "another": 1, "records": 2, "an operation": 3, "progress": 4}


def test_parts_that_take_no_time_are_run_together(monkeypatch: pytest.MonkeyPatch) -> None:
    """Hundreds of operations do not make a tick that takes longer than its second."""
    paused = []
    monkeypatch.setattr(gevent, "sleep", paused.append)
    monkeypatch.setattr(time_slices, "TURN_NS", 3600 * 10**9)
    in_turns(iter([None] * 1000))
    assert paused == []


@pytest.mark.parametrize(("pause_ms", "parts"), [(1, 1), (10, 10), (5_000, time_slices.MAX_STRETCH)])
def test_slices_grow_with_the_pauses_up_to_a_limit(monkeypatch: pytest.MonkeyPatch, pause_ms: int, parts: int) -> None:
    steps_ns: list[int] = []
    clock = SimpleNamespace(monotonic_ns=lambda: sum(steps_ns), monotonic=lambda: sum(steps_ns) / 1e9)
    monkeypatch.setattr(time_slices, "time", clock)
    monkeypatch.setattr(gevent, "sleep", lambda _: steps_ns.append(pause_ms * 10**6))
    in_turns(map(steps_ns.append, [time_slices.TURN_NS] * (1 + 3 * parts)))
    assert steps_ns.count(pause_ms * 10**6) == 4
