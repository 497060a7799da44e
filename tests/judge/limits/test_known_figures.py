"""Thresholds and tolerances, on runs whose requests are given one by one, so that the true figures are known."""

import contextlib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmproof.judge import judge
from swarmproof.judge.kinds import UNUSED_TOLERANCE, WEAK_THRESHOLD
from swarmproof.judge.limit_language.limits import ThresholdError, read_limit, split_limits
from swarmproof.records.measurements.latency import FAILED, OK, LatencyRecorder
from swarmproof.report.comparison.gate import GateError, read_change
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.overrides import Overrides, override
from swarmproof.supervisor.plan.schema import parse_plan
from swarmproof.supervisor.plan.toml import dump_toml
from swarmproof.supervisor.search.variants import BasePlan
from tests.judge.checks.cases.evidence import NOW, a_run
from tests.judge.synthetic import S

PLAN = '[load]\nlocustfile = "envelope"\nrun_time = 10\n[thresholds]\n'


def result(root, limits, *, tokens=0, failed=0, time_ms=50, **facts):
    """The exit code and the kinds noted, for 10 s of 10 requests a second, each with `tokens` events of 0 ms."""
    recorder = LatencyRecorder()
    for number in range(100):
        due_ns = NOW + number * S // 10
        end_ns = due_ns + time_ms * 1_000_000
        recorder.record("GET /", due_ns, due_ns, end_ns, FAILED if number % 10 < failed else OK)
        for _ in range(tokens):
            recorder.record("WSR token", end_ns, end_ns, end_ns, OK)
    run = a_run(root, recorder, load={"start_ns": NOW, "end_ns": NOW + 10 * S})
    run.update_json("run.json", {"thresholds": split_limits(limits) if isinstance(limits, str) else limits, **facts})
    verdict = judge(run)
    kinds = {one["kind"] for one in verdict.to_json()["observations"]}
    return verdict.exit_code, kinds & {WEAK_THRESHOLD, UNUSED_TOLERANCE}


@pytest.mark.parametrize(
    ("limits", "code"),
    [("rate>1000; rate<5000", 4), ("rate<5000; rate>1000", 4), ("rate>1; rate<5", 4), ("rate>5; rate<20", 0)],
)
def test_both_ends_of_a_range_count(tmp_path, limits, code):
    assert result(tmp_path, limits) == (code, set())


@pytest.mark.parametrize(
    "limit", ["p99<250s", "p99<250m", "max<1h", "fail_ratio<=100%", "fail_ratio<1", "rate>=0", "recovery<250"]
)
def test_a_limit_that_could_not_have_been_missed_is_noted(tmp_path, limit):
    assert result(tmp_path, limit) == (0, {WEAK_THRESHOLD})


@pytest.mark.parametrize("limit", ["p99<250ms", "p99<5", "max<9s", "fail_ratio<=0", "fail_ratio<99%", "min>1ms"])
def test_an_ordinary_limit_passes_plainly(tmp_path, limit):
    assert result(tmp_path, limit) == (0, set())


@pytest.mark.parametrize(
    "left",
    ["p95", "mean over 5s", "max{*}", "p95{GET /}", "p95{/}", "p95{request:a}", "p95{class:A, a}", "p95{task:A}"],
)
@pytest.mark.parametrize("right", ["< 500", "<=500 abort"])
def test_a_response_time_without_a_unit_is_refused_with_both_spellings(left, right):
    with pytest.raises(ThresholdError, match=r"500ms.*500s"):
        read_limit(left, right)


@pytest.mark.parametrize(
    "limit",
    ["p95<0.5", "p95<9.9", "max<1m30s", "recovery<30", "rate>500", "count>500", "max{depth}<100", "max{metric:/a}<100"],
)
def test_other_bare_numbers_are_read(limit):
    assert split_limits(limit)


@pytest.mark.parametrize(("right", "is_new", "code"), [("< 500", True, 2), ("< 500", False, 0), ("< 500ms", True, 0)])
def test_a_name_that_turns_out_to_be_a_request_needs_a_unit_except_in_a_stored_run(tmp_path, right, is_new, code):
    assert result(tmp_path, {"p95{/}": right}, needs_time_units=is_new)[0] == code


@pytest.mark.parametrize(
    "limits", [{"p99": "< 250"}, {"fail_ratio": "< 5"}, {"p99": "< 250/s"}, {"rate": "> 95%"}, {"rate": "> 100ms"}]
)
def test_a_wrong_unit_is_refused_but_a_stored_run_with_one_opens(tmp_path, limits):
    with pytest.raises(PlanError):
        parse_plan(PLAN + dump_toml(limits), "plan")
    with pytest.raises(ThresholdError):
        read_limit(*limits.copy().popitem())
    assert result(tmp_path, limits) == (0, {WEAK_THRESHOLD})


@pytest.mark.parametrize(
    ("limits", "failed", "expected"),
    [
        ("p95<10ms", 0, (4, set())),
        ("mean<10ms", 0, (4, set())),
        ("fail_ratio<5%", 1, (4, set())),
        ("rate>100", 0, (0, {WEAK_THRESHOLD})),
        ("p95{token}<10ms", 0, (4, set())),
        ("p95<60ms; rate>5; rate{token}>100; fail_ratio<1%", 0, (0, set())),
    ],
)
def test_events_without_a_time_do_not_pass_for_requests(tmp_path, limits, failed, expected):
    assert result(tmp_path, limits, tokens=30, failed=failed) == expected


@pytest.mark.parametrize(
    ("limits", "code"),
    [
        ("count>=100; count<=100; count{GET /} over 2s>=20; count over 2s<=20", 0),
        ("count>100", 4),
        ("count{GET /}<100", 4),
        ("count over 2s>20", 4),
    ],
)
def test_a_count_is_exact_and_includes_failures(tmp_path, limits, code):
    assert result(tmp_path, limits, failed=1) == (code, set())


@pytest.mark.parametrize(("subject", "noted"), [("GET /", set()), ("GET /x", {UNUSED_TOLERANCE})])
def test_a_tolerance_that_names_nothing_is_noted(tmp_path, subject, noted):
    assert result(tmp_path, "p99<1s", tolerate=[f"failures{{{subject}}}"]) == (0, noted)


@pytest.mark.parametrize(("subject", "exists"), [("raft", True), ("n2", True), ("rafts", False)])
def test_a_tolerance_for_a_service_needs_that_service(subject, exists):
    text, tolerance = PLAN + '[[target]]\nkind = "raft"', f"restarts{{{subject}}}"
    with contextlib.nullcontext() if exists else pytest.raises(PlanError):
        parse_plan(f'tolerate = ["{tolerance}"]\n{text}', "plan")
    with contextlib.nullcontext() if exists else pytest.raises(PlanError):
        override(parse_plan(text, "plan"), Overrides(tolerate=[tolerance]))


@given(st.lists(st.tuples(st.sampled_from(["rate", "p99"]), st.sampled_from(["> 1", "< 5", "< 9"])), max_size=6))
def test_no_limit_is_lost_between_the_plan_the_options_and_a_written_plan(limits):
    own, added = [" ".join(one) for one in limits[:3]], [" ".join(one) for one in limits[3:]]
    text = dump_toml({"thresholds": own, "load": {"locustfile": "envelope"}})
    plan = override(parse_plan(text, "plan"), Overrides(thresholds=added))
    base = BasePlan.open("plan", Overrides(thresholds=added), opened=("plan", parse_plan(text, "plan"), text, None))
    written = [parse_plan(dump_toml(values), "plan") for values in (base.values, base.variant("", [], 5))]
    for one in (plan, *written):
        # As earlier releases read the table.
        assert {str(read_limit(*entry)) for entry in one.thresholds.items()} == {*own, *added}


def test_a_plan_states_a_range_as_a_list():
    plan = parse_plan(PLAN + 'rate = ["> 1000", { limit = "< 5000", abort = true }]', "plan")
    assert [(one.sign, one.value, one.aborts) for one in plan.limits] == [(">", 1000, False), ("<", 5000, True)]


@pytest.mark.parametrize("text", ["rate < -100%", "fail_ratio > +100%"])
def test_a_comparison_that_cannot_fail_is_refused(text):
    with pytest.raises(GateError):
        read_change(text)
