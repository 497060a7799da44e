"""Every observation is explained, decides the verdict, or is shown beside it."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmproof.judge import judge, judge_file
from swarmproof.judge.exports import write_export
from swarmproof.judge.kinds.table import KINDS
from swarmproof.judge.observations.tolerances import parse_tolerance, tolerance_names
from swarmproof.judge.verdict import NOTHING_CLAIMED
from swarmproof.records.measurements.evidence import KINDS_KEPT, Evidence
from swarmproof.records.measurements.latency import FAILED
from swarmproof.records.run.faults import append_fault
from swarmproof.records.run.load_info import LOST_WORKERS_TOLERANCE
from swarmproof.records.run.load_kinds import RESENT_REQUEST
from swarmproof.records.run.observations import Observation, append_observation
from swarmproof.report.result import result_of
from swarmproof.report.stored_verdict import StoredVerdict
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.schema import parse_plan
from tests.judge.checks.cases.evidence import NOW, a_run, answered
from tests.judge.synthetic import S, fault


def effects(run):
    return [(one["kind"], one["effect"]) for one in judge(run).to_json()["observations"]]


def with_failures(root, failed=185, **facts):
    recorder = answered("GET /", 225 - failed)
    for _ in range(failed):
        recorder.record("GET /", NOW + S, NOW + S, NOW + S + 1000, FAILED)
    run = a_run(root, recorder)
    run.update_json("run.json", facts)
    return run


def test_a_kind_without_a_rule_makes_the_run_unknown_whoever_reports_it(tmp_path):
    assert judge(a_run(tmp_path / "healthy", answered())).verdict == "valid"
    of_supervisor = a_run(tmp_path / "supervisor", answered())
    append_observation(of_supervisor, Observation("smoke", "db", "db is smoking"))
    evidence = Evidence()
    evidence.observe("smoke", "db", "db is smoking")
    for run in (of_supervisor, a_run(tmp_path / "users", answered(), evidence)):
        assert (judge(run).verdict, effects(run)) == ("unknown", [("smoke", "unknown")])


@pytest.mark.further(keep=17)
@pytest.mark.parametrize("kind", [name for name, kind in KINDS.items() if kind.is_observation])
@pytest.mark.parametrize(("from_s", "to_s", "is_within"), [(2.5, 4, True), (0.5, 3, False), (3, 60, False)])
def test_a_fault_explains_only_what_lies_between_it_and_its_deadline(tmp_path, kind, from_s, to_s, is_within):
    run = a_run(tmp_path, answered())
    append_fault(run, fault(1, 2.0, NOW))
    append_observation(run, Observation(kind, "x", "it happened", NOW + int(from_s * S), NOW + int(to_s * S)))
    (found,) = [one for one in judge(run).to_json()["observations"] if one["subject"] == "x"]
    rule = KINDS[kind]
    could_cause_it = rule.by_fault and not rule.by_command_only
    assert found["effect"] == ("explained" if is_within and could_cause_it else rule.effect)


@pytest.mark.further(keep=6)
@pytest.mark.parametrize("kind", [name for name, kind in KINDS.items() if kind.is_observation])
def test_each_kind_has_its_effect_unless_its_subject_is_tolerated(tmp_path, kind):
    rule, run = KINDS[kind], a_run(tmp_path, answered())
    subject = next(iter(rule.timing_subjects), "mine")
    append_observation(run, Observation(kind, subject, "it happened"))
    run.update_json("run.json", {"tolerate": [f"{name}{{other}}" for name in tolerance_names()]})
    verdict = judge(run)
    assert verdict.verdict == {"noted": "valid"}.get(rule.effect, rule.effect)
    assert result_of(StoredVerdict.from_json(verdict.to_json())).colour != "valid"
    # The tolerances of lost workers and of lag take no subject.
    mine = [name if name in (LOST_WORKERS_TOLERANCE, "lag") else f"{name}{{{subject}}}" for name in tolerance_names()]
    run.update_json("run.json", {"tolerate": mine})
    assert effects(run) == [(kind, "explained" if rule.tolerances else rule.effect)]


@pytest.mark.parametrize(
    ("facts", "is_clean"),
    [
        ({}, False),
        ({"thresholds": {"p99": "< 1s"}}, False),
        ({"thresholds": {"fail_ratio": "< 90%"}}, True),
        ({"thresholds": {"fail_ratio{GET /}": "< 90%"}}, True),
        ({"tolerate": ["overload"]}, True),
        ({"tolerate": ["failures{GET /}"]}, True),
        ({"tolerate": ["failures{GET /other}"]}, False),
    ],
)
def test_failed_requests_are_no_clean_pass_unless_the_user_allowed_them(tmp_path, facts, is_clean):
    result = result_of(StoredVerdict.from_json(judge(with_failures(tmp_path, **facts)).to_json()))
    assert (result.exit_code, result.colour == "valid") == (0, is_clean)
    assert ("185 of 225" in result.reason.partition("; ")[0]) != is_clean


@pytest.mark.parametrize(("facts", "says_so"), [({}, True), ({"thresholds": {"p99": "< 1s"}}, False)])
def test_the_headline_says_when_nothing_was_claimed(tmp_path, facts, says_so):
    reason = judge(with_failures(tmp_path, 0, **facts)).summary
    assert (NOTHING_CLAIMED in reason.partition("; ")[0]) == says_so


def test_an_export_keeps_the_observations(tmp_path):
    run = with_failures(tmp_path)
    append_observation(run, Observation("smoke", "db", "db is smoking", NOW + S))
    with (tmp_path / "export.jsonl").open("w") as file:
        write_export(run, file)
    assert judge_file(tmp_path / "export.jsonl").to_json()["observations"] == judge(run).to_json()["observations"]


@pytest.mark.parametrize("line", [b'{"kind": "rest', b"\xff", b"[]", json.dumps({"kind": 1}).encode()])
def test_a_damaged_line_is_an_observation_itself(tmp_path, line):
    run = a_run(tmp_path, answered())
    run.file("observations.jsonl").write_bytes(line)
    assert effects(run) == [("damaged records", "unknown")]


def test_a_flood_of_subjects_is_bounded_and_still_counted():
    worker, master = Evidence(), Evidence()
    for number in range(1000):
        worker.observe("smoke", str(number), "it smokes")
    master.add(worker.take())
    assert len(master.observed) <= KINDS_KEPT + 1
    assert sum(one.count for one in master.observations()) == 1000


@given(st.text(max_size=20) | st.from_regex(r"overload ?\{.*\}?", fullmatch=True))
def test_a_tolerance_is_refused_or_survives_being_written(text):
    try:
        tolerance = parse_tolerance(text)
    except ValueError:
        return
    assert tolerance.name in tolerance_names()
    assert parse_tolerance(str(tolerance)) == tolerance


def test_a_plan_with_a_mistyped_tolerance_is_refused():
    with pytest.raises(PlanError, match="overlod"):
        parse_plan('tolerate = ["overlod"]\n[load]\nlocustfile = "envelope"\n', "plan")


@pytest.mark.parametrize(
    ("waited_s", "others_work", "expected"),
    [(1, False, []), (5, False, ["noted"]), (15, True, ["noted"]), (15, False, ["unknown"])],
)
def test_a_request_that_never_had_a_response_is_no_clean_pass(tmp_path, waited_s, others_work, expected):
    recorder, end_ns = answered("GET /browse"), NOW + (1 + waited_s) * S
    for at_ns in range(NOW + S, end_ns, S // 10) if others_work else ():
        recorder.record("GET /browse", at_ns, at_ns, at_ns + 1000)
    recorder.cancelled("GET /pay", NOW + S, NOW + S, end_ns)
    run = a_run(tmp_path, recorder, load={"start_ns": NOW, "end_ns": end_ns})
    found = judge(run).to_json()["observations"]
    assert [one["effect"] for one in found if one["subject"] == "GET /pay"] == expected


def test_a_fault_does_not_explain_a_name_that_never_works(tmp_path):
    recorder = answered("GET /browse", 0)
    for at_ns in range(NOW, NOW + 10 * S, S // 10):
        recorder.record("GET /browse", at_ns, at_ns, at_ns + 1000)
        if at_ns > NOW + 4 * S:
            recorder.record("GET /pay", at_ns, at_ns, at_ns + 1000, FAILED)
    run = a_run(tmp_path, recorder, is_faulty=True, load={"start_ns": NOW, "end_ns": NOW + 10 * S})
    assert ("GET /pay", "unknown") in [(one["subject"], one["effect"]) for one in judge(run).to_json()["observations"]]


@pytest.mark.parametrize(("from_s", "to_s", "shown_s"), [(6, 35, 25), (6, 9, 9), (30, 35, 30)])
def test_the_absence_of_a_pod_is_shown_until_the_load_ends(tmp_path, from_s, to_s, shown_s):
    run = a_run(tmp_path, answered(), load={"start_ns": NOW, "end_ns": NOW + 25 * S})
    append_observation(run, Observation("removed pod", "db", "db is gone", NOW + from_s * S, NOW + to_s * S))
    (ruling,) = judge(run).check("services").rulings
    assert (ruling.effect, ruling.from_s, ruling.to_s) == ("unknown", from_s, shown_s)


@pytest.mark.parametrize("is_flushed", [False, True])
@pytest.mark.parametrize("causes", [("reset", "reset"), ("reset", "refused", "reset")])
def test_resends_are_given_a_cause_only_if_all_have_it(causes, is_flushed):
    process, whole = Evidence(), Evidence()
    for cause in causes:
        process.observe(RESENT_REQUEST, "toggle", f"toggle was sent again after {cause}")
        if is_flushed:
            whole.add(process.take())
    whole.add(process.take())
    (text,) = {observation.text for observation in whole.observations()}
    assert ("reset" in text, "refused" in text) == (len(set(causes)) == 1, False)
    assert whole.seconds_observed(RESENT_REQUEST).total() == len(causes)
