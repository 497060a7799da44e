"""The steps of `capacity` share one load: its users join gradually, and the verdict at its end still counts."""

import json
import math
from collections import Counter
from dataclasses import replace
from itertools import pairwise
from types import SimpleNamespace

import pytest

from benchmarks.capacity import Case, true_users
from swarmproof.faults.schedule import parse_fault
from swarmproof.judge.limit_language.limits import read_limit
from swarmproof.records.measurements.evidence import USERS_PAST_ON_START, USERS_STARTED
from swarmproof.supervisor.plan.overrides import Overrides
from swarmproof.supervisor.search.capacity import stepper
from swarmproof.supervisor.search.capacity.finder import CapacityFinder
from swarmproof.supervisor.search.capacity.goal import FAULT_AT_S, Goal
from swarmproof.supervisor.search.capacity.joining import FIRST_BATCH, UserJoining
from swarmproof.supervisor.search.capacity.loads import LevelStage
from swarmproof.supervisor.search.capacity.results import CapacityResult
from swarmproof.supervisor.search.capacity.step import CapacityStep, contents_of
from swarmproof.supervisor.search.capacity.stepper import LoadStepper
from swarmproof.supervisor.search.capacity.window import Breach
from swarmproof.supervisor.search.series import RunSeries, SeriesSettings
from swarmproof.supervisor.search.trial import SeriesTrial
from swarmproof.supervisor.search.variants import BasePlan
from tests.supervisor.search.simulated_load import System, search, simulate
from tests.supervisor.search.truth.runs import VISITOR, log_of, open_search, write_plan
from tests.support.real_runs import real_run

USERS = Goal((read_limit("p95", "< 1s"),), by_rate=False)


class Logins:
    """One user runs at first. The server completes so many logins each second."""

    def __init__(self, logins_per_s):
        self.level = self.users = self.most_starting = 1
        self.known_s, self.changes, self.added, self.logins_per_s = 100.0, [(100.0, 1)], [], logins_per_s
        self.activity = {USERS_STARTED: Counter({0: 1}), USERS_PAST_ON_START: Counter({0: 1})}
        self.contents = SimpleNamespace(latency=SimpleNamespace(evidence=self))

    @property
    def starting(self):
        return self.users - self.activity[USERS_PAST_ON_START][0]

    def change(self, level, users):
        self.added.append(users - self.users)
        self.level, self.users = level, users
        self.most_starting = max(self.most_starting, self.starting)
        return self.known_s + 0.1

    def advance(self):
        self.known_s += 1
        assert self.known_s < 1000
        self.activity[USERS_STARTED][0] = self.users
        self.activity[USERS_PAST_ON_START][0] += min(self.starting, self.logins_per_s)
        return int(self.known_s)


@pytest.mark.parametrize(
    ("logins_per_s", "users", "most_starting", "within_s"), [(3, 60, 8, 22), (10**6, 5000, 5000, 6)]
)
def test_users_join_as_quickly_as_they_can_sign_in(logins_per_s, users, most_starting, within_s):
    load = Logins(logins_per_s)
    joined = UserJoining(load, USERS).reach(users, users)
    assert (joined.level, load.starting) == (users, 0)
    assert load.most_starting <= most_starting
    assert load.known_s - 1 <= joined.at_s <= 100 + within_s


def test_users_who_think_alike_are_spread_over_their_think_time():
    load = Logins(10**6)
    UserJoining(load, USERS).reach(101, 101, spread_s=20)
    assert load.added == [5] * 20


def test_users_who_work_in_on_start_do_not_hold_up_the_search():
    load = Logins(0)
    assert UserJoining(load, USERS).reach(500, 500).at_s < 160


def test_logins_that_hung_once_are_waited_for_again():
    load = Logins(0)
    joining = UserJoining(load, USERS)
    joining.reach(5, 5)
    load.logins_per_s = 4
    load.advance()
    load.logins_per_s, began_s = 0, load.known_s
    assert joining.reach(9, 9).at_s > began_s + 30


def test_no_more_users_join_a_system_that_is_already_overloaded():
    assert UserJoining(Logins(3), USERS).reach(500, 500, stop=lambda: True).level == 1 + FIRST_BATCH


@pytest.fixture(scope="module")
def base(tmp_path_factory):
    """A plan that starts its service. No test runs it."""
    return BasePlan.open(write_plan(tmp_path_factory.mktemp("plan"), VISITOR, {"app": "queue plain 1"}), Overrides())


@pytest.mark.parametrize(
    ("name", "invalid_above", "exit_code"),
    [("read_step_so_far", math.inf, 3), ("read_step_so_far", 1, 1), ("read_step", math.inf, 3)],
)
def test_a_bug_in_the_search_is_no_pass_and_keeps_the_verdict(base, monkeypatch, name, invalid_above, exit_code):
    series, finder, _ = simulate(base, monkeypatch, System(20, invalid_above=invalid_above), "p95 < 1s", "rate")
    original = getattr(stepper, name)
    monkeypatch.setattr(stepper, name, lambda *given, **named: 1 / 0 if finder.steps else original(*given, **named))
    monkeypatch.setattr(SeriesTrial, "to_json", lambda trial: trial.exit_code)
    assert series.conduct(finder.search, lambda: CapacityResult(finder, series).summary()) == exit_code
    result = json.loads((series.folder / "summary.json").read_text(encoding="utf-8"))
    assert (result["ending"], result["confirmed"], result["runs"]) == ("error", False, [int(exit_code == 1)])
    assert "ZeroDivisionError" in result["error"]
    assert name != "read_step" or result["capacity_per_s"] is None


@pytest.mark.parametrize("login_s", [0, 0.3])
@pytest.mark.parametrize("by", ["users", "rate"])
def test_one_load_finds_the_capacity_however_slow_the_login(base, monkeypatch, by, login_s):
    result, _, loads = search(base, monkeypatch, System(20, think_s=4, login_s=login_s), "p95 < 1s", by)
    assert (result["exit_code"], result["recovers"], len(loads)) == (0, True, 1)
    assert result["capacity_per_s"] == pytest.approx(20, rel=0.05)
    if by == "users":
        truth = true_users(Case(20, think_s=4, percent=95, limit_ms=1000))
        assert result["capacity_users"] == pytest.approx(truth, rel=0.1)


def test_a_service_that_an_overload_leaves_slow_is_started_anew(base, monkeypatch):
    said = []
    monkeypatch.setattr(RunSeries, "say", lambda _, line: said.append(line.strip()))
    result, finder, loads = search(base, monkeypatch, System(60, collapse_s=0.05), "p99 < 200ms", "rate")
    restarts = [(before, line) for before, line in pairwise(said) if line.startswith("restart: ")]
    assert len(restarts) == len(finder.restarts) > 0
    assert all((" passed" in before) == ("met the limits, but" in line) for before, line in restarts)
    assert any(finder.restarts[0] in note for note in CapacityResult(finder, finder._series)._notes())
    assert (result["capacity_per_s"], result["recovers"]) == (pytest.approx(60, rel=0.1), False)
    assert len(loads) > 1


@pytest.mark.parametrize(("capacity", "loses_threads"), [(40, False), (40, True), (57, False)])
def test_a_system_that_never_regains_a_load_has_not_recovered(base, monkeypatch, capacity, loses_threads):
    system = System(capacity, collapse_s=0.2, loses_threads=loses_threads, is_external=True)
    result, finder, _ = search(base, monkeypatch, system, "p99 < 600ms", "rate")
    assert (result["recovers"], result["confirmed"], result["exit_code"]) == (False, False, 2)
    assert (result["noisy_levels"], result["capacity_per_s"]) == ([], pytest.approx(20, rel=0.05))
    assert result["upper_per_s"] > capacity
    assert (finder.steps[-1].outcome, finder.steps[-1].trial.number) == ("failed", 2)


def test_a_restart_gives_the_capacity_after_a_collapse_that_no_drain_shows(base, monkeypatch):
    result, finder, _ = search(base, monkeypatch, System(40, collapse_s=0.2, loses_threads=True), "p99 < 600ms", "rate")
    assert (result["recovers"], result["confirmed"], result["exit_code"]) == (False, True, 0)
    assert result["capacity_per_s"] == pytest.approx(40, rel=0.05)
    assert 20 not in result["noisy_levels"]
    assert finder.restarts == [finder.lost_load]


@pytest.mark.parametrize("is_external", [False, True])
@pytest.mark.parametrize(("failures", "share"), [(1, 1), (3, 1), (1, 0.5)])
def test_a_load_that_fails_by_chance_stays_noisy(base, monkeypatch, is_external, failures, share):
    """The first confirmations fail, with that share of their throughput."""
    measure, failed = LoadStepper.measure, []

    def fail(step):
        step.breaches, step.doubt = [Breach("p99 < 600ms", "p99 is 700 ms")], ""
        step.throughput_per_s = share * step.level

    def unlucky(*arguments, **named):
        step = measure(*arguments, **named)
        if step.purpose == "confirm" and len(failed) < failures:
            failed.append(step)
            fail(step)
        return step

    monkeypatch.setattr(LoadStepper, "measure", unlucky)
    series, finder, _ = simulate(base, monkeypatch, System(20.2, is_external=is_external), "p99 < 600ms", "rate")
    finder.search()
    for step in failed:  # the end of the load has read them again
        fail(step)
    result = CapacityResult(finder, series).summary().data
    assert (result["confirmed"], result["noisy_levels"], finder.restarts) == (True, [20], [])
    assert result["recovers"] is not False


@pytest.mark.parametrize(("flaw", "exit_code"), [("invalid_above", 1), ("ends_above", 0)])
def test_separate_runs_find_the_load_that_spoils_a_run(base, monkeypatch, flaw, exit_code):
    result, finder, _ = search(base, monkeypatch, System(100, **{flaw: 50}), "p99 < 200ms", "rate")
    assert (result["exit_code"], result["confirmed"]) == (exit_code, True)
    assert 38 < result["capacity_per_s"] <= 50
    assert not any(step.passed for step in finder.steps if step.trial.exit_code or step.level > 50)


@pytest.mark.parametrize("by", ["users", "rate"])
def test_a_repeated_step_has_its_own_seconds(base, monkeypatch, by):
    _, finder, _ = simulate(base, monkeypatch, System(100, think_s=0.2), "p95 < 1s", by)
    with finder.one_load():
        first, second = (finder.bracket.measure(10, False) for _ in range(2))
    assert first.trial is second.trial
    assert first.seconds[1] <= second.begin_s < second.seconds[0]


@pytest.mark.parametrize(("by", "level"), [("users", 4), ("rate", 20)])
def test_a_step_at_the_light_load_is_measured_after_its_fault(base, monkeypatch, by, level):
    series, finder, _ = simulate(base, monkeypatch, System(100, think_s=0.2), "p95 < 1s", by)
    goal = replace(finder.goal, faults=(parse_fault("pause app @1s for 9s"),))
    stepper = LoadStepper(series, goal, [], "step", LevelStage(level, 10))
    stepper.start(4, level)
    step = stepper.measure(level, 4, "search", 0, is_ascending=False)
    assert step.seconds[0] >= stepper.load.start_s + FAULT_AT_S + 10


def test_a_step_whose_users_have_ended_gets_its_own_run(base, monkeypatch):
    _, finder, _ = simulate(base, monkeypatch, System(100, think_s=0.5, sessions=8), "p95 < 1s", "users")
    with finder.one_load():
        for level in (8, 16):
            finder.bracket.measure(level, False)
    assert [(step.level, step.trial.number) for step in finder.steps] == [(8, 1), (16, 1), (16, 2)]
    assert [step.outcome for step in finder.steps[:2]] == ["passed", "unknown"]


def test_a_run_that_ends_while_its_users_join_blames_its_only_step(base, monkeypatch):
    system = System(100, think_s=0.5, invalid_above=10, ends_above=10)
    _, finder, _ = simulate(base, monkeypatch, system, "p95 < 1s", "users")
    step = finder.bracket.measure(100, False)
    assert (step.outcome, step.to_json()["broken"]) == ("failed", ["correctness"])


def test_a_step_that_is_cut_short_has_no_requests_of_earlier_ones(base, monkeypatch):
    _, finder, _ = simulate(base, monkeypatch, System(100, think_s=0.5, ends_above=10), "p95 < 1s", "users")
    with finder.one_load():
        for level in (8, 100):
            finder.bracket.measure(level, False)
    assert (finder.steps[1].is_cut, finder.steps[1].timed) == (True, 0)


def test_neither_a_drain_nor_a_revoked_pass_decides_the_result(base, tmp_path):
    series = RunSeries("capacity", base, SeriesSettings(tmp_path, quiet=True))
    finder, trial = CapacityFinder(series, Goal(USERS.limits)), SeriesTrial(1, "steps", 0, tmp_path)
    revoked = CapacityStep(20, 5, "search", trial, doubt="its run is UNKNOWN")
    failed = CapacityStep(80, 5, "search", trial, [Breach("p95 < 1s", "p95 is 2 s")])
    finder.steps += [revoked, failed, CapacityStep(50, 5, "drain", trial, throughput_per_s=50)]
    finder.bracket.passing, finder.bracket.failing, series.ending = revoked, failed, "finished"
    summary = CapacityResult(finder, series).summary()
    assert (summary.data["capacity_per_s"], summary.exit_code) == (None, 2)


@pytest.mark.parametrize("noisy", [None, 80, 104])
def test_a_load_that_both_passed_and_failed_widens_the_range(base, tmp_path, noisy):
    series = RunSeries("capacity", base, SeriesSettings(tmp_path, quiet=True))
    finder, trial = CapacityFinder(series, Goal(USERS.limits)), SeriesTrial(1, "steps", 0, tmp_path)

    def step(level, *breaches):
        finder.steps.append(CapacityStep(level, 5, "search", trial, list(breaches), throughput_per_s=level))
        return finder.steps[-1]

    slow = Breach("p95 < 1s", "p95 is 2 s")
    if noisy:
        step(noisy, slow), step(noisy)
    finder.bracket.passing, finder.bracket.failing = step(100), step(103, slow)
    summary = CapacityResult(finder, series).summary()
    lower, upper = summary.data["lower_per_s"], summary.data["upper_per_s"]
    assert (summary.data["noisy_levels"], "noisy" in dict(summary.facts)) == ([noisy] * bool(noisy), bool(noisy))
    assert lower < noisy < upper if noisy else (lower, upper) == (100, 103)


MEMBER = """
import itertools, time
from locust import HttpUser, between, task

numbers = itertools.count()

class Member(HttpUser):
    wait_time = between(0.1, 0.3)

    def on_start(self):
        self.number = next(numbers)
        self.client.get("/login")
        time.sleep({login_s})

    @task
    def visit(self):
        self.client.get("/")
        {more}
"""


def in_one_load(folder, script, levels, thresholds, by, *, more=""):
    series, goal = open_search(write_plan(folder, script, {"app": "queue plain 200"}, more), thresholds, 100, by)
    finder = CapacityFinder(series, goal)

    def measure():
        with finder.one_load():
            for level in levels:
                finder.bracket.measure(level, False)

    series.conduct(measure, lambda: CapacityResult(finder, series).summary(), ())
    return series.trials, [step for step in finder.steps if step.purpose == "search"]


@pytest.mark.extended
@pytest.mark.parametrize("workers", [0, 2])
@pytest.mark.parametrize("by", ["users", "rate"])
def test_users_sign_in_once_and_each_step_has_the_load_of_the_log(tmp_path, by, workers):
    script = MEMBER.format(login_s=2, more="")
    (trial,), steps = in_one_load(tmp_path, script, (4, 20), ["p95 < 2s"], by, more=f"workers = {workers}\nusers = 12")
    assert (trial.exit_code, [step.outcome for step in steps]) == (0, ["passed"] * 2), trial.reason
    assert sum(contents_of(trial).latency.outcomes("GET /login")) == steps[-1].users
    replies_s = [one["at_s"] for one in log_of(trial.directory, "app") if "status" in one]
    for step in steps:
        served = sum(step.seconds[0] <= at_s < step.seconds[1] for at_s in replies_s) / step.measured_s
        assert step.requests_per_s == pytest.approx(served, rel=0.2)
        assert step.throughput_per_s == pytest.approx(step.level * (1 if by == "rate" else 4.5), rel=0.35)
    again = real_run(tmp_path, str(steps[0].plan), rate=None)
    assert again.returncode == 0
    assert json.loads(again.directory.file("run.json").read_text())["load"]["users"] == steps[0].users


@pytest.mark.extended
@pytest.mark.parametrize(
    "more", ["assert self.number < 6", "self.number > 5 and time.sleep(999)"], ids=["wrong", "stuck"]
)
def test_what_only_the_end_of_the_load_shows_takes_a_pass_away(tmp_path, more):
    limits = ["p95 < 2s", "fail_ratio{task:Member.visit} < 1%"]
    (trial,), steps = in_one_load(tmp_path, MEMBER.format(login_s=0, more=more), (4, 12), limits, "users")
    assert not steps[-1].passed
    assert trial.exit_code == 1 or "assert" not in more
    assert trial.exit_code == 0 or not steps[0].passed
