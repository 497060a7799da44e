"""No request escapes a window, a phase, the warm-up or a comparison. The requests are given one by one."""

from pathlib import Path

import pytest

from swarmproof.core.exit_codes import EXIT_THRESHOLD, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.judge import judge
from swarmproof.judge.case import Case
from swarmproof.judge.checks import observations
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.history import read_history
from swarmproof.judge.kinds import FAILED_REQUESTS
from swarmproof.judge.limit_language.limits import PHASES, split_limits
from swarmproof.records.measurements.latency import FAILED, OK, LatencyRecorder, LatencyStore
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.comparison.gate import exit_code, judge_changes, read_change
from swarmproof.report.contents import Contents
from swarmproof.report.reading import read_contents
from tests.judge.checks.cases.evidence import NOW, a_run
from tests.judge.outages.simulator.sketch import Sketch
from tests.judge.synthetic import S

PER_S = 20
ZERO = 1000 * S


def requests(begin_ns, numbers, fails=(), slow=(), silent=()):
    """Request `number` ends `number / PER_S` seconds after the begin."""
    recorder = LatencyRecorder()
    for number in set(numbers) - set(silent):
        end_ns = begin_ns + number * S // PER_S
        due_ns = end_ns - (2 * S if number in slow else S // 100)
        recorder.record("GET /", due_ns, due_ns, end_ns, FAILED if number in fails else OK)
    return recorder


def case_of(limits, *, begin_ns=ZERO, faults=(), warm_up=0, tolerate=(), **trouble):
    """Ten seconds of load. `faults` are pairs of seconds; `warm_up` is a number of requests."""
    store = LatencyStore(None, begin_ns, begin_ns + 10 * S)
    if warm_up:
        store.end_warm_up(begin_ns + warm_up * S // PER_S)
        store.add(requests(begin_ns, range(warm_up), **trouble).take() | {"warm_up": True})
    store.add(requests(begin_ns, range(warm_up, 10 * PER_S), **trouble).take())
    times = [[begin_ns + int(at_s * S) for at_s in fault] for fault in faults]
    records = [
        FaultRecord(number, "pause", "db", "db", took_effect=True, requested_ns=at, effect_ns=at, healed_ns=until)
        for number, (at, until) in enumerate(times, 1)
    ]
    facts = {"thresholds": split_limits(limits), "tolerate": list(tolerate)}
    return Case(read_history(()), latency=store, faults=records, facts=facts)


def verdict(limits, **run):
    return thresholds.assess(case_of(limits, **run)).verdict


def has_noted_failures(case):
    check = observations.assess(case)
    return check is not None and any(one.kind == FAILED_REQUESTS for one in check.observations)


@pytest.mark.parametrize("begin_ms", [0, 100, 500, 900])
@pytest.mark.parametrize("window_s", [1, 5, 9])
def test_the_first_and_the_last_request_are_in_a_window(begin_ms, window_s):
    begin_ns = ZERO + begin_ms * S // 1000
    for limit in (f"max over {window_s}s < 1s", f"fail_ratio over {window_s}s <= 0"):
        assert verdict(limit, begin_ns=begin_ns) == "valid"
        for number in (0, 10 * PER_S - 1):
            assert verdict(limit, begin_ns=begin_ns, fails=[number], slow=[number]) == "missed"


def test_a_sliver_of_a_second_is_no_window():
    assert verdict("fail_ratio over 1s < 10%", begin_ns=ZERO + S // 20, fails=[10 * PER_S - 1]) == "valid"


def test_every_request_is_in_exactly_one_phase():
    run = {"begin_ns": ZERO + S // 3, "faults": [(2, 3), (7, 8)]}
    for number in [None, *range(0, 10 * PER_S, 7)]:
        found = [verdict(f"fail_ratio {phase} faults <= 0", fails=[number], **run) for phase in PHASES]
        assert found.count("missed") == (number is not None)


def test_the_time_between_faults_does_not_hide_what_follows_the_last():
    limit = "fail_ratio after faults < 10%"
    assert verdict(limit, faults=[(1, 1.5), (8, 8.5)], fails=range(195, 200)) == "missed"
    assert verdict(limit, faults=[(1, 1.5), (8, 10)]) == "missed"
    assert verdict(limit, faults=[(1, 1.5), (8, 8.5)], fails=range(160, 170)) == "valid"


@pytest.mark.parametrize(
    ("limit", "run", "is_noted"),
    [
        ("fail_ratio < 10%", {}, False),
        ("fail_ratio >= 0", {}, True),
        ("fail_ratio < 10%", {"warm_up": 10}, False),
        ("fail_ratio < 10%", {"warm_up": 80}, True),
        ("", {"warm_up": 80}, True),
        ("", {"warm_up": 80, "tolerate": ["failures{GET /}"]}, False),
        ("", {"warm_up": 80, "faults": [(1, 3)]}, False),
    ],
)
def test_failures_are_noted_unless_something_covers_them(limit, run, is_noted):
    assert has_noted_failures(case_of(limit, fails=range(40, 45), **run)) == is_noted


@pytest.mark.parametrize(("from_s", "holds"), [(0, True), (2, False)])
def test_the_warm_up_excuses_a_cold_start_but_no_outage(from_s, holds):
    world = Sketch(0).breaks("fails", from_s, 6).users("GET /", 10)
    world.load["warm_up_end_ns"] = world.ns(8)
    assert thresholds.evaluate(world.case(), "recovery", "< 1s")[1] == holds


def judged(root, facts=None, **trouble):
    root.mkdir()
    run = a_run(root, requests(NOW, range(30 * PER_S), **trouble), load={"start_ns": NOW, "end_ns": NOW + 30 * S})
    run.update_json("run.json", facts or {})
    judge(run)
    return read_contents(run)


def gate(base, run, *limits):
    return exit_code(judge_changes(list(map(read_change, limits)), base, run))


@pytest.mark.further(keep=2)
@pytest.mark.parametrize(
    ("trouble", "own_code", "code"),
    [
        ({}, 0, EXIT_VALID),
        ({"fails": [100, 300]}, 0, EXIT_VALID),
        ({"facts": {"thresholds": {"p50": "< 1ms"}}}, 4, EXIT_VALID),
        ({"fails": range(0, 600, 20), "facts": {"thresholds": {"fail_ratio": "< 6%"}}}, 0, EXIT_VALID),
        ({"fails": range(0, 600, 20)}, 0, EXIT_UNKNOWN),
        ({"fails": range(0, 600, 2)}, 0, EXIT_UNKNOWN),
        ({"fails": range(0, 600, 2), "facts": {"tolerate": ["failures"]}}, 0, EXIT_UNKNOWN),
        ({"fails": range(100, 600)}, 1, EXIT_UNKNOWN),
        ({"fails": range(545, 600)}, 2, EXIT_UNKNOWN),
        ({"fails": range(100, 600), "slow": range(600)}, 1, EXIT_THRESHOLD),
    ],
)
def test_a_gate_passes_only_a_sound_run(tmp_path, trouble, own_code, code):
    base, run = judged(tmp_path / "a"), judged(tmp_path / "b", **trouble)
    assert (run.result.exit_code, gate(base, run, "p50 > +10%", "rate < -5%")) == (own_code, code)
    assert gate(run, base, "p50 > +10%") == EXIT_VALID  # a repair passes


def test_a_gate_does_not_pass_a_run_that_fails_as_much_as_its_base(tmp_path):
    run = judged(tmp_path / "a", fails=range(0, 600, 2))
    assert gate(run, run, "p50 > +10%") == EXIT_UNKNOWN
    assert gate(run, run, "p50 > +10%", "fail_ratio > +1%") == EXIT_VALID


@pytest.mark.parametrize(
    ("limit", "seconds", "silent", "figures"),
    [("p50", 8, (), "for 8 s"), ("p99", 20, (), "has 400"), ("p50", 30, range(200, 400), "from 12 s to 18 s")],
)
def test_an_inconclusive_gate_names_what_is_lacking(limit, seconds, silent, figures):
    runs = [Contents(RunDirectory(Path("run"))) for _ in range(2)]
    runs[0].latency.add(requests(ZERO, range(60 * PER_S)).take())
    runs[1].latency.add(requests(ZERO, range(seconds * PER_S), silent=silent).take())
    (found,) = judge_changes([read_change(f"{limit} > +10%")], *runs)
    assert (found.outcome, figures in found.text) == ("unknown", True)
