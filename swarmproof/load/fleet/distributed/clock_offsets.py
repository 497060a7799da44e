"""Measures each worker's clock offset: often at first, while idle event loops reply quickly, then rarely, for drift.

Each request carries the offset so far, with which the worker puts its records and arrivals on the master's wall clock.
"""

import itertools
import time
from collections import Counter
from collections.abc import Callable
from functools import partial
from typing import Any, Final

import gevent
from gevent.pool import Group
from locust.runners import STATE_INIT, STATE_RUNNING, STATE_SPAWNING, MasterRunner, Runner, WorkerRunner

from swarmproof.records.clock import adopt_wall_clock, check_wall_clock, clock_name, read_clock
from swarmproof.records.clocks import CLOCKS_JSON, UNMEASURED_ERROR_NS, ClockMeasurement, ClockOffset, write_clocks
from swarmproof.records.run.load_info import LoadInfo, WorkerClock
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.storage.appending import error_name, note_stopped

CLOCK: Final = "swarmproof_clock"

OFTEN_S: Final = 0.5
OFTEN_FOR_S: Final = 10.0
RARELY_S: Final = 10.0
_RARE_ROUNDS: Final = round(RARELY_S / OFTEN_S)
#: All workers together give about so many answers at the quick pace, so a large fleet soon changes to the slow one.
_EARLY_ANSWERS: Final = 1000
#: A worker learns its offset with the second question, and a better one with the third.
_MIN_EARLY_ANSWERS: Final = 3
#: The master reads the answers to so many questions before it asks more. Unread, they would seem to have been slow.
_QUESTIONS_AT_ONCE: Final = 10
_PAUSE_S: Final = 0.002


class MasterClocks:
    """The master's side: polls the workers' clocks during a test, and keeps ``clocks.json`` up to date."""

    def __init__(self, runner: MasterRunner) -> None:
        self._runner = runner
        self._run: RunDirectory | None = None
        self._measured: dict[str, ClockMeasurement] = {}
        self._shared: set[str] = set()
        self._offsets_ns: dict[str, int] = {}  # by Locust's id of the worker
        self._answers: Counter[str] = Counter()  # likewise
        self._written: dict[str, ClockOffset] = {}
        self._clock_name = clock_name()
        self._background = Group()
        runner.register_message(CLOCK, self._on_answer)

    def start(self, run: RunDirectory) -> None:
        self._background.kill()
        self._run = run
        self._measured, self._shared, self._answers, self._written = {}, set(), Counter(), {}
        self._background.spawn(self._ask)

    def stop(self) -> None:
        """Stop asking, and write the answers so far. It may be called again."""
        self._background.kill()
        self._write()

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
        rounds: Counter[str] = Counter()  # per worker, so that one which joins late is also polled often
        for number in itertools.count():
            for asked, worker in enumerate(self._due(number, rounds), 1):
                now_ns = time.monotonic_ns()
                question = {
                    "asked_ns": now_ns,
                    "wall_ns": wall_ns + now_ns - began_ns,
                    "clock": self._clock_name,
                    "offset_ns": self._offsets_ns.get(worker),
                }
                self._runner.send_message(CLOCK, question, client_id=worker)
                if not asked % _QUESTIONS_AT_ONCE:
                    gevent.sleep(_PAUSE_S)
            gevent.sleep(OFTEN_S)
            # An earlier offset is still right within its bound, so only a new worker's is urgent.
            if len(self._measured) + len(self._shared) > len(self._written) or not number % _RARE_ROUNDS:
                self._write()

    def _due(self, number: int, rounds: Counter[str]) -> list[str]:
        """Return the workers to ask in this round. The rare questions are spread over the rounds."""
        active = (STATE_INIT, STATE_SPAWNING, STATE_RUNNING)
        workers = [client.id for client in self._runner.clients.all if client.state in active]
        rounds.update(workers)
        wanted = max(_MIN_EARLY_ANSWERS, _EARLY_ANSWERS // max(1, len(workers)))
        return [
            worker
            for place, worker in enumerate(workers, number)
            if not place % _RARE_ROUNDS or (rounds[worker] * OFTEN_S <= OFTEN_FOR_S and self._answers[worker] < wanted)
        ]

    def _on_answer(self, msg: Any, **_: Any) -> None:
        heard_ns = time.monotonic_ns()
        data = msg.data
        process = str(data.get("process") or "")
        asked_ns, their_ns = data.get("asked_ns"), data.get("now_ns")
        if self._run is None or not process or type(asked_ns) is not int or type(their_ns) is not int:
            return
        self._answers[msg.node_id] += 1
        if data.get("clock") == self._clock_name:
            self._shared.add(process)
        else:
            self._measured.setdefault(process, ClockMeasurement()).add(asked_ns, their_ns, heard_ns)
            if (offset := self._measured[process].offset).error_ns < UNMEASURED_ERROR_NS:
                self._offsets_ns[msg.node_id] = offset.offset_ns

    def _write(self) -> None:
        if self._run is not None and (offsets := self.offsets) != self._written:
            self._written = offsets
            try:
                write_clocks(self._run, offsets)
            except OSError as error:
                note_stopped(self._run.file(CLOCKS_JSON), error_name(error))


def _on_question(runner: Runner, process: Callable[[], str], msg: Any, **_: Any) -> None:
    """In a worker: adopt the master's wall clock, and reply with the local monotonic time."""
    if wall_ns := msg.data.get("wall_ns"):
        offset_ns = 0 if msg.data["clock"] == clock_name() else msg.data["offset_ns"]
        if offset_ns is not None:
            adopt_wall_clock(msg.data["asked_ns"] + offset_ns, wall_ns)
        check_wall_clock(wall_ns)
    if name := process():
        data = {"asked_ns": msg.data["asked_ns"], "now_ns": time.monotonic_ns(), "clock": clock_name()}
        runner.send_message(CLOCK, data | {"process": name})


def _check_by_spawn_message(runner: WorkerRunner) -> None:
    """Check the wall clock against the spawn message: records may be written before the master's first poll."""
    if sent_s := runner.last_received_spawn_timestamp:
        check_wall_clock(int(sent_s * 1e9))


def attach(runner: Runner, process: Callable[[], str]) -> MasterClocks | None:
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
