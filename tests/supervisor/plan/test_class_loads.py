"""What the supervisor and the searches make of `Load`s, given what an import of the script would report."""

from collections import Counter

import pytest

from swarmproof import PlanError
from swarmproof.commands.new.plan import plan_text
from swarmproof.core.redaction import redact_data
from swarmproof.faults.schedule import parse_fault
from swarmproof.faults.scheduling.engine import FaultProgress
from swarmproof.load.startup.arguments import LocustfileInfo
from swarmproof.records.measurements.load_account import ClassAccount
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.run_info import RunInfo
from swarmproof.report.text.printer import Printer
from swarmproof.supervisor.dry_run import print_plan
from swarmproof.supervisor.phases.rules import LoadState, decide
from swarmproof.supervisor.plan.overrides import Overrides
from swarmproof.supervisor.plan.schema import parse_plan
from swarmproof.supervisor.plan.toml import dump_toml
from swarmproof.supervisor.resolved import ResolvedPlan
from swarmproof.supervisor.search.capacity.goal import CapacityOptions, read_goal
from swarmproof.supervisor.search.variants import BasePlan, dump

HEAD = '[[target]]\nkind = "envelope"\n[load]\nlocustfile = "shop.py"\n'
KILL = '[[fault]]\nkind = "kill"\ntarget = "envelope"\nat = "10s"\nrestart_after = "2s"\n'
WISHES = CapacityOptions(["p99 < 1s"], [], None, None, None, 100, "1s", "4s")


@pytest.fixture
def plan_with(tmp_path, monkeypatch):
    def open_plan(text="", **loads):
        declared = [{"name": name, "load": load} for name, load in loads.items()]
        for name in ("defines", "checked_defines"):
            monkeypatch.setattr(ResolvedPlan, name, LocustfileInfo(list(loads), declared=declared))
        (tmp_path / "shop.py").touch()
        (tmp_path / "plan.toml").write_text(HEAD + text)
        base = BasePlan.open(str(tmp_path / "plan.toml"), Overrides())
        base.resolved.check()
        return base

    return open_plan


def test_a_plan_replaces_and_removes_single_arguments(plan_with):
    base = plan_with("[load.classes.Buyer]\nrate = 7\nstart = false", Buyer={"rate": 1, "users": 3, "start": 9})
    (group,) = base.resolved.profile.groups
    assert (group.rate_at(0), group.max_users, group.start_s) == (7, 3, 0)


@pytest.mark.parametrize(
    ("text", "named"),
    [
        ("[load.classes.Byer]\nusers = 2", "Byer.*Buyer"),
        ("[load.classes.Buyer]\nuser = 2", "line 6.*'users'"),
        ("[load.classes.Buyer]\nusers = true", "line 6"),
        ("[load.classes.Buyer]\nrate = 'fast'", "line 6"),
        ("[load.classes.Buyer]\nstart = [1]", "line 6"),
        ("[load.classes.Buyer]\nstart = true", "line 6"),
        ("[load.classes.Buyer]\niterations = 0", "line 6"),
        ("[load.classes.Buyer]\nrate = 2\niterations_per_user = 2", "iterations_per_user"),
        ("[load.classes]\nBuyer = 3", r"\[load.classes.Buyer\]"),
        ("iterations = 5\n[load.classes.Buyer]\nusers = 2", "iterations"),
        ("arrivals = 'poisson'", "rate"),
        (f"[load.classes.Buyer]\nusers = '2 for 21s'\n{KILL}", "22 s"),
        (f"[load.classes.Buyer]\nrate = 10\niterations = 210\n{KILL}", "22 s"),
    ],
)
def test_a_mistake_is_refused(plan_with, text, named):
    with pytest.raises(PlanError, match=named):
        plan_with(text, Buyer={})


@pytest.mark.parametrize(
    ("text", "load", "has_end"),
    [
        ("iterations = 5", {}, True),
        ("", {"iterations": 5}, True),
        ("arrivals = 'poisson'", {"rate": "5 for 1s"}, True),
        (f"[load.classes.Buyer]\nusers = '2 for 23s'\n{KILL}", {}, True),
        ("", {"rate": 5}, False),
        ("", {"fresh_session": True}, False),
    ],
)
def test_a_finite_load_needs_no_run_time(plan_with, text, load, has_end):
    assert bool(plan_with(text, Buyer=load).resolved.why_endless()) != has_end


def test_the_stored_plan_has_the_same_loads(plan_with):
    base = plan_with("[load.classes.Password]\nusers = '0..3 in 2s'\nstart = '1m'\nrate = false", Password={})
    stored = redact_data(dump(base.plan))["load"]["classes"]["Password"]
    assert {key: value for key, value in stored.items() if value is not None} == base.plan.load.class_loads["Password"]


def test_a_dry_run_has_a_line_for_each_class(plan_with, capsys):
    print_plan(plan_with("users = 7", Buyer={"rate": "3..41 in 9s"}, Guest={}).resolved, Printer())
    rows = [line.split() for line in capsys.readouterr().out.splitlines() if line.startswith("class")]
    assert [(row[1], *filter(str.isdecimal, row)) for row in rows] == [("Buyer", "3", "41", "9"), ("Guest", "7")]


@pytest.mark.parametrize(("argument", "is_timed"), [("iterations=5", False), ("fresh_session=True", True)])
def test_a_generated_plan_does_not_cut_a_load(tmp_path, argument, is_timed):
    (script := tmp_path / "shop.py").write_text(f"class Buyer(HttpUser):\n    load = Load({argument})")
    load = parse_plan(plan_text(script, None, None, tmp_path), "plan").load
    assert (bool(load.run_time), bool(load.warm_up)) == (is_timed, is_timed)


@pytest.mark.parametrize(
    ("load", "starts", "cause"),
    [
        ({"users": 1, "start": 300}, {}, ""),
        ({"users": "1 for 300s"}, {}, ""),
        ({"users": "1 for 100s"}, {}, "decided"),
        ({"iterations": 9}, {190: 8}, ""),
        ({"iterations": 9}, {190: 9}, "decided"),
        ({"iterations": 9}, {10: 8}, "cap"),
    ],
)
def test_the_supervisor_lets_each_class_finish(plan_with, load, starts, cause):
    info = RunInfo(load=LoadInfo(profile=plan_with(Buyer=load, Guest={"rate": 1}).profile))
    classes = {"Buyer": ClassAccount(task_starts=Counter(starts))}
    state = LoadState(200, 0, info, FaultProgress(), has_users=False, classes=classes)
    assert decide(state, lambda: None)[1].cause == cause


def test_a_variant_lets_every_class_start(plan_with):
    base = plan_with(Buyer={"users": "2 for 30s", "start": 20})
    variant = parse_plan(dump_toml(base.variant("short", [], 3)), "plan")
    assert ResolvedPlan(variant, base.folder).profile == base.profile
    assert [base.outlasts([parse_fault(f"pause envelope @{at_s}s for 1s")]) for at_s in (38, 40)] == [True, False]


def test_capacity_keeps_the_proportions_of_constant_rates(plan_with):
    goal = read_goal(plan_with(Buyer={"rate": 30}, Guest={"rate": "10 for 1m"}), WISHES)
    assert (dict(goal.shares), goal.unit, goal.by_rate) == ({"Buyer": 0.75, "Guest": 0.25}, "tasks", True)


@pytest.mark.parametrize(
    "load", [{}, {"users": 2}, {"rate": "1..2 in 5s"}, {"rate": 1, "start": 5}, {"rate": 1, "iterations": 5}]
)
def test_capacity_refuses_what_it_cannot_scale(plan_with, load):
    with pytest.raises(PlanError, match="Guest"):
        read_goal(plan_with(Buyer={"rate": 30}, Guest=load), WISHES)


@pytest.mark.parametrize("end", ['run_time = "60s"', KILL])
def test_connection_limits_include_a_scripts_load_whatever_ends_it(plan_with, end):
    assert plan_with(end, Buyer={"users": 300}, Guest={"users": 20}).resolved.class_users == 320
