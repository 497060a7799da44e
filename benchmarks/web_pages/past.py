"""Generates the records of the hours before a running test, with a fault and an outage every ten minutes."""

import json
from typing import Any, Final

import gevent
import numpy as np

from swarmproof.core.units import NS_PER_S, US_PER_S
from swarmproof.records.clock import read_clock
from swarmproof.records.examples.exchange import Exchange
from swarmproof.records.examples.logs import append_example_log
from swarmproof.records.examples.stored import EXAMPLES_JSONL, MAX_EXAMPLES, Example
from swarmproof.records.measurements.bursts import Ending
from swarmproof.records.measurements.histogram import Histogram
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.violations import LATE, ViolationLog
from swarmproof.records.run.fault_logs import Excerpt, LogLine, write_excerpts
from swarmproof.records.run.faults import FaultRecord, append_fault
from swarmproof.records.run.leadership import Leader, append_leader
from swarmproof.records.run.progress import ProgressWriter
from swarmproof.records.run.resources import Reading, Sample, append_samples
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.storage.appending import append_text

_FAULT_EVERY_S, _FAULT_S = 600, 5
_BUSY_NAMES, _BUSY_PER_S, _RARE_EVERY_S = 5, 200, 60
_SERVICES: Final = [f"service-{number}" for number in range(7)]
_LOG_LINE: Final = "2026-01-01T10:00:00Z ERROR order=1234 could not be stored: the connection to the database was lost"


def add_past(extension: Any, seconds: int, names: list[str]) -> None:
    """Move the start of the extension's test back, and fill the time."""
    run, now_s = extension.run, extension.start_ns // NS_PER_S
    past = range(now_s - seconds, now_s)
    faults_s = past[2 * _FAULT_S :: _FAULT_EVERY_S]
    extension.records.note_start(past.start * NS_PER_S)
    _add_requests(extension.store, past, names, {at_s + late_s for at_s in faults_s for late_s in range(_FAULT_S)})
    _add_faults(run, faults_s)
    _add_examples(run, faults_s[0] * NS_PER_S, names)
    _add_each_second(run, past, names)


def _add_requests(store: LatencyStore, past: range, names: list[str], down: set[int]) -> None:
    random, clock = np.random.default_rng(1), read_clock()
    times = {
        count: [Histogram.of(random.lognormal(8.5, 0.6, count).astype(np.int64)).pack() for _ in range(997)]
        for count in (1, _BUSY_PER_S)
    }
    for at_s in past:
        rare = names[_BUSY_NAMES + at_s % _RARE_EVERY_S :: _RARE_EVERY_S]
        ending, operations, bursts = Ending.FAILED if at_s in down else Ending.SUCCEEDED, {}, {}
        for name, count in (dict.fromkeys(names[:_BUSY_NAMES], _BUSY_PER_S) | dict.fromkeys(rare, 1)).items():
            packed = times[count][at_s % len(times[count])]
            operations[name] = {at_s: [[0, count, 0, 0] if at_s in down else [count, 0, 0, 0], packed, packed]}
            bursts[name] = {at_s: [[int(ending), count, 0, US_PER_S - 1 if count > 1 else 0]]}
        span = [at_s * NS_PER_S, (at_s + 1) * NS_PER_S - 1]
        store.add({"clock": clock, "operations": operations, "bursts": bursts, "span": span})
        gevent.sleep(0)  # a master must not lose its worker


def _add_faults(run: RunDirectory, faults_s: range) -> None:
    for number, at_s in enumerate(faults_s, 1):
        at_ns, victim = at_s * NS_PER_S, _SERVICES[number % len(_SERVICES)]
        fault = FaultRecord(number, "kill", victim, victim, took_effect=True, requested_ns=at_ns, effect_ns=at_ns)
        fault.healed_ns = at_ns + _FAULT_S * NS_PER_S
        append_fault(run, fault)
        append_leader(run, Leader(at_ns, "cluster", victim, number))
        lines = [LogLine(at_ns, _LOG_LINE)] * 50
        write_excerpts(run, number, [Excerpt(name, f"{name}.log", lines, lines, lines) for name in _SERVICES])


def _add_examples(run: RunDirectory, first_ns: int, names: list[str]) -> None:
    for number in range(MAX_EXAMPLES):
        name, at_ns = names[number % len(names)], first_ns + number
        example = Example(name, at_ns, Exchange(name, "503", f"{number} {_LOG_LINE * 5}", "HTTP 503"))
        append_text(run.file(EXAMPLES_JSONL), json.dumps(example.to_json()) + "\n")
        append_example_log(run, at_ns, _SERVICES[0], [LogLine(at_ns, _LOG_LINE)] * 20)


def _add_each_second(run: RunDirectory, past: range, names: list[str]) -> None:
    progress, violations = ProgressWriter(run), ViolationLog(run.violations_dir / "past.jsonl")
    figures = {"count": 1000, "failed": 0, "unknown": 0, "rate": 1e3, "p50_us": 5e3, "p99_us": 2e4}
    readings = dict.fromkeys(_SERVICES, Reading(0.1, 50 << 20, 1))
    for at_s in past:
        at_ns = at_s * NS_PER_S
        progress.write({"at_ns": at_ns, "dropped": 0, **figures, "operations": dict.fromkeys(names[:20], figures)})
        append_samples(run, [Sample(at_ns, at_ns + NS_PER_S, readings)])
        violations.add(LATE, names[0], at_ns=at_ns)
        violations.flush()
        gevent.sleep(0)
    progress.close()
    violations.close()
