"""The work of judging grows in proportion to the classes with a `Load`. Calls are counted, since times vary."""

import cProfile
import pstats

import pytest

from swarmproof.judge.judging import verdict_of
from swarmproof.records.loads.resolution import DeclaredClass, LoadOptions, resolve
from tests.judge.outages.simulator.sketch import Sketch


def calls_to_judge(count: int, load: dict) -> int:
    world, names = Sketch(1, 10).users("GET /", 1, lambda: 0.5), [f"C{number}" for number in range(count)]
    classes = [DeclaredClass(name=name, load=load | {"start": place / count}) for place, name in enumerate(names)]
    outcome = {"asked": 3, "started": 3, "finished": 3, "ending": "complete", "done_s": 9}
    world.load |= {"profile": resolve(classes, LoadOptions()).to_json(), "outcomes": dict.fromkeys(names, outcome)}
    case = world.case()
    account = {"started": 1, "users": {1000 + at_s: [1, 1] for at_s in range(10)}, "requests": {"GET /": [3, 0, 0, 0]}}
    case.latency.evidence.load.add(dict.fromkeys(names, account))
    with cProfile.Profile() as profile:
        verdict = verdict_of(case)
    assert len(next(check for check in verdict.checks if check.name == "load").evidence["schedules"]) == count
    return pstats.Stats(profile).total_calls


@pytest.mark.parametrize("load", [{"iterations": 3}, {"users": "1 for 8s"}, {"rate": "1 for 8s"}])
def test_each_further_class_costs_the_same(load: dict) -> None:
    calls_to_judge(1, load)  # imports
    few, more, many = (calls_to_judge(count, load) for count in (10, 40, 160))
    assert (many - more) / 120 < 1.1 * (more - few) / 30
