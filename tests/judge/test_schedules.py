"""Each `Load` is compared with what it asked for, on constructed records."""

import pytest

from swarmproof.judge import kinds
from swarmproof.judge.checks.delivery.schedules import observations_of_schedules
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.judging import verdict_of
from swarmproof.records.loads.resolution import DeclaredClass, LoadOptions, resolve
from swarmproof.records.measurements.latency import LatencyRecorder
from swarmproof.records.run.load_kinds import EARLY_END
from tests.judge.outages.simulator.sketch import Sketch

RATE, COUNTED = {"rate": "10 for 20s", "users": 5}, {"users": 5, "iterations": 200}
CAPPED = {"started": 150, "not_started": 50, "ending": "run time"}


def case_of(load, outcome, users=lambda _: 5, tolerate=(), run_time_s=60, **facts):
    world = Sketch(1, 20).users("GET /", 5, lambda: 0.5)
    complete = {"asked": 200, "started": 200, "finished": 200, "ending": "complete", "done_s": 20}
    world.load |= {
        "profile": resolve([DeclaredClass(name="Buyer", load=load)], LoadOptions()).to_json(),
        "outcomes": {} if outcome is None else {"Buyer": complete | outcome},
        "run_time_s": run_time_s,
        **facts,
    }
    world.facts["tolerate"] = list(tolerate)
    case = world.case()
    by_second = {1000 + at_s: [users(at_s)] * 2 for at_s in range(21)}
    case.latency.evidence.load.add({"Buyer": {"started": 5, "users": by_second, "requests": {"GET /": [200, 0, 0, 0]}}})
    return case


def judged(*args, **options):
    check = next(check for check in verdict_of(case_of(*args, **options)).checks if check.name == "load")
    return check.verdict, [ruling.kind for ruling in check.rulings if not ruling.explained_by]


@pytest.mark.parametrize(
    ("load", "outcome", "verdict", "kind"),
    [
        (RATE, {}, "valid", None),
        (RATE, None, "unknown", kinds.UNFINISHED_WORK),
        (RATE, {"waited_at_limit": 30}, "valid", kinds.USER_LIMIT),
        (RATE, {"waited_at_limit": 30, "dropped": 1}, "unknown", kinds.MISSED_ARRIVALS),
        (RATE, {"waited_at_limit": 30, "not_started": 6}, "unknown", kinds.MISSED_ARRIVALS),
        (RATE, {"dropped": 1}, "unknown", kinds.MISSED_ARRIVALS),
        (RATE, {"not_started": 5}, "valid", None),
        (RATE, {"cut_off": 20}, "valid", kinds.CUT_TASKS),
        (RATE, {"cut_off": 21}, "unknown", kinds.UNFINISHED_WORK),
        (RATE, {"failed_starts": 20}, "valid", kinds.FEWER_USERS),
        (RATE, {"failed_starts": 21}, "unknown", kinds.STOPPED_USERS),
        (COUNTED, {}, "valid", None),
        (COUNTED, CAPPED, "unknown", kinds.UNFINISHED_WORK),
        (COUNTED, CAPPED | {"ending": "no users"}, "unknown", kinds.UNFINISHED_WORK),
        (COUNTED, CAPPED | {"ending": "stopped", "cut_off": 5}, "valid", EARLY_END),
        (COUNTED, {"cut_off": 1}, "unknown", kinds.UNFINISHED_WORK),
        (COUNTED, {"lost": 2}, "valid", kinds.UNEVEN_LOAD),
        (COUNTED, {"lost": 21}, "unknown", kinds.DIFFERENT_LOAD),
    ],
)
def test_the_outcome_decides(load, outcome, verdict, kind):
    assert judged(load, outcome) == (verdict, [kind] if kind else [])


@pytest.mark.parametrize(("subject", "verdict"), [("", "valid"), ("{Buyer}", "valid"), ("{Admin}", "unknown")])
def test_a_cap_can_be_tolerated(subject, verdict):
    assert judged(COUNTED, CAPPED, tolerate=[f"unfinished{subject}"], run_time_s=20)[0] == verdict


@pytest.mark.parametrize(("rate", "expected"), [(7.5, []), (9, [kinds.MISSED_ARRIVALS])])
def test_that_tolerance_does_not_cover_a_backlog(rate, expected):
    assert judged({"rate": rate, "iterations": 200}, CAPPED, tolerate=["unfinished"], run_time_s=20)[1] == expected


def test_stages_beyond_the_run_time_are_noted():
    assert judged({"rate": "10 for 1m"}, {"ending": "run time"}, run_time_s=20) == ("valid", [EARLY_END])


@pytest.mark.parametrize(("running", "expected"), [(6, []), (3, [kinds.DIFFERENT_LOAD])])
def test_users_are_missing_only_while_the_stages_ask_for_them(running, expected):
    assert judged({"users": "6 for 10s", "start": 5}, {}, lambda at_s: running * (5 <= at_s < 15))[1] == expected


def test_a_class_that_a_shape_never_started():
    assert judged(RATE, {}, unstarted_shape_classes=["Admin"]) == ("unknown", [kinds.UNFINISHED_WORK])


@pytest.mark.parametrize(
    ("waited", "bound", "has_outage", "verdict"),
    [
        (20, "< 1s", False, "valid"),
        (21, "< 1s", False, "unknown"),
        (21, "< 1ms", False, "missed"),
        (45, "< 1s", True, "valid"),
        (90, "< 1s", True, "unknown"),
    ],
)
def test_a_server_that_the_limit_of_users_spared_meets_no_threshold(waited, bound, has_outage, verdict):
    world = Sketch(1, 20).kill(3, 7).breaks("hangs", 3, 7) if has_outage else Sketch(1, 20)
    world.load["profile"] = resolve([DeclaredClass(name="Buyer", load=RATE)], LoadOptions()).to_json()
    world.load["outcomes"] = {"Buyer": {"asked": 200, "started": 200, "waited_at_limit": waited}}
    world.facts["thresholds"] = {"p50": bound}
    assert thresholds.assess(world.users("GET /", 5, lambda: 0.5).case()).verdict == verdict


@pytest.mark.parametrize(
    ("name", "waited_s", "is_named"), [("GET /", 15, True), ("GET /", 1, False), ("GET /of-another-class", 15, False)]
)
def test_the_advice_on_cut_tasks_names_a_request_that_hung(name, waited_s, is_named):
    case, recorder = case_of(RATE, {"cut_off": 3}), LatencyRecorder()
    sent_ns = case.info.load.end_ns - waited_s * 10**9
    recorder.cancelled(name, sent_ns, sent_ns, case.info.load.end_ns)
    case.latency.add(recorder.take())
    (found,) = observations_of_schedules(case)
    assert (name in found.next_step) == is_named


@pytest.mark.parametrize(
    ("ending", "facts", "expected"),
    [
        ("run time", {}, ("unknown", [kinds.UNFINISHED_WORK])),
        ("stopped", {}, ("unknown", [kinds.UNFINISHED_WORK])),
        ("run time", {"tolerate": ["unfinished{Later}"]}, ("valid", [])),
    ],
)
def test_a_class_that_never_started_after_another(ending, facts, expected):
    later = DeclaredClass(name="Later", load={"users": 1, "start": "after Buyer"})
    profile = resolve([DeclaredClass(name="Buyer", load=COUNTED), later], LoadOptions()).to_json()
    outcomes = {"Buyer": {"started": 200, "finished": 200, "ending": "complete"}, "Later": {"ending": ending}}
    assert judged(COUNTED, {}, profile=profile, outcomes=outcomes, **facts) == expected
