"""An error in our observing code never gives a pass or an endless run. `make soak TRIAL=planted` tries them all."""

import random

import pytest

from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.scheduled_tasks import GreenletSchedule
from swarmproof.load.tracking.task_runs import TaskRuns
from tests.end_to_end.planted.sweep import WRONG, Outcome, cases, run_with

SEED = 1


@pytest.mark.further
@pytest.mark.extended(keep=["locust-3"])
@pytest.mark.parametrize(("way", "count"), [("locust", 3), ("run", 8), ("worker", 8)])
def test_a_sample_of_planted_errors(tmp_path, way, count):
    sample = random.Random(SEED).sample(cases(tmp_path, SEED, [way]), count)
    outcomes = {name: run_with(name, way, tmp_path / str(number))[0] for number, (name, _) in enumerate(sample)}
    assert {name: outcome for name, outcome in outcomes.items() if outcome in WRONG} == {}
    assert Outcome.INTERNAL_ERROR in outcomes.values()


@pytest.mark.extended
@pytest.mark.parametrize("function", [GreenletSchedule.end_task, TaskRuns.end, greenlet_state])
def test_an_error_on_the_way_to_the_end_does_not_prevent_it(tmp_path, function):
    name = f"{function.__module__}:{function.__name__}:{function.__code__.co_firstlineno}"
    assert run_with(name, "locust", tmp_path / "run")[0] is Outcome.INTERNAL_ERROR


@pytest.mark.extended
@pytest.mark.parametrize(
    "functions",
    [
        ("note_connecting", "have_stamps_made"),
        ("_count_empty_interrupt", "_note_result", "_begin_lane", "task_name", "_place_of"),
        ("_after_test_stop", "_after_quit", "exit_status"),
    ],
    ids=["own lateness", "tasks", "exit"],
)
def test_an_error_of_ours_is_reported_as_internal(tmp_path, functions):
    names = [name for name, _ in cases(tmp_path, SEED, ["locust"]) if name.split(":")[1] in functions]
    outcomes = [run_with(name, "locust", tmp_path / str(number))[0] for number, name in enumerate(names)]
    assert outcomes == [Outcome.INTERNAL_ERROR] * len(functions)
