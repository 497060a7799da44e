"""A worker's part in a run: it runs users, and sends their records to the master with Locust's reports."""

import contextlib
import logging
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import gevent
from locust.env import Environment
from locust.exception import RPCError

from swarmproof.load.fleet.distributed import clock_offsets
from swarmproof.load.fleet.distributed.departure import Departure
from swarmproof.load.fleet.distributed.last_reports import SILENCE_S
from swarmproof.load.fleet.distributed.loopback_targets import unreachable_ports
from swarmproof.load.fleet.distributed.master_watch import MasterWatch
from swarmproof.load.fleet.distributed.receipts import Receipts
from swarmproof.load.fleet.distributed.record_transfer import HELLO, REPORT_KEY, RESEND, USERS_START, Shipper
from swarmproof.load.fleet.distributed.worker_slots import WorkerSlots
from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.locust_adapter.run_time import before_first_users
from swarmproof.load.locust_adapter.runners import send_report, worker_of
from swarmproof.load.locust_adapter.users import set_port
from swarmproof.load.options.own import is_planned, own_option
from swarmproof.load.process.measuring.generator_health import ProcessHealth
from swarmproof.load.process.measuring.user_records import UserRecords
from swarmproof.load.process.processes.base import RunExtension
from swarmproof.load.process.processes.error_reports import send_to_master
from swarmproof.load.process.processes.statistics_reset import WorkerResets
from swarmproof.load.process.verdicts.claims import needs_records
from swarmproof.load.script.script_exit import exit_status, script_exit
from swarmproof.load.startup.run_directory import is_same_directory
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.clock import clock_name
from swarmproof.records.measurements.latency import Delta

logger = logging.getLogger("swarmproof.fleet")


class WorkerExtension(RunExtension):
    """Writes into the run directory on the master's machine, otherwise into a temporary one that it sends."""

    on_the_second = False

    def __init__(self, environment: Environment) -> None:
        self.loading: UserRecords
        super().__init__(environment, UserRecords(environment, self._ship))
        self._process = ""
        self._has_ended = self._is_exiting = False
        self._requests_before = 0  # of `test_start` listeners: Locust has counted them before the recording began
        self._exit_code = 0  # set by the locustfile during a test, and passed on to the master
        self._shipper: Shipper | None = None
        self._health = ProcessHealth()
        self._master_watch = MasterWatch("")
        self._receipts = Receipts(worker_of(environment))
        self._slots = WorkerSlots(environment, self.loading.census)
        self._departure = Departure(environment, self._slots)
        clock_offsets.attach(runner_of(environment), lambda: self._process)
        runner_of(environment).register_message(RESEND, self._on_resend)
        self._resets = WorkerResets(environment, self.end_warm_up)

    def listen(self) -> None:
        super().listen()
        self._resets.listen()
        self.environment.events.report_to_master.add_listener(self._on_report_to_master)
        self.environment.events.quitting.add_listener(self._on_quitting)
        send_to_master(self.environment)
        before_first_users(worker_of(self.environment), self._announce_users)

    def _announce_users(self) -> None:
        if self.is_recording:
            runner_of(self.environment).send_message(USERS_START, {"at_ns": time.monotonic_ns(), "clock": clock_name()})

    def _before_test_start(self, **_: Any) -> None:
        self._resets.begin_test()
        super()._before_test_start()

    def _begin(self) -> bool:
        options, settings = self.environment.parsed_options, self.settings
        process = f"worker-{self.process_id}"
        directory = Path(own_option(options, "run_dir") or "")
        if self._shipper:  # of the previous test
            self._shipper.close()
        if not (needs_records(self.environment) if settings.is_recorded is None else settings.is_recorded):
            self._shipper = None
            return False
        self._shipper, self._has_ended = Shipper(process, settings.token), False
        for user in self.environment.user_classes:
            user.host = settings.hosts.get(user.__name__, user.host)
            if port := settings.ports.get(user.__name__):
                set_port(user, port)
        if not is_same_directory(directory, settings.token):
            directory = self._shipper.local_directory()
        self._shipper.directory = directory
        self._health = ProcessHealth()
        self._master_watch = MasterWatch(settings.master_process)
        self.loading.start(directory, process)
        self._slots.start()
        self._process, self._requests_before = process, self.environment.stats.total.num_requests
        self._resets.take_removed()
        hello = {
            "process": process,
            "is_remote": self._shipper.is_remote,
            "unreachable_ports": unreachable_ports(self.environment),
        }
        runner_of(self.environment).send_message(HELLO, hello)
        return True

    def _end(self) -> None:
        """Send all remaining records now, in as many reports as it takes: the final reads wait for them."""
        self._has_ended = True
        script_exit.apply()
        if chosen := self.environment.process_exit_code:
            self._exit_code = exit_status(chosen)
            if is_planned(self.environment.parsed_options):  # the supervisor would take it for a crash
                self.environment.process_exit_code = script_exit.code = None
        self._send_remaining()

    def _on_quitting(self, **_: Any) -> None:
        """Ask the master whether it has all records. A connection that broke shortly before may have lost a report."""
        is_idle = len(runner_of(self.environment).greenlet) and not self._departure.was_in_test  # between two tests
        is_final = self._has_ended and not is_idle
        if self._receipts.wait() and is_final and (shipper := self._shipper) and shipper.is_remote:
            self._is_exiting = True
            self._send_remaining()
            if self._receipts.wait(SILENCE_S) and shipper.is_behind:
                self._send_remaining()
                self._receipts.wait()

    def _send_remaining(self) -> None:
        with contextlib.suppress(RPCError):  # the master then counts this worker as lost
            send_report(worker_of(self.environment))
            while self._shipper and self._shipper.is_behind:
                send_report(worker_of(self.environment))

    def _tick(self) -> Iterator[None]:
        if self._master_watch.has_died():
            logger.error("the master has died: stopping users, writing records and exiting")
            gevent.spawn(runner_of(self.environment).quit)  # not from the ticker, which the end of the run kills
        yield from self.loading.tick()

    def _ship(self, delta: Delta) -> None:
        if self._shipper:
            self._shipper.add(delta)

    def _on_report_to_master(self, data: dict[str, Any], **_: Any) -> None:
        if self._shipper:
            self.loading.flush()
            wants_receipt = self._is_exiting or (self._has_ended and self._shipper.is_behind)
            self._receipts.awaited += wants_receipt
            requests = data["stats_total"]["num_requests"] + self._resets.take_removed()
            counted, self._requests_before = max(0, requests - self._requests_before), 0
            data[REPORT_KEY] = self._shipper.take() | {
                "counted": 0 if self._has_ended else counted,
                "health": self._health.add(self.loading.probe.take()),
                "offered": recorder.offered.take(),
                "little": self.loading.little.take(),
                "wants_receipt": wants_receipt,
                "exit_code": self._exit_code,
                "is_last": self._has_ended and not self._shipper.is_behind,
            }

    def _on_resend(self, msg: Any, **_: Any) -> None:
        if self._shipper:
            self._shipper.rewind(msg.data)

    def _on_quit(self, **_: Any) -> None:
        if self._shipper:
            self._shipper.close()
