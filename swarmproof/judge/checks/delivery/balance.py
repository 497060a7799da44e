"""Compares the independent counts of a run. A difference means that records are missing, and rules out a pass.

Each process is compared with what it wrote, so a lost worker excuses only its own difference. Then all of them are
compared with what the judge has read.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import asdict
from enum import StrEnum
from typing import Final

from swarmproof.core.listing import name_some
from swarmproof.core.message import TRY
from swarmproof.judge.case import Case
from swarmproof.judge.checks.delivery.account import WorkerLoad
from swarmproof.judge.kinds import COUNTS_DIFFER, UNRECORDED_WORKER
from swarmproof.judge.verdict import grouped, plural
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.latency.recorded_counts import counts_of_store
from swarmproof.records.run.observations import Observation
from swarmproof.records.run.phases import TERMINATED
from swarmproof.records.service.control_counts import ControlCounts, RecordedCounts


class Gap(StrEnum):
    """What the records lack. It is the subject of the observation."""

    REASONS = "reasons of failed tasks"
    TASK_ENDS = "ends of tasks"
    TASK_STARTS = "starts of tasks"
    OUTCOMES = "outcomes of requests"
    FAILURES = "failures of requests"
    WITHHELD_ERRORS = "unreported errors"
    FINAL_COUNTS = "final counts"


#: The unit of each gap, and the sentence in which its size replaces {}.
_TEXTS: Final = {
    Gap.REASONS: ("task", "{} failed without a recorded reason"),
    Gap.TASK_ENDS: ("task", "the records lack the end of {}"),
    Gap.TASK_STARTS: ("task", "the records have the end of {} that never began"),
    Gap.OUTCOMES: ("request", "the records lack the outcome of {}"),
    Gap.FAILURES: ("failure", "the records lack {} that Locust counted"),
    Gap.WITHHELD_ERRORS: ("request", "the script never reported {} that failed with catch_response=True"),
}
_USE_WITH: Final = f"put each request with catch_response=True into a with block; {TRY} shows the line"


def observations_of_counts(case: Case, latency: LatencyStore, workers: Sequence[WorkerLoad]) -> Iterator[Observation]:
    yield from incomplete_recordings(case, latency, workers)
    for gap, size in _gaps_of_run(latency).items() if _has_final_counts(case) else ():
        unit, text = _TEXTS[gap]
        step = _USE_WITH if gap is Gap.WITHHELD_ERRORS else ""
        yield Observation(COUNTS_DIFFER, gap.value, text.format(plural(size, unit)), next_step=step)


def incomplete_recordings(case: Case, latency: LatencyStore, workers: Sequence[WorkerLoad]) -> Iterator[Observation]:
    """Yield the processes whose records are absent or stop early, although the load went on."""
    yield from _of_workers(case, workers)
    if not _has_final_counts(case):
        return
    load = case.info.load
    lost = {count.process for name, count in load.worker_counts.items() if name in load.lost_workers}
    processes = latency.evidence.counts.processes
    unfinished = {name for name, counts in processes.items() if counts.recordings_ended < counts.recordings_begun}
    if unexplained := sorted(unfinished - lost):
        text = f"the records of {name_some(unexplained)} end before the load did"
        yield Observation(COUNTS_DIFFER, Gap.FINAL_COUNTS.value, text)
    # The releases that record the invocation also record the counts.
    if load.role == "standalone" and case.info.invocation.way and not processes:
        yield Observation(COUNTS_DIFFER, Gap.FINAL_COUNTS.value, "the load ran, but left no record of its requests")


def _has_final_counts(case: Case) -> bool:
    """Whether the processes should have stored them. The check `records` or `generator` reports any other run."""
    return not case.damage and case.info.load.end_ns is not None and case.info.ending.cause != TERMINATED


def withheld_responses(latency: LatencyStore) -> Iterator[str]:
    """Describe the requests that the script has kept out of the statistics, by not using their `with` block."""
    controls = [counts.control for counts in latency.evidence.counts.processes.values()]
    if count := sum(max(0, control.withheld - control.withheld_errors) for control in controls):
        yield f"{plural(count, 'request')} with catch_response=True that no with block reported"


def _gaps_of_run(latency: LatencyStore) -> Counter[Gap]:
    gaps, total = Counter[Gap](), ControlCounts()
    ended = [counts for counts in latency.evidence.counts.processes.values() if counts.recordings_ended]
    for counts in ended:
        gaps += _missing(counts.control, counts.recorded) | _unexplained(counts.control, counts.recorded)
        total.add(asdict(counts.control))
    return gaps | _missing(total, counts_of_store(latency)) if ended else gaps


def _missing(control: ControlCounts, recorded: RecordedCounts) -> Counter[Gap]:
    """Return what was counted and not recorded. The records may have more, such as a listener's exceptions."""
    ended_requests = control.sent - max(0, control.withheld) - control.greenlets_running
    gaps = {
        Gap.REASONS: max(control.tasks_raised - recorded.exceptions, control.tasks_asserted - recorded.asserts),
        Gap.TASK_ENDS: control.tasks_begun - control.greenlets_running - recorded.task_ends,
        Gap.OUTCOMES: max(ended_requests, control.locust_requests) - recorded.outcomes,
        # A client may report the stop of its user as a failure, which is recorded as a cancelled request.
        Gap.FAILURES: control.locust_failures - recorded.failures - recorded.cancelled,
        Gap.WITHHELD_ERRORS: control.withheld_errors,
    }
    return +Counter(gaps)


def _unexplained(control: ControlCounts, recorded: RecordedCounts) -> Counter[Gap]:
    """Return the recorded ends of tasks that nothing accounts for."""
    reasons = recorded.failures + recorded.refused + recorded.exceptions + control.tasks_failed_otherwise
    gaps = {Gap.REASONS: recorded.failed_tasks - reasons, Gap.TASK_STARTS: recorded.task_ends - control.tasks_begun}
    return +Counter(gaps)


def _of_workers(case: Case, workers: Sequence[WorkerLoad]) -> Iterator[Observation]:
    """Compare the master's count for each worker, which also exists for a worker that runs without swarmproof."""
    for worker in workers:
        counted = plural(worker.counted, "request")
        if worker.held is None:
            text = f"the worker {worker.name} ran without recording, so the result lacks its {counted}"
            yield Observation(UNRECORDED_WORKER, worker.name, text)
        elif not worker.is_complete and worker.name not in case.info.load.lost_workers:
            text = f"Locust counted {counted} of the worker {worker.name}, but the records hold {grouped(worker.held)}"
            step = "see in the worker's log why its records are incomplete, and run again"
            yield Observation(UNRECORDED_WORKER, worker.name, text, next_step=step)
