"""What every Locust process does in a run: at the start of a test, once a second, and at its end.

A worker (`worker.py`) generates load and reports it. A master or local runner (`master.py`) manages the run directory
and adds up the results.
"""

import contextlib
import math
import os
import re
import secrets
import socket
import time
from collections.abc import Iterator
from typing import Any, Final

import gevent
from locust.env import Environment
from locust.exception import RPCError
from locust.runners import WorkerRunner

from swarmproof.load.control.pauses import take_pauses_now
from swarmproof.load.control.time_slices import at_once, in_turns
from swarmproof.load.locust_adapter.connections.stock_clients import wrap_connections
from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.locust_adapter.http_clients.in_flight import cancel_remaining
from swarmproof.load.locust_adapter.listeners import listeners_of, prepend_listener
from swarmproof.load.locust_adapter.runners import send_report
from swarmproof.load.locust_adapter.runtime.internal_errors import attempt, guarded
from swarmproof.load.options.run_settings import RunSettings
from swarmproof.load.process.measuring.measured_period import set_listeners_apart
from swarmproof.load.process.measuring.user_records import UserRecords
from swarmproof.load.process.processes.stop_from_task import StopFromTask
from swarmproof.load.process.verdicts.claims import needs_records
from swarmproof.load.script.background_errors import background_errors
from swarmproof.load.script.blocked_users import BlockedUsers
from swarmproof.load.script.listener_errors import listener_errors
from swarmproof.load.script.other_clients import note_ignored_http2, record_all_requests
from swarmproof.load.script.pending_checks import PendingChecks
from swarmproof.load.script.script_endings import note_iterations, watch_logged_errors
from swarmproof.load.script.script_exceptions import watch_user_code
from swarmproof.load.script.script_exit import script_exit
from swarmproof.load.tracking.internal_errors import internal_errors
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.clock import read_clock
from swarmproof.records.measurements.latency import Delta, LatencyLog
from swarmproof.records.run_directory import RunDirectory

FLUSH_EVERY_S: Final = 1.0

#: A master or local runner ticks this long after each whole second, so that the live page and the rate find the
#: previous second complete.
AFTER_THE_SECOND_S: Final = 0.02


def _new_process_id() -> str:
    """Host name and process id are not unique: a restarted container keeps both, and containers can share them."""
    host = re.sub(r"[^A-Za-z0-9_.-]", "_", socket.gethostname())
    return f"{host}-{secrets.token_hex(6)}-{os.getpid()}"


class RunExtension:
    """The base of the extension in each process. `loading` records this process's users; a master has None."""

    #: Whether ticks are aligned with whole seconds, instead of with the start of the test.
    on_the_second = True
    #: False in `swarmproof try`, which prefers a quick start to exact times.
    measures_latency = True

    def __init__(self, environment: Environment, loading: UserRecords | None) -> None:
        self.environment = environment
        self.loading = loading
        #: Identifies this process in the names of its record files.
        self.process_id = _new_process_id()
        self._ticker: Any = None
        self._inspector: Any = None
        self._blocked = BlockedUsers(runner_of(environment))
        self._pending_checks = PendingChecks()
        self._observes_users = False
        self._recorded_run: RunDirectory | None = None
        #: Whether the current test is recorded; a plain load test is not.
        self.is_recording = False
        if loading:
            wrap_connections()

    def observe_users(self) -> None:
        """Record the requests and exceptions of all user classes from now on, not only those of our clients."""
        if not self._observes_users:
            self._observes_users = True
            record_all_requests(self.environment)
            watch_user_code(self.environment)
            watch_logged_errors()
            background_errors.watch()
            background_errors.on_exit = script_exit.defer

    def listen(self) -> None:
        """Add the listeners to Locust's events."""
        events = self.environment.events
        if self.loading:
            StopFromTask(runner_of(self.environment))
        else:
            set_listeners_apart(events)
        # This runs first, so that exceptions in other listeners count for the new test and not for the previous one.
        prepend_listener(events.test_start, self._before_test_start)
        events.test_start.add_listener(self._on_test_start)
        prepend_listener(events.test_stopping, lambda **_: script_exit.note_stopping())
        events.test_stopping.add_listener(self._on_test_stopping)
        events.test_stop.add_listener(self._on_test_stop)
        events.quitting.add_listener(lambda **_: background_errors.count_all())
        events.quitting.add_listener(lambda **_: script_exit.note_quitting())
        events.quit.add_listener(self._on_quit)

    # Hooks for subclasses.

    def _begin(self) -> bool:
        """Set up a new test. Returns False if it cannot start."""
        raise NotImplementedError

    def _tick(self) -> Iterator[None]:
        """Do one second's work, in parts (see `time_slices`). If it is abandoned, the next tick does the rest."""
        raise NotImplementedError

    def _add(self, delta: Delta) -> None:
        """Add records of this process to the live figures, if it keeps any."""

    def _end(self) -> None:
        """Finish the test, after its last tick."""

    def _on_quit(self, **_: Any) -> None:
        """Clean up before the process exits."""

    # Locust's events.

    def _before_test_start(self, **_: Any) -> None:
        internal_errors.begin_test()
        listener_errors.write_to(None)
        if not recorder.is_holding:  # or else it holds the ledger blocks of this test's setups
            recorder.hold_events()
        recorder.metrics.take()  # added between tests; those of the script's `test_start` listeners count
        recorder.latency.stopped_ns = None
        if self.settings.is_recorded or needs_records(self.environment):
            self.observe_users()  # the master or the start form may only now have given a threshold

    def _on_test_start(self, **_: Any) -> None:
        if self.measures_latency:
            take_pauses_now()
        self.is_recording = self._begin()
        if self.is_recording:
            self.observe_users()
            script_exit.begin()
            self._ticker = gevent.spawn(self._tick_forever)
            if self.loading:
                recorder.warming_up = self._is_warming_up
                note_ignored_http2(self.environment.user_classes)
                self._blocked = BlockedUsers(runner_of(self.environment))
                self._inspector = gevent.spawn(self._inspect_forever)
        self._recorded_run = (recorder.run or getattr(self, "run", None)) if self.is_recording else None
        if run := self._recorded_run:
            listener_errors.write_to(lambda evidence: self._write_apart(run, {"evidence": evidence}))
            if not self.loading:
                recorder.keep_events(run, f"master-{self.process_id}", has_users=False)
        else:
            recorder.stop()

    def _on_test_stopping(self, **_: Any) -> None:
        """Mark the end of the load when the users are told to stop, however long they then take."""
        background_errors.forgive_recent()
        # The recording ends after all of the script's listeners, even those that it added after ours.
        listeners = listeners_of(self.environment.events.test_stop)
        listeners[:] = [*(one for one in listeners if one != self._on_test_stop), self._on_test_stop]
        if self.loading:
            self.loading.stopping(time.monotonic_ns())
        if self._inspector is not None:
            self._inspector.kill(block=False)
            self._inspector = None
            at_once(self._blocked.inspect())
            note_iterations(runner_of(self.environment))
            recorder.evidence.users_until_s = self._blocked.users_seen_ns // 1_000_000_000

    def _on_test_stop(self, **_: Any) -> None:
        if self._ticker is None:  # it never began or is not recorded, but Locust's page shows its last counts
            recorder.gather()
            self._report()
            return
        ticker, self._ticker = self._ticker, None
        try:
            self._pending_checks.wait()
        finally:  # Ctrl-C ends only the wait
            ticker.kill()
            self._end_recording()

    def _end_recording(self) -> None:
        background_errors.count_all()
        if self.environment.web_ui or isinstance(self.environment.runner, WorkerRunner):
            self._pending_checks.report()  # others do so after the script's listeners of `quitting`
        if self.loading:
            self.loading.busy_poll.stop()
            cancel_remaining()
            self._blocked.finish()
        recorder.metrics.end_blocks()
        at_once(self._tick())  # no replies are left to read, and a shutdown must not interrupt this
        if self.loading:
            self.loading.stop()
        else:
            recorder.stop()
        self._report()
        self._end()

    def _report(self) -> None:
        """In a worker, report now. Locust does not when a test is stopped in the web UI or a worker quits itself."""
        if isinstance(self.environment.runner, WorkerRunner):
            with contextlib.suppress(RPCError):  # the master is gone, or will count this worker as lost
                send_report(self.environment.runner)

    def _write_script_records(self) -> None:
        """Write metrics and listeners' requests while the recorder is not running, which in a master it never is."""
        if not self._recorded_run or recorder.run:
            return
        recorder.gather()
        entries = recorder.latency.take_listeners()
        if metrics := recorder.metrics.take():
            entries["metrics"] = metrics
        if entries:
            self._write_apart(self._recorded_run, entries | {"warm_up": self._is_warming_up})

    def _write_apart(self, run: RunDirectory, entries: dict[str, Any]) -> None:
        """Add to the records of a run without the recorder."""
        if not run.latency_dir.is_dir():
            return  # a remote worker has removed its temporary directory
        process = f"listeners-{self.process_id}"
        log = LatencyLog(run.latency_dir / f"{process}.msgpack", process)
        log.append(delta := {"clock": read_clock(), "operations": {}} | entries)
        log.close()
        if "evidence" not in delta:
            self._add(delta)
        self._report()

    @property
    def settings(self) -> RunSettings:
        return RunSettings.of(self.environment.parsed_options)

    @property
    def _is_warming_up(self) -> bool:
        return self.settings.is_warming_up

    def end_warm_up(self) -> None:
        self._write_script_records()
        if self.loading:
            self.loading.period.end_warm_up()

    def _tick_forever(self) -> None:
        now = time.monotonic()
        due = math.floor(now) + AFTER_THE_SECOND_S if self.on_the_second else now
        while True:
            due += FLUSH_EVERY_S
            gevent.sleep(max(0.0, due - time.monotonic()))
            attempt(background_errors.count_abandoned, None)
            attempt(lambda: in_turns(self._tick()), None)

    @guarded
    def _inspect_forever(self) -> None:
        while True:
            gevent.sleep(FLUSH_EVERY_S)
            in_turns(self._blocked.inspect())
