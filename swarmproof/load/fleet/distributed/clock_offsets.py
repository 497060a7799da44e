"""Measures each worker's clock offset: often at first, while idle event loops reply quickly, then rarely, for drift.

Each request carries the offset so far, with which the worker puts its records and arrivals on the master's wall clock.
"""

import time
from collections import Counter
from collections.abc import Callable
from functools import partial
from typing import Any, Final

import gevent
from gevent.pool import Group
from locust.runners import MasterRunner, WorkerRunner

from swarmproof.records.clock import adopt_wall_clock, check_wall_clock, clock_name, read_clock
from swarmproof.records.clocks import CLOCKS_JSON, UNMEASURED_ERROR_NS, ClockMeasurement, ClockOffset, write_clocks
from swarmproof.records.run.load_info import LoadInfo, WorkerClock
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.storage.appending import error_name, note_stopped

CLOCK: Final = "swarmproof_clock"

OFTEN_S: Final = 0.5
OFTEN_FOR_S: Final = 10.0
RARELY_S: Final = 10.0


class MasterClocks:
    """The master's side: polls the workers' clocks during a test, and keeps ``clocks.json`` up to date."""

    def __init__(self, runner: Any) -> None:
        self._runner = runner
        self._run: RunDirectory | None = None
        self._measured: dict[str, ClockMeasurement] = {}
        self._shared: set[str] = set()
        self._offsets_ns: dict[str, int] = {}  # by Locust's id of the worker
        self._background = Group()
        runner.register_message(CLOCK, self._on_answer)

    def start(self, run: RunDirectory) -> None:
        self.stop()
        self._run = run
        self._measured, self._shared = {}, set()
        self._background.spawn(self._ask)

    def stop(self) -> None:
        self._background.kill()

    @property
    def offsets(self) -> dict[str, ClockOffset]:
        """The offsets measured so far, by process name. A worker that shares the master's clock has offset 0."""
        shared = dict.fromkeys(sorted(self._shared), ClockOffset(0, 0, shared=True))
        return shared | {process: measured.offset for process, measured in sorted(self._measured.items())}

    def facts(self) -> dict[str, Any]:
        """Return the `clocks` entry of run.json: each process's offset and its error bound, in seconds."""
        clocks = {
            process: WorkerClock(
                offset_s=round(clock.offset_ns / 1e9, 6), error_s=round(clock.error_ns / 1e9, 6), shared=clock.shared
            )
            for process, clock in self.offsets.items()
        }
        return LoadInfo(clocks=clocks).to_json()

    def _ask(self) -> None:
        began_ns, wall_ns = read_clock()
        clock = clock_name()
        rounds: Counter[str] = Counter()  # per worker, so that one which joins late is also polled often
        while True:
            clients = self._runner.clients
            for client in clients.ready + clients.spawning + clients.running:
                rounds[client.id] += 1
                if rounds[client.id] * OFTEN_S > OFTEN_FOR_S and rounds[client.id] % round(RARELY_S / OFTEN_S):
                    continue
                now_ns = time.monotonic_ns()
                question = {
                    "asked_ns": now_ns,
                    "wall_ns": wall_ns + now_ns - began_ns,
                    "clock": clock,
                    "offset_ns": self._offsets_ns.get(client.id),
                }
                self._runner.send_message(CLOCK, question, client_id=client.id)
            gevent.sleep(OFTEN_S)

    def _on_answer(self, msg: Any, **_: Any) -> None:
        heard_ns = time.monotonic_ns()
        data = msg.data
        process = str(data.get("process") or "")
        asked_ns, their_ns = data.get("asked_ns"), data.get("now_ns")
        if self._run is None or not process or type(asked_ns) is not int or type(their_ns) is not int:
            return
        before = self.offsets
        if data.get("clock") == clock_name():
            self._shared.add(process)
        else:
            self._measured.setdefault(process, ClockMeasurement()).add(asked_ns, their_ns, heard_ns)
            if (offset := self._measured[process].offset).error_ns < UNMEASURED_ERROR_NS:
                self._offsets_ns[msg.node_id] = offset.offset_ns
        if self.offsets != before:
            try:
                write_clocks(self._run, self.offsets)
            except OSError as error:  # raised, it would end Locust's handling of the workers' messages
                note_stopped(self._run.file(CLOCKS_JSON), error_name(error))


def _on_question(runner: Any, process: Callable[[], str], msg: Any, **_: Any) -> None:
    """In a worker: adopt the master's wall clock, and reply with the local monotonic time."""
    if wall_ns := msg.data.get("wall_ns"):
        offset_ns = 0 if msg.data["clock"] == clock_name() else msg.data["offset_ns"]
        if offset_ns is not None:
            adopt_wall_clock(msg.data["asked_ns"] + offset_ns, wall_ns)
        check_wall_clock(wall_ns)
    if name := process():
        data = {"asked_ns": msg.data["asked_ns"], "now_ns": time.monotonic_ns(), "clock": clock_name()}
        runner.send_message(CLOCK, data | {"process": name})


def _check_by_spawn_message(runner: Any) -> None:
    """Check the wall clock against the spawn message: records may be written before the master's first poll."""
    if sent_s := runner.last_received_spawn_timestamp:
        check_wall_clock(int(sent_s * 1e9))


def attach(runner: Any, process: Callable[[], str]) -> MasterClocks | None:
    """Register the clock messages with `runner`. Returns the master's side on a master, otherwise None.

    In a worker, `process()` returns the name of its record files, or "" before its first test.
    """
    if isinstance(runner, MasterRunner):
        return MasterClocks(runner)
    if isinstance(runner, WorkerRunner):
        runner.register_message(CLOCK, partial(_on_question, runner, process))
        # In a greenlet: Locust notes the time of the message after it has fired the event.
        runner.environment.events.test_start.add_listener(lambda **_: gevent.spawn(_check_by_spawn_message, runner))
    return None
