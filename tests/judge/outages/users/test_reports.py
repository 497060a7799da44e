"""The report's chart and table agree with the verdict about the users."""

import itertools

import numpy as np
import pytest

from swarmproof.records.measurements.distribution import Distribution
from swarmproof.records.measurements.metrics import COMPLETE, TIME
from swarmproof.report.changes.detection import Measure
from swarmproof.report.changes.subjects import events_of
from swarmproof.report.pages.series import served_series
from swarmproof.report.topics.recovery import users_of
from tests.judge.outages.cases.sessions import TICK
from tests.judge.outages.simulator.crowd import Crowd
from tests.judge.outages.users.report_contents import contents_of
from tests.judge.outages.users.simulated_users import ORDER, PAGE, listener, shopper


def orders_no_more(user):
    """The pages work throughout. Two users make their last orders during the fault."""
    for step in itertools.count():
        if user.number > 1 or step < 22:
            yield from user.request(ORDER, fails=user.crowd.is_down)
        yield from user.request(PAGE)
        yield 0.5


@pytest.mark.parametrize(("script", "unserved"), [(orders_no_more, 0), (listener(), 0), (listener(deaf_until_s=99), 2)])
def test_after_the_recovery_the_chart_has_only_the_unserved_users(script, unserved):
    contents = contents_of(Crowd(script, users=6))
    series, served_s = served_series(contents), 10 + users_of(contents).after_s
    assert max(series["unserved"]) == 6
    assert {users for at_s, users in zip(series["t"], series["unserved"], strict=True) if at_s > served_s} == {unserved}


@pytest.mark.parametrize(("is_lasting", "unserved"), [(True, 6), (False, 0)])
def test_the_chart_has_the_unserved_users_that_first_tried_a_route_after_the_fault(is_lasting, unserved):
    def script(user):
        while True:
            if user.number > 1 or user.now_s > 14:
                yield from user.request(ORDER, fails=user.crowd.is_down or (is_lasting and user.now_s > 10))
            yield from user.request(PAGE, fails=user.crowd.is_down)
            yield 0.5

    contents = contents_of(Crowd(script, users=6))
    assert (users_of(contents).unserved, set(served_series(contents)["unserved"][20:])) == (unserved, {unserved})


def test_the_chart_keeps_an_interruption_that_begins_after_the_recovery():
    series = served_series(contents_of(Crowd(shopper("fails", since_s=25, until_s=32), users=6)))
    assert max(series["unserved"][20:]) == 2


@pytest.mark.parametrize("later_per_s", [8, 24])
def test_the_events_of_a_stream_have_a_row(later_per_s):
    crowd = Crowd(listener(), users=6)
    contents, start = contents_of(crowd), int(crowd.start_s)
    counts = [24] * 10 + [later_per_s] * 30
    seconds = [(at_s, Distribution.of(np.full(count, 0.25)).pack()) for at_s, count in enumerate(counts, start)]
    contents.latency.metrics.add({"series": [(f"event gap {TICK}", TIME, "event gap", COMPLETE, seconds)]})
    (row,) = [row for row in contents.changes.rows if row.name == events_of(TICK)]
    after = row.phases["after"]
    assert (after.ok_per_s, after.p50_us) == pytest.approx((later_per_s, 250_000), rel=0.05)
    assert bool(row.major(Measure.RATE)) == (later_per_s < 24)
