"""Exits, restarts and failed health checks against the recovery deadline, and kills between slow writes."""

import pytest

from swarmproof.judge import judge
from swarmproof.records.measurements.latency import FAILED, OK
from swarmproof.records.measurements.latency_recorder import LatencyRecorder
from swarmproof.records.run.faults import append_fault
from swarmproof.records.run.leadership import Leader, append_leader
from swarmproof.records.run.observations import Observation, append_observation
from swarmproof.records.run.service_kinds import (
    CHANGED_WORKLOAD,
    EXIT,
    FAILED_HARNESS,
    LATE_SERVICE,
    REMOVED_POD,
    RESTART,
    UNHEALTHY,
    UNHEALTHY_AT_END,
    UNRECOVERED,
)
from tests.judge.checks.cases import evidence
from tests.judge.synthetic import MS, S, fault, simulate, write_run

START = 1000 * S


def a_run(root, *, has_fault=True, load_s=30, **facts):
    """The fault lasts from 4 s to 5 s, so its deadline is at 15 s."""
    kill = fault(1, 4.0, START)
    kill.healed_ns = START + 5 * S
    history = simulate(3, start_ns=START, seconds=8.0)
    run = write_run(root, history, faults=[kill] * has_fault, start_ns=START, facts=facts)
    run.update_json("run.json", {"load": run.read_json("run.json").get("load", {}) | {"end_ns": START + load_s * S}})
    return run


def observe(run, kind, from_s, to_s=None, subject="worker"):
    to_ns = to_s and START + to_s * S
    append_observation(run, Observation(kind, subject, f"{subject} had trouble", START + from_s * S, to_ns))


@pytest.mark.further(keep=1)
@pytest.mark.parametrize(
    ("kind", "from_s", "to_s", "settings", "verdict"),
    [
        (RESTART, 4, 7, {}, "valid"),
        (RESTART, 4, 18, {}, "invalid"),
        (RESTART, 2, 3, {}, "unknown"),
        (RESTART, 20, 21, {}, "unknown"),
        (RESTART, 20, 21, {"tolerate": ["restarts{worker}"]}, "valid"),
        (RESTART, 20, 21, {"tolerate": ["restarts{web}"]}, "unknown"),
        (EXIT, 4, None, {}, "invalid"),
        (EXIT, 4, None, {"load_s": 12}, "unknown"),
        (EXIT, 4, None, {"has_fault": False}, "unknown"),
        (UNHEALTHY, 5, 12, {}, "valid"),
        (UNHEALTHY, 5, 17, {}, "invalid"),
        (UNHEALTHY, 5, 17, {"evidence": {"recovery_within_s": 20}}, "valid"),
        (UNHEALTHY, 5, 8, {"has_fault": False}, "unknown"),
        (UNHEALTHY, 5, 20, {"has_fault": False}, "invalid"),
        (UNHEALTHY, 5, 20, {"has_fault": False, "tolerate": ["overload"]}, "valid"),
        (UNHEALTHY_AT_END, 30, 30, {}, "invalid"),
        (UNHEALTHY_AT_END, 30, 30, {"tolerate": ["overload", "restarts"]}, "invalid"),
        (UNHEALTHY_AT_END, 5, 12, {"load_s": 12}, "unknown"),
    ],
)
def test_by_the_deadline_every_service_is_healthy(tmp_path, *, kind, from_s, to_s, settings, verdict):
    run = a_run(tmp_path, **settings)
    observe(run, kind, from_s, to_s)
    check = judge(run).check("services")
    assert check.verdict == verdict
    assert [(one.subject, one.is_listed) for one in check.rulings] == [("worker", True)]


@pytest.mark.further
@pytest.mark.parametrize(
    ("figures", "tolerate", "verdict"),
    [
        ({"replaced_s": 4.0}, [], "valid"),
        ({"replaced_s": 12.0}, [], "unknown"),
        ({"unreplaced_s": 18.0}, [], "unknown"),
        ({"unreplaced_s": 18.0}, ["children"], "valid"),
    ],
)
def test_a_killed_child_must_be_replaced_by_the_deadline(tmp_path, figures, tolerate, verdict):
    run, kill = a_run(tmp_path, tolerate=tolerate), fault(1, 4.0, START)
    kill.kind, kill.figures, kill.healed_ns = "kill-child", figures, START + 22 * S
    append_fault(run, kill)
    assert {one.verdict for one in judge(run).checks if one.name == "services"} | {"valid"} == {verdict, "valid"}


@pytest.mark.further(keep=1)
@pytest.mark.parametrize(
    ("restarts", "back_off_s", "kind"),
    [([(4, 19)], 0, LATE_SERVICE), ([(4, 19)], 14, RESTART), ([(4, 19), (20, None)], 0, UNRECOVERED)],
)
def test_a_service_is_back_in_time_late_or_never(tmp_path, restarts, back_off_s, kind):
    run = a_run(tmp_path, absences=[{"service": "worker", "down_ns": START + 4 * S, "back_off_s": back_off_s}])
    for from_s, to_s in restarts:
        observe(run, RESTART, from_s, to_s)
    check = judge(run).check("services")
    assert (check.rulings[0].kind, check.verdict) == (kind, "valid" if kind == RESTART else "invalid")


def add_fault(run, number, kind, chosen, at_s):
    record = fault(number, at_s, START)
    record.kind, record.chosen, record.healed_ns = kind, chosen, record.requested_ns + S
    append_fault(run, record)


@pytest.mark.further
@pytest.mark.parametrize("kind", [CHANGED_WORKLOAD, REMOVED_POD])
@pytest.mark.parametrize(
    ("cause", "verdict"), [("rolling-restart", "unknown"), ("partition", "unknown"), ("command", "valid")]
)
def test_only_a_command_explains_what_somebody_else_did_to_a_workload(tmp_path, kind, cause, verdict):
    run = a_run(tmp_path)
    add_fault(run, 2, cause, "web", 5.0)
    observe(run, kind, 7, 8, "web")
    assert judge(run).check("services").verdict == verdict


@pytest.mark.further
@pytest.mark.parametrize(
    ("subject", "at_s", "cause"),
    [("web2", 7, "pause web2"), ("web2", 9, "pause web2"), ("web", 9, "pause web2"), ("cache", 9, "kill queue")],
)
def test_the_latest_fault_on_its_service_explains_an_observation(tmp_path, subject, at_s, cause):
    run = a_run(tmp_path, targets=[{"name": "web", "members": [{"name": "web2"}]}])
    for number, one in enumerate([("pause", "web2", 6.0), ("kill", "queue", 8.0), ("term", "web2", 12.0)], 2):
        add_fault(run, number, *one)
    observe(run, UNHEALTHY, at_s, 13, subject)
    assert [one.explained_by for one in judge(run).check("services").rulings] == [f"the fault {cause}"]


@pytest.mark.further
def test_a_tolerance_for_a_service_covers_its_replicas(tmp_path):
    run = a_run(tmp_path, tolerate=["restarts{web}"], targets=[{"name": "web", "members": [{"name": "web2"}]}])
    observe(run, RESTART, 20, 21, "web2")
    assert judge(run).check("services").verdict == "valid"


@pytest.mark.further
def test_a_service_is_not_blamed_when_the_harness_failed(tmp_path):
    run = a_run(tmp_path)
    observe(run, UNHEALTHY_AT_END, 30, 30)
    observe(run, FAILED_HARNESS, 6, subject="links")
    assert judge(run).check("services").verdict == "unknown"


@pytest.mark.further
def test_a_death_in_an_older_run_is_still_unknown(tmp_path):
    run = a_run(tmp_path, unexpected_deaths=["worker died: it exited with code 1", "n2 died: SIGSEGV"])
    observe(run, RESTART, 4, 5)
    rulings = judge(run).check("services").rulings
    assert [(one.subject, one.effect) for one in rulings] == [("n2", "unknown"), ("worker", "explained")]


@pytest.mark.further
@pytest.mark.parametrize(("at_s", "effects"), [(5, []), (20, ["noted"])])
def test_a_new_leader_without_a_fault_is_noted(tmp_path, at_s, effects):
    run = a_run(tmp_path)
    for change in ((START - S, "n1", 1), (START + at_s * S - 1, None, 1), (START + at_s * S, "n2", 2)):
        append_leader(run, Leader(change[0], "raft", *change[1:]))
    assert [one["effect"] for one in judge(run).to_json()["observations"] if one["check"] == "services"] == effects


@pytest.mark.further
@pytest.mark.parametrize(
    ("is_slow", "before", "facts", "verdict"),
    [
        (True, {}, {}, "valid"),
        (True, {}, {"evidence": {"writes_before_kill": 1}}, "unknown"),
        (False, {}, {}, "unknown"),  # fast users that stalled
        (False, {"hides_commits": True}, {}, "valid"),
    ],
)
def test_a_kill_may_fall_between_two_slow_writes(tmp_path, is_slow, before, facts, verdict):
    kill = fault(1, 4.0, START)
    kill.before |= before

    def is_kept(operation):
        if operation.op == "get" or operation.return_ns is None:
            return True
        since_kill = operation.return_ns - kill.requested_ns
        return 300 * MS < since_kill % S < 400 * MS if is_slow else abs(since_kill) > 500 * MS

    history = list(filter(is_kept, simulate(3, start_ns=START, seconds=8.0)))
    check = judge(write_run(tmp_path, history, faults=[kill], start_ns=START, facts=facts)).check("faults")
    assert check.verdict == verdict
    assert bool(check.not_checked) == (is_slow and verdict == "valid")


@pytest.mark.parametrize(
    ("outcomes", "verdict"),
    [
        ({0: OK, 5: OK, 15: OK, 20: OK}, "valid"),
        ({0: OK, 1: OK, 2: OK, 3: OK, 4: OK, 5: OK, 15: OK, 16: OK}, "unknown"),  # they stalled
        ({0: OK, 5: FAILED, 15: OK, 20: OK}, "unknown"),
    ],
)
def test_a_fault_may_fall_between_two_slow_requests(tmp_path, outcomes, verdict):
    recorder, now = LatencyRecorder(), evidence.NOW
    for second, outcome in outcomes.items():
        recorder.record("GET /", now + second * S, now + second * S, now + second * S + MS, outcome)
    run = evidence.a_run(tmp_path, recorder)
    append_fault(run, fault(1, 9.5, now))
    assert judge(run).check("faults").verdict == verdict
