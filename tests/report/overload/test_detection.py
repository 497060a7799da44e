"""An overload is found in simulated queues, with their true ceiling, and in nothing else."""

import pytest

from swarmproof.core.units import NS_PER_S
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.report.overload.detection import overload_at_peak, overload_in
from swarmproof.report.overload.evidence import Sign
from tests.report.overload.cases import NOT_OVERLOADED, OVERLOADED
from tests.report.overload.simulated import Server, closed, together

SEEDS = [pytest.param(range(1), id="once"), pytest.param(range(1, 21), id="often", marks=pytest.mark.extended)]


@pytest.mark.parametrize("seeds", SEEDS)
@pytest.mark.parametrize("name", OVERLOADED)
def test_a_queue_is_found_with_its_ceiling(name, seeds):
    ceiling_per_s, simulate = OVERLOADED[name]
    found = [overload for seed in seeds if (overload := overload_at_peak(*simulate(seed)))]
    assert len(found) >= 0.8 * len(seeds)
    assert [overload.per_s for overload in found] == pytest.approx([ceiling_per_s] * len(found), rel=0.2)


@pytest.mark.parametrize("seeds", SEEDS)
@pytest.mark.parametrize("name", NOT_OVERLOADED)
def test_nothing_else_is_called_an_overload(name, seeds):
    assert not any(overload_at_peak(*NOT_OVERLOADED[name](seed)) for seed in seeds)


@pytest.mark.parametrize(
    ("name", "sign"),
    [("users start together", Sign.IN_TURN), ("a ramp to the end", Sign.MORE_USERS), ("a rate", Sign.SURPLUS)],
)
def test_the_sign_is_the_one_that_the_load_had(name, sign):
    assert overload_at_peak(*OVERLOADED[name][1](0)).ceiling.sign is sign


def test_only_the_steps_beyond_the_knee_are_overloaded():
    """The server can take 21 users."""
    starts_s = [20 * step + at_s for step in range(5) for at_s in range(8)]
    store, load = closed(Server(0.1), starts_s, 100)
    first_s = store.start_ns // NS_PER_S
    steps = [overload_in(store, load, range(first_s + at_s + 10, first_s + at_s + 20)) for at_s in range(0, 100, 20)]
    assert steps[:2] == [None, None]
    assert [step.users for step in steps[3:]] == [32, 40]


def test_the_time_after_a_fault_is_not_examined():
    store, load = closed(Server(0.1), together(50), 20)
    fault = FaultRecord(1, "kill", "app", requested_ns=store.start_ns + 2 * NS_PER_S)
    assert overload_at_peak(store, load)
    assert not overload_at_peak(store, load, [fault])


@pytest.mark.parametrize(("late_s", "cpu_share", "is_found"), [(0.02, 0.3, True), (1, 0.3, False), (0.02, 0.98, False)])
def test_a_queue_in_the_generator_is_not_the_servers(late_s, cpu_share, is_found):
    store, load = closed(Server(0.1), together(50), 20)
    for second in store.seconds():
        store.evidence.lateness.note(second, int(late_s * 1e6))
    assert bool(overload_at_peak(store, load | LoadInfo(generator_cpu_share=cpu_share))) == is_found
