"""Real runs of real locustfiles. They mostly sleep, so several run at a time."""

from concurrent.futures import ThreadPoolExecutor
from itertools import cycle, islice
from pathlib import Path

import pytest

from tests.judge.outages.shapes.cases import Case, Pace, Shape
from tests.judge.outages.shapes.live import LiveRun
from tests.judge.outages.shapes.server import Trouble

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
#: The shape, the pace, whether the trouble is planned, and the client. test_simulated.py has the whole cross.
BY_TROUBLE = {
    Trouble.HEALTHY: (Shape.LENIENT, Pace.RELAXED, True, "Fast"),
    Trouble.KILLED: (Shape.SEQUENCE, Pace.BUSY, False, "Ours"),
    Trouble.PAUSED: (Shape.LENIENT, Pace.VERY_SPARSE, True, "Ours"),
    Trouble.HALF_FAIL: (Shape.SEQUENCE, Pace.SPARSE, False, "Requests"),
    Trouble.REPLICA_HANGS: (Shape.RARE_TASKS, Pace.FLAT_OUT, False, "Fast"),
    Trouble.STAYS_DEAD: (Shape.LOGIN, Pace.BUSY, True, "Requests"),
    Trouble.ENDPOINT_STAYS_BROKEN: (Shape.RARE_TASKS, Pace.RELAXED, False, "Ours"),
    Trouble.HALF_FAIL_FOR_GOOD: (Shape.SEQUENCE, Pace.RELAXED, False, "Ours"),
    Trouble.REPLICA_HANGS_FOR_GOOD: (Shape.LENIENT, Pace.FLAT_OUT, True, "Ours"),
}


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
def test_every_trouble_agrees_with_the_servers_log(tmp_path: Path, trouble: Trouble) -> None:
    shape, pace, is_planned, client = BY_TROUBLE[trouble]
    compare([Case(shape, pace, trouble, is_planned)], tmp_path, CLIENTS.index(client))
