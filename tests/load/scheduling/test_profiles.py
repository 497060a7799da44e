"""`Load`, and how it resolves together with the options."""

import json
from itertools import pairwise

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.records.loads.load import Load, LoadError, declared_load
from swarmproof.records.loads.profile import COMMON, LoadProfile
from swarmproof.records.loads.resolution import DeclaredClass, LoadOptions, resolve

quick = settings(derandomize=True, deadline=None, max_examples=150)
PLAIN = DeclaredClass(name="Plain", schedules_requests=True)


def with_load(**arguments) -> DeclaredClass:
    return DeclaredClass(name="A", load=arguments, schedules_requests=True)


@pytest.mark.parametrize(
    "arguments",
    [
        {},
        {"start": 5, "fresh_session": True},
        *({"users": users} for users in (0, True, 1.5, "1.5", "5/s", "0..5", "0 for 1s")),
        *({"rate": rate} for rate in (0, -1, True, float("nan"), 10**400, "fast")),
        *({name: text} for name in ("users", "rate") for text in ("50 in 30s", "10,20,50", "0,5", "1.000")),
        {"user": 1},
        {"users": 1, "start": -1},
        {"iterations": 1, "iterations_per_user": 1},
        {"rate": 1, "iterations_per_user": 1},
        {"rate": 1, "users": "0..5 in 1s"},
        {"users": "0..5 in 1s", "iterations_per_user": 1},
        {"users": "0..1 in 10s"},
    ],
)
def test_a_load_without_a_meaning_is_refused(arguments: dict) -> None:
    with pytest.raises(LoadError):
        Load(**arguments)


VALUES = st.integers(-1, 9) | st.floats() | st.booleans() | st.text(max_size=3) | st.just("1..3 in 2s, 3")


@quick
@given(st.dictionaries(st.sampled_from(list(vars(Load(users=1)))), VALUES, max_size=3))
def test_any_arguments_are_refused_or_can_be_stored(arguments: dict) -> None:
    try:
        profile = resolve([with_load(**arguments)], LoadOptions())
    except LoadError:
        return
    assert not LoadProfile.from_json(json.loads(json.dumps(profile.to_json(), allow_nan=False))).damaged


@pytest.mark.parametrize(
    "options",
    [
        {"rate": "5"},
        {"iterations": 5},
        {"shape": "Steps"},
        {"engine": True},
        {"depth": 2},
        {"run_time_s": 10},
        {"overrides": {"B": {"users": 1}}},
        {"overrides": {"A": {"vus": 1}}},
    ],
    ids=str,
)
def test_options_that_contradict_a_load_are_refused(options: dict) -> None:
    with pytest.raises(LoadError):
        resolve([with_load(users=2, start=10)], LoadOptions(**options))


def test_a_plan_changes_and_removes_single_arguments() -> None:
    options = LoadOptions(rate="5", overrides={"A": {"rate": False, "iterations_per_user": 3}})
    counted, common = resolve([with_load(rate=9, users=2), PLAIN], options).groups
    assert (counted.rate, counted.iterations, counted.is_finite) == ((), 6, True)
    assert (common.classes, common.rate_counts, common.is_finite) == (("Plain",), "requests", False)


def test_fresh_sessions_alone_keep_the_common_users() -> None:
    profile = resolve([with_load(fresh_session=True)], LoadOptions())
    assert (profile.group_of("A").name, profile.fresh_classes) == (COMMON, ("A",))


def test_another_attribute_named_load_is_left_alone() -> None:
    assert declared_load(type("A", (), {"load": lambda self: None})) is None


def test_a_ramp_steps_when_it_reaches_a_whole_user() -> None:
    (group,) = resolve([with_load(users="0..2 in 10s, 2..0 in 4s", start=1)], LoadOptions()).groups
    assert list(group.user_steps()) == [(1, 0), (6, 1), (11, 2), (13, 1), (15, 0)]


@quick
@given(st.lists(st.tuples(st.integers(1, 9), st.integers(0, 9), st.integers(1, 9)), min_size=1, max_size=4))
def test_the_steps_that_are_run_are_the_users_that_are_reported(stages: list[tuple[int, int, int]]) -> None:
    users = ", ".join("{}..{} in {}s".format(*stage) for stage in stages)
    (group,) = resolve([with_load(users=users, start=2)], LoadOptions()).groups
    for (from_s, level), (to_s, _) in pairwise([(0, 0), *group.user_steps(), (100, 0)]):
        assert group.users_at((from_s + to_s) / 2) == level
