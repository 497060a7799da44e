"""An error in our observing code never gives a pass or an endless run. `make soak TRIAL=planted` tries them all."""

import random

import pytest

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.scheduled_tasks import GreenletSchedule
from swarmproof.load.tracking.task_runs import TaskRuns
from tests.end_to_end.planted.sweep import WRONG, Outcome, cases, run_with, serving
from tests.support.real_runs import real_run

SEED = 1
BROKEN_EXAMPLES = """
from locust import task
from swarmproof import FastHttpUser
from swarmproof.fleet import extension
from swarmproof.records.examples.slowest import SlowestSelection

SlowestSelection.{method} = lambda *_, **__: 1 / 0

class Reader(FastHttpUser):
    @task
    def read(self):
        self.client.get("/")
"""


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
        ("can_pass_on", "_note_result", "_begin_lane", "task_name", "_place_of"),
        ("_after_test_stop", "_after_quit", "exit_status"),
    ],
    ids=["own lateness", "tasks", "exit"],
)
def test_an_error_of_ours_is_reported_as_internal(tmp_path, functions):
    names = [name for name, _ in cases(tmp_path, SEED, ["locust"]) if name.split(":")[1] in functions]
    outcomes = [run_with(name, "locust", tmp_path / str(number))[0] for number, name in enumerate(names)]
    assert outcomes == [Outcome.INTERNAL_ERROR] * len(functions)


@pytest.mark.further
@pytest.mark.extended(keep=["write-run"])
@pytest.mark.parametrize("command", ["run", "locust"])
@pytest.mark.parametrize("method", ["add", "write"])
def test_an_error_in_storing_examples_is_no_pass(tmp_path, method, command):
    (tmp_path / "reader.py").write_text(BROKEN_EXAMPLES.format(method=method))
    with serving(tmp_path) as address:
        result = real_run(tmp_path, "reader.py", "-H", f"http://{address}", "-t", "2s", users=2, command=command)
    assert (result.returncode, "ZeroDivisionError" in result.console) == (EXIT_HARNESS, True)
