"""A master and a worker without sockets: whenever a report arrives, each request is in one place."""

from argparse import Namespace
from collections.abc import Iterator
from itertools import islice, product
from pathlib import Path
from string import ascii_lowercase
from types import SimpleNamespace
from typing import Any
from weakref import WeakSet

import pytest
from locust.env import Environment
from locust.stats import setup_distributed_stats_event_listeners

from swarmproof.load.fleet.distributed.lost_requests import UNKNOWN_REASON, Unreported, statistics_in
from swarmproof.load.locust_adapter.statistics import all_errors
from swarmproof.load.process.processes.statistics_reset import StatisticsResets, WorkerResets
from swarmproof.load.process.verdicts.locust_exit import fail_on_wrong_replies
from swarmproof.load.script.other_clients import LoggedRequests
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.examples.folding import MAX_TEXTS_OF_NAME
from swarmproof.records.measurements.latency import FAILED, OK, LatencyLog, LatencyRecorder
from swarmproof.records.measurements.violations import PAYLOAD, ViolationLog
from swarmproof.records.run.observations import read_observations
from swarmproof.records.run_directory import RunDirectory


def environment():
    made = Environment(parsed_options=Namespace())
    setup_distributed_stats_event_listeners(made.events, made.stats)
    return made


class Runner(SimpleNamespace):
    @property
    def errors(self) -> Any:
        return self.stats.errors


class Fleet:
    def __init__(self) -> None:
        self.master, self.worker, self.messages, self.warm_ups = environment(), environment(), [], []
        self.master.runner = Runner(
            stats=self.master.stats, send_message=lambda _, data, __: self.messages.append(data)
        )
        self.worker.runner = Runner(register_message=lambda _, listener: setattr(self, "_listener", listener))
        self.resets, follower = (
            StatisticsResets(self.master),
            WorkerResets(self.worker, lambda: self.warm_ups.append(1)),
        )
        self.worker.parsed_options = self.master.parsed_options
        for part in (self.resets, follower):
            part.listen()
            part.begin_test()

    def fail(self, times: int) -> None:
        for _ in range(times):
            self.worker.stats.log_request("GET", "/", 1, 0)
            self.worker.stats.log_error("GET", "/", "refused")

    def report(self) -> None:
        self.worker.events.report_to_master.fire(client_id="a", data=(data := {}))
        self.resets.screen("a", data)
        self.master.events.worker_report.fire(client_id="a", data=data)

    def deliver(self) -> None:
        while self.messages:
            self._listener(SimpleNamespace(data=self.messages.pop(0)))

    def counts(self) -> tuple[int, int, int]:
        """Return the requests in Locust's table, those omitted from it, and the failures of the verdict."""
        failures = sum(error.occurrences for error in all_errors(self.master))
        return self.master.stats.total.num_requests, self.resets.omitted.requests, failures


@pytest.fixture
def run(tmp_path: Path) -> RunDirectory:
    return RunDirectory.create(tmp_path, "made-up")


@pytest.mark.parametrize(("is_warm_up", "expected"), [(False, (8, 7, 15)), (True, (8, 0, 8))])
def test_reports_that_cross_a_reset_count_on_their_own_side(
    run: RunDirectory, is_warm_up: bool, expected: tuple[int, int, int]
) -> None:
    fleet = Fleet()
    fleet.fail(1)
    fleet.report()
    (fleet.resets.end_warm_up if is_warm_up else fleet.master.stats.reset_all)()
    fleet.fail(2)
    fleet.report()
    fleet.fail(4)
    fleet.deliver()
    fleet.fail(8)
    fleet.report()
    assert fleet.counts() == fleet.counts() == expected
    assert len(fleet.warm_ups) == is_warm_up
    for _ in range(2):
        fleet.resets.observe(run, 0)
    assert len(read_observations(run)) == (not is_warm_up)


def test_a_script_that_resets_a_worker_removes_no_failure() -> None:
    fleet = Fleet()
    fleet.fail(3)
    fleet.worker.stats.reset_all()
    fleet.fail(1)
    fleet.report()
    assert fleet.counts() == (1, 3, 4)


def test_a_late_report_of_the_previous_test_is_not_counted() -> None:
    fleet = Fleet()
    fleet.fail(3)
    fleet.resets.begin_test()
    fleet.report()
    assert fleet.counts() == (0, 0, 0)


@pytest.mark.parametrize(("failure", "code"), [("wrong reply", 7), ("assert", 7), ("ordinary", None)])
def test_a_reset_does_not_pass_a_load_test_with_a_failed_check(
    run: RunDirectory, failure: str, code: int | None
) -> None:
    fleet = Fleet()
    fleet.master.parsed_options.exit_code_on_error = 7
    run.prepare()
    if failure != "assert":  # a task can fail without any request
        fleet.fail(1)
        fleet.report()
    if failure == "wrong reply":
        violations = ViolationLog(run.violations_dir / "a.jsonl")
        violations.add(PAYLOAD, "GET /")
        violations.close()
    fleet.master.stats.reset_all()
    recorded: Any = SimpleNamespace(evidence=SimpleNamespace(raised=[SimpleNamespace(is_check=failure == "assert")]))
    fail_on_wrong_replies(fleet.master, run, recorded)
    assert fleet.master.process_exit_code == code


def written(log: LatencyLog, *outcomes: int) -> Any:
    recorder = LatencyRecorder()
    for outcome in outcomes:
        recorder.record("GET /a b", 10**9, 10**9, 10**9 + 12_000_000, outcome)
    return {"requests": len(outcomes), "extent": log.append(recorder.take())}


@pytest.fixture
def log(run: RunDirectory) -> Iterator[LatencyLog]:
    run.prepare()
    yield (made := LatencyLog(run.latency_dir / "worker-a.msgpack", "worker-a"))
    made.close()


def test_a_lost_workers_file_adds_only_what_it_never_reported(run: RunDirectory, log: LatencyLog) -> None:
    fleet, unreported = Fleet(), Unreported()

    def salvage() -> None:
        for delta in unreported.salvage("a", run):
            found = statistics_in(delta, fleet.master.stats)
            fleet.resets.add_unreported(found, delta["clock"][0], is_warm_up=False)

    unreported.note_recording("a", "worker-a")
    unreported.heard("a", [written(log, OK)])
    written(log, FAILED, OK)
    fleet.master.stats.reset_all()
    written(log, OK, OK, FAILED, OK)
    salvage()
    assert fleet.counts() == (4, 2, 2)
    written(log, OK)
    salvage()
    row = fleet.master.stats.get("/a b", "GET")
    assert (row.num_requests, row.num_failures, row.median_response_time, row.avg_response_time) == (5, 1, 12, 12)
    assert [error.error for error in all_errors(fleet.master)] == [UNKNOWN_REASON]


def test_periodic_resets_keep_a_bounded_number_of_texts(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(recorder, "gatherers", WeakSet())
    monkeypatch.setattr(LoggedRequests, "_schedule", lambda _: None)
    local = environment()
    resets = StatisticsResets(local)
    resets.listen()
    recorder.gatherers.discard(LoggedRequests(local.stats))
    for word in islice(product(ascii_lowercase, repeat=3), 3 * MAX_TEXTS_OF_NAME):
        local.stats.log_error("GET", "/", "".join(word))
        local.stats.reset_all()
    assert len(resets.omitted.errors) <= MAX_TEXTS_OF_NAME + 1
    assert sum(error.occurrences for error in resets.omitted.errors.values()) == 3 * MAX_TEXTS_OF_NAME
