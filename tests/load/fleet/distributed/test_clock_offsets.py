"""Measuring the clocks of a fleet costs each worker the same, however many there are."""

import time
from collections import Counter
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from gevent.event import Event

from swarmproof.load.fleet.distributed import clock_offsets
from swarmproof.records.clocks import read_clocks, write_clocks
from swarmproof.records.run_directory import RunDirectory

WORKERS = 1000


def test_a_thousand_clocks_are_measured_with_few_writes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    run, asked, done = RunDirectory.create(tmp_path, "x"), Counter[str](), Event()
    handlers: dict[str, Any] = {}
    writes: list[None] = []

    def answer(kind: str, question: dict[str, Any], client_id: str) -> None:
        data = question | {"now_ns": time.monotonic_ns() + int(client_id) * 10**9, "clock": "", "process": client_id}
        handlers[kind](msg=SimpleNamespace(node_id=client_id, data=data))
        asked[client_id] += 1
        if asked[str(WORKERS - 1)] == 4:
            done.set()

    monkeypatch.setattr(clock_offsets, "OFTEN_S", 0.001)
    monkeypatch.setattr(clock_offsets, "write_clocks", lambda *given: writes.append(write_clocks(*given)))
    clients = SimpleNamespace(all=[SimpleNamespace(id=str(number), state="running") for number in range(WORKERS)])
    runner = SimpleNamespace(clients=clients, register_message=handlers.__setitem__, send_message=answer)
    clocks = clock_offsets.MasterClocks(runner)
    clocks.start(run)
    assert done.wait(120)
    clocks.stop()
    found = read_clocks(run)
    assert len(found) == WORKERS
    assert all(abs(clock.offset_ns - int(name) * 10**9) <= clock.error_ns for name, clock in found.items())
    assert len(writes) <= 4
