"""Real runs of real locustfiles. They mostly sleep, so several run at a time."""

from concurrent.futures import ThreadPoolExecutor
from itertools import cycle, islice
from pathlib import Path

import pytest

from tests.ground_truth.shapes.cases import Case, Pace, Shape
from tests.ground_truth.shapes.live import LiveRun
from tests.ground_truth.shapes.server import Trouble

pytestmark = pytest.mark.slow

CLIENTS = ("Requests", "Ours", "Fast")
SAMPLE = [
    Case(Shape.LENIENT, Pace.BUSY, Trouble.KILLED, is_planned=True),
    Case(Shape.LOGIN, Pace.BUSY, Trouble.ENDPOINT_STAYS_BROKEN, is_planned=True),
    Case(Shape.LENIENT, Pace.BUSY, Trouble.STAYS_DEAD, is_planned=False),
    Case(Shape.RARE_TASKS, Pace.BUSY, Trouble.HEALTHY, is_planned=False),
]
AT_OTHER_PACES = [
    Case(Shape.SEQUENCE, Pace.RELAXED, Trouble.KILLED, is_planned=True),
    Case(Shape.WEIGHTS, Pace.FLAT_OUT, Trouble.PAUSED, is_planned=False),
]


def compare(cases: list[Case], folder: Path, first_client: int) -> None:
    def mismatches(case: Case, client: str) -> list[str]:
        with LiveRun(case, client, folder / str(case)) as run:
            run.run()
            return run.mismatches()

    with ThreadPoolExecutor(len(cases)) as pool:
        found = pool.map(mismatches, cases, islice(cycle(CLIENTS), first_client, None))
        assert [f"{case}: {rule}" for case, rules in zip(cases, found, strict=True) for rule in rules] == []


@pytest.mark.further
def test_a_sample_agrees_with_the_servers_log(tmp_path: Path) -> None:
    compare(SAMPLE, tmp_path, CLIENTS.index("Ours"))


@pytest.mark.extended
def test_slower_and_faster_users_agree_with_the_servers_log(tmp_path: Path) -> None:
    compare(AT_OTHER_PACES, tmp_path, CLIENTS.index("Fast"))


@pytest.mark.extended
@pytest.mark.parametrize("trouble", Trouble)
def test_every_shape_and_pace_agrees_with_the_servers_log(tmp_path: Path, trouble: Trouble) -> None:
    """Each trouble gets every second shape. The paces, clients and faults move on by one shape with each trouble."""
    turn, paces = list(Trouble).index(trouble), list(Pace)
    cases = [
        Case(shape, paces[number % len(paces)], trouble, is_planned=number % 2 == 0)
        for number, shape in enumerate(list(Shape)[turn % 2 :: 2], turn)
    ]
    compare(cases, tmp_path, turn)
