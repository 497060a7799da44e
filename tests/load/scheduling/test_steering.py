"""A rate that a search changes while it runs."""

from collections import Counter

import pytest

from swarmproof.core.units import NS_PER_S
from swarmproof.load.scheduling.group_coordinator import GroupCoordinator
from swarmproof.load.scheduling.messages import GroupStatus
from swarmproof.load.scheduling.timing.arrivals import KINDS, Arrivals, ArrivalSchedule, ArrivalShare
from swarmproof.records.loads.profile import LoadGroup, stored
from swarmproof.records.rates import changed_at, parse_stages, show_stages

FIRST = parse_stages("1000")


def test_only_another_rate_adds_a_stage():
    stages = changed_at(changed_at(changed_at(FIRST, 2.5, 80), 3, 80), 7, 50)
    assert show_stages(stages) == "1000 for 2.5s then 80 for 4.5s then 50"


@pytest.mark.parametrize("kind", KINDS)
def test_each_arrival_is_handed_out_or_withdrawn_once(kind):
    schedule = ArrivalSchedule(FIRST, kind)
    arrivals = Arrivals(schedule, 100 * NS_PER_S)
    arrivals.share(ArrivalShare(0, (0,), 1))
    early = arrivals.take(NS_PER_S, 10**6)
    arrivals.reschedule(changed := schedule.with_stages(changed_at(FIRST, 3, 200)))
    withdrawn = arrivals.withdraw(3 * NS_PER_S)
    late = arrivals.take(8 * NS_PER_S - 1, 10**6)
    assert len(early) + withdrawn + len(late) == changed.due_before(8 * NS_PER_S)
    assert min(late) >= 3 * NS_PER_S
    assert (len(late), arrivals.dropped) == (pytest.approx(1000, rel=0.15), 0)


def test_a_higher_limit_gives_all_workers_seats_and_withdrawn_arrivals_are_not_due():
    group = LoadGroup(name="Visitor", classes=["Visitor"], rate=stored(FIRST), rate_counts="tasks", max_users=1)
    coordinator = GroupCoordinator(group, ArrivalSchedule(FIRST))
    for worker in "ab":
        coordinator.note(worker, GroupStatus(has_users=True))
    coordinator.update(0, "ab", ())
    coordinator.steer(2 * NS_PER_S, 100, 6)
    coordinator.update(NS_PER_S, "ab", ())
    orders = coordinator.take_orders().values()
    assert Counter((len(order.seats), len(order.positions), order.cycle) for order in orders) == {(3, 3, 6): 2}
    coordinator.note("a", GroupStatus(withdrawn=300))
    assert coordinator.due(4 * NS_PER_S) == 2000 + 200 - 300
