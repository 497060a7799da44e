"""Synthetic runs, and the summary that is printed at their end."""

from collections.abc import Callable

from swarmproof.judge.verdict import Check, Examined, Verdict
from swarmproof.records.measurements.latency import FAILED, OK, LatencyRecorder, LatencyStore
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.contents import Contents
from swarmproof.report.text.console import report_lines

S, MS = 10**9, 10**6


def printed(contents: Contents) -> str:
    return "\n".join(text for _, text in report_lines(contents))


def passed(name: str, **evidence: object) -> Check:
    return Check(name, "valid", "it passed", evidence, examined=Examined(1))


def killed(
    folder, *checks: Check, during: Callable[[int], tuple[int, int]] = lambda _: (MS, FAILED), **fields
) -> Contents:
    """200 requests of 64 ms in 20 s. `during` gives the time and outcome of the 40 that meet the kill."""
    recorder, store = LatencyRecorder(), LatencyStore(None, 100 * S, 120 * S)
    for at_ns in range(100 * S, 120 * S, 100 * MS):
        took_ns, outcome = during(at_ns) if 110.5 * S <= at_ns < 114.5 * S else (64 * MS, OK)
        recorder.record("GET /", at_ns, at_ns, at_ns + took_ns, outcome)
    store.add(recorder.take())
    times = {"requested_ns": 110_500 * MS, "effect_ns": 110_500 * MS, "healed_ns": 114_500 * MS}
    fault = FaultRecord(1, "kill", "server", "server", took_effect=True, figures={"away_s": 2.0}, **times)
    contents = Contents(RunDirectory(folder), faults=[fault], latency=store, **fields)
    usual = [passed("protocol"), passed("generator"), passed("liveness", recovery={"after_s": 4.01})]
    contents.use_verdict(Verdict([*usual, *checks]))
    return contents
