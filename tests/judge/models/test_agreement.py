"""The judges of models against the exhaustive reference, on tiny random histories: no false alarm, few misses."""

import random
from collections import Counter
from collections.abc import Callable, Sequence
from typing import Any

import pytest

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.verdict import INVALID
from swarmproof.workloads.counter import checker as counter
from swarmproof.workloads.lock import checker as lock
from swarmproof.workloads.sets import checker as sets
from tests.judge.models import reference

Model = tuple[Callable[[Sequence[Event]], Assessment], reference.Step, Any]
MODELS: dict[str, Model] = {
    "counter": (counter.assess, reference.counter, 0),
    "set": (sets.assess, reference.grow_only_set, frozenset()),
    "lock": (lock.assess, reference.mutex, ()),
}


def tiny(rng: random.Random, model: str) -> list[Event]:
    """Up to six operations of three clients, some of whose answers are garbled."""
    free = [0, 0, 0]
    events: list[Event] = []
    total, elements, holds = 0, [], [False] * 3
    for number in range(rng.randint(2, 6)):
        client = rng.randrange(3)
        call = free[client] + 1 + rng.randrange(4)
        back = free[client] = call + rng.randrange(8)
        status = "info" if rng.random() < 0.1 else "ok"
        if model == "lock":
            what, value = ("release" if holds[client] else "acquire"), None
            holds[client] = not holds[client]
            status = "ok"
        elif rng.random() < 0.5:
            what, value = "add", (rng.choice([1, 1, 2]) if model == "counter" else number)
            total += value
            elements.append(value)
        elif model == "counter":
            what, value = "read", max(0, total - rng.choice([0, 0, 0, 1, 2]))
        else:
            what, value = "read", [one for one in elements if rng.random() < 0.9]
        if status == "info":
            free[client] = 1000  # it never comes back
        told = status == "ok" and value is not None
        events.append(Event(client, what, value, call, None if status == "info" else back, status, told))
    return events


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("model", MODELS)
def test_the_judge_accuses_only_what_nothing_explains(model: str) -> None:
    check, step, state = MODELS[model]
    tally: Counter[tuple[bool, bool]] = Counter()
    for seed in range(1500):
        events = tiny(random.Random(seed), model)
        explained = reference.is_explained(events, step, state)
        accused = check(events).verdict == INVALID
        assert not (explained and accused), (seed, check(events).counterexample, events)
        tally[explained, accused] += 1
    assert tally[True, False] > 200
    assert tally[False, True] > 200
    assert tally[False, False] < 0.2 * tally[False, True], "misses"
