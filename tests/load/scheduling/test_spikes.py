"""The arithmetic and the limits of the fault `spike`."""

import pytest

from swarmproof.faults.schedule import FaultMistake, parse_fault
from swarmproof.load.scheduling.spikes import SpikeDelivery, delivered_share
from swarmproof.load.scheduling.timing.arrivals import Arrivals, ArrivalSchedule, ArrivalShare
from swarmproof.records.rates import parse_stages

S = 10**9


@pytest.mark.parametrize("kind", ["constant", "poisson"])
@pytest.mark.parametrize(("rate", "total"), [("500", 7000), ("0..1000 in 10s", 7000), ("0..500 in 2s", 6500)])
def test_workers_that_hear_of_a_spike_at_different_times_share_its_arrivals(kind, rate, total):
    planned = ArrivalSchedule(parse_stages(rate), kind)
    spiked, taken = planned.with_spikes([(4 * S, 6 * S, 3)]), []
    for worker, heard_ns in enumerate((S, 3 * S)):
        arrivals = Arrivals(planned, 100 * S)
        arrivals.share(ArrivalShare(0, worker, 2))
        taken += arrivals.take(heard_ns, total)
        arrivals.reschedule(spiked)
        taken += arrivals.take(10 * S - 1, total)
    assert len(set(taken)) == len(taken) == spiked.due_before(10 * S)
    assert len(taken) == pytest.approx(total, rel=0.05 * (kind == "poisson"))


@pytest.mark.parametrize(
    ("due", "reports", "share"),
    [
        ({"": 100}, [SpikeDelivery(0, 0, {"": 50})] * 2, 1),
        ({"A": 1000, "B": 10}, [SpikeDelivery(0, 0, {"A": 500, "B": 2})] * 2, 0.5),
        ({}, [SpikeDelivery(10, 10, {})], 0.5),
        ({}, [SpikeDelivery(10, 2, {})] * 2, 0.2),
        ({"": 0}, [SpikeDelivery(0, 0, {})] * 2, 0),
    ],
)
def test_the_worst_part_decides_what_was_delivered(due, reports, share):
    assert delivered_share(due, reports, processes=2) == share


@pytest.mark.parametrize(
    "words", ["@1s", "@1s for 11m", "@1s for 0.1s", "app @1s for 5s", *(f"factor={n} @1s for 5s" for n in (1, 2.5, 21))]
)
def test_a_spike_beyond_the_limits_is_refused(words):
    with pytest.raises(FaultMistake):
        parse_fault(f"spike {words}")
