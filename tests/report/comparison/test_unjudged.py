"""What the observations cannot judge does not pass if the whole runs show it far beyond the limit."""

from collections.abc import Callable
from pathlib import Path

import numpy as np
import pytest

from swarmproof.records.measurements import latency
from swarmproof.records.run.run_info import Pairing, RunInfo, update_run_info
from swarmproof.report.comparison import estimates
from swarmproof.report.comparison.comparing import compare
from swarmproof.report.comparison.gate import FAILED, KEPT, UNKNOWN, read_change
from swarmproof.report.comparison.sequential import SequentialGate
from swarmproof.report.contents import Contents
from tests.report.comparison.gates import judged
from tests.report.comparison.paired_runs import FIRST_S, GATE, Pair, S

NAME = "POST /b"
#: Takes whether it is the new build, and the second. Returns the milliseconds and the outcome of each request.
type Script = Callable[[bool, int], list[tuple[float, int]]]

paired_or_not = pytest.mark.parametrize("is_paired", [True, False], ids=["paired", "separate"])


def sent(number: int, took_ms: float = 10, outcome: int = latency.OK) -> list[tuple[float, int]]:
    return [(took_ms, outcome)] * number


def runs_of(root: Path, script: Script, *, is_paired: bool = True, others: int = 30) -> list[Contents]:
    pair, rng = Pair(root, 0, {}), np.random.default_rng(0)
    if not is_paired:
        update_run_info(pair.runs[1], RunInfo(pairing=Pairing(id="other")))
    for second in range(60):
        for side, recorder in enumerate(pair.recorders):
            for name, requests in (("GET /a", sent(others)), (NAME, script(bool(side), second))):
                for took_ms, outcome in requests:
                    end_ns = (FIRST_S + second) * S + int(rng.integers(S))
                    begun_ns = end_ns - int(took_ms * 1e6 * rng.lognormal(0, 0.02))
                    recorder.record(name, begun_ns, begun_ns, end_ns, outcome)
        pair.load_a_second()
    return pair.finish()


def verdict(limit: str, runs: list[Contents]) -> tuple[str, list[str]]:
    found = judged(limit, *runs)
    return found.outcome, [one.name for one in found.names if one.outcome in (UNKNOWN, FAILED)]


@paired_or_not
@pytest.mark.parametrize(("ratio", "outcome"), [("fail_ratio", latency.FAILED), ("unknown_ratio", latency.UNKNOWN)])
@pytest.mark.parametrize(("before", "after", "expected"), [(0, 37, (UNKNOWN, [NAME])), (2, 4, (KEPT, []))])
def test_logins_that_clearly_fail_more_do_not_pass(tmp_path, is_paired, *, ratio, outcome, before, after, expected):
    def script(is_new, second):
        bad = after if is_new else before
        return (sent(bad, outcome=outcome) + sent(100 - bad))[second::4] * (second < 4)

    assert verdict(f"{ratio}{{*}} > +1%", runs_of(tmp_path, script, is_paired=is_paired)) == expected


@pytest.mark.parametrize(("failing", "passes"), [(range(1, 60, 5), False), ([31], True)])
def test_a_sparse_name_that_clearly_fails_more_does_not_pass(tmp_path, failing, passes):
    def script(is_new, second):
        return sent(second % 10 < 7, outcome=latency.FAILED if is_new and second in failing else latency.OK)

    assert (judged("fail_ratio{*} > +1%", *runs_of(tmp_path, script, is_paired=False)).outcome == KEPT) == passes


@paired_or_not
@pytest.mark.parametrize(
    ("metric", "slow", "took_ms", "expected"),
    [
        ("p50", 9, 100, (UNKNOWN, [NAME])),
        ("p50", 6, 100, (UNKNOWN, [NAME])),
        ("p50", 9, 15, (UNKNOWN, [NAME])),
        ("p95", 2, 100, (UNKNOWN, [NAME])),
        ("p50", 2, 100, (KEPT, [])),
        ("p95", 0, 10, (KEPT, [])),
    ],
)
def test_quick_requests_do_not_hide_slow_logins(tmp_path, is_paired, *, metric, slow, took_ms, expected):
    def script(is_new, second):
        return (sent(slow, took_ms if is_new else 10) + sent(10 - slow)) * (second < 8)

    assert verdict(f"{metric}{{*}} > +10%", runs_of(tmp_path, script, is_paired=is_paired)) == expected


def test_one_stall_passes_with_its_times(tmp_path):
    found = judged(GATE, *runs_of(tmp_path, lambda is_new, second: sent(20 * (second == 1), 40 if is_new else 10)))
    assert (found.outcome, "baseline" in found.names[1].text) == (KEPT, True)


@pytest.mark.parametrize(
    ("has_outage", "took_ms", "expected"),
    [(True, 900, UNKNOWN), (True, 100, UNKNOWN), (True, 14, UNKNOWN), (True, 10, KEPT), (False, 900, KEPT)],
)
def test_a_paired_ratio_agrees_with_the_whole_runs(tmp_path, has_outage, took_ms, expected):
    def script(is_new, second):
        return sent(30, took_ms if is_new == has_outage and second == 33 else 10)

    runs = runs_of(tmp_path, script, others=0)
    found, row = judged("p99 > +10%", *runs), compare(*runs).operations[0].percentiles[2]
    assert found.outcome == expected
    assert row.ratio == pytest.approx(found.run / found.base, rel=0.03)


@paired_or_not
@pytest.mark.parametrize(
    ("base_s", "run_s", "expected"),
    [
        (range(60), range(30), (UNKNOWN, [NAME])),
        (range(60), [*range(20), *range(40, 60)], (UNKNOWN, [NAME])),
        (range(60), range(60), (KEPT, [])),
        (range(15), range(12), (KEPT, [])),
    ],
    ids=["stops", "pauses", "goes on", "logins end sooner"],
)
def test_a_name_that_stops_does_not_pass(tmp_path, is_paired, base_s, run_s, expected):
    def script(is_new, second):
        seconds = run_s if is_new else base_s
        return sent(180 // len(seconds) if len(seconds) < 20 else 10) * (second in seconds)

    assert verdict(GATE, runs_of(tmp_path, script, is_paired=is_paired)) == expected


@paired_or_not
@pytest.mark.parametrize(("number", "expected"), [(0, (UNKNOWN, [NAME])), (2, (KEPT, []))])
def test_a_vanished_name_does_not_pass_a_high_percentile(tmp_path, is_paired, number, expected):
    runs = runs_of(tmp_path, lambda is_new, _: sent(number if is_new else 2), is_paired=is_paired)
    assert verdict("p99{*} > +10%", runs) == expected


def test_a_look_without_new_observations_repeats_no_test(tmp_path, monkeypatch):
    pair = Pair(tmp_path, 1, {"GET /a": 10})
    for _ in range(30):
        pair.load_a_second()
    gate = SequentialGate([read_change(GATE)], *pair.runs)
    first = gate.look()
    monkeypatch.setattr(estimates, "bounds", None)
    assert gate.look() == first
    pair.finish()
