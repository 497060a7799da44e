"""The medians of a slowdown, from handwritten requests around a fault from 10 s to 12 s."""

import pytest

from swarmproof.judge.outages.baseline import Counts
from swarmproof.judge.outages.decision.rule import State
from swarmproof.judge.outages.slowdowns.normal import Baseline, ResponseTimes
from swarmproof.judge.outages.subjects import ALL_NAMES
from swarmproof.records.measurements.latency import OK
from tests.judge.outages.slowdowns.handwritten import replies, slowdowns
from tests.judge.outages.stated import outage_in
from tests.judge.outages.users.rows import NEW, ORDER, run


def times_of(sent, names=(NEW,)):
    requests = run(sent=sent).requests()
    return ResponseTimes(requests, names, Baseline(requests, 10))


@pytest.mark.parametrize(("warm_s", "first"), [(0, 5), (7.5, 8), (15, 5)])
def test_the_baseline_leaves_out_a_warm_up_that_ends_before_the_fault(warm_s, first):
    requests = run().requests()
    requests.warm_s = warm_s
    assert Baseline(requests, 10).first == first


@pytest.mark.parametrize(("first_s", "usual"), [(0.5, 15), (0.01, 55)])
def test_many_first_requests_count_only_if_they_were_quick(first_s, usual):
    times = times_of(replies(1, 5, first_s, per_s=10) + replies(5, 10, 0.01))
    assert (times.usual_s, times.usual) == (pytest.approx(0.01, rel=0.02), Counts(usual, 0))


def test_the_replies_of_names_that_are_examined_together_add_up():
    times = times_of(replies(15, 16, 0.5) + replies(15, 16, 0.01, ORDER, 2), (NEW, ORDER))
    assert times.replies(12, 40) == {15: Counts(2, 3)}


@pytest.mark.parametrize(("final_s", "slow_s"), [(0.01, 0.8), (0.3, 0.3)], ids=["ended", "lasting"])
def test_only_a_lasting_slowdown_has_the_median_of_its_last_seconds(final_s, slow_s):
    sent = replies(1, 10, 0.01) + replies(12, 28, 0.8) + replies(28, 34, 0.3) + replies(34, 40, final_s)
    assert slowdowns(sent)[NEW].slow_s == pytest.approx(slow_s, rel=0.02)


def test_several_names_have_their_common_median():
    usual_s = {"GET /a": 0.01, "GET /b": 0.05, "GET /c": 0.05}
    sent = [reply for name, took_s in usual_s.items() for reply in replies(1, 10, took_s, name, 20)]
    sent += [(name, at_s, at_s + 0.8, OK) for name in usual_s for at_s in (13, 30)]
    assert slowdowns(sent)[ALL_NAMES].usual_s == pytest.approx(0.05, rel=0.02)


def test_one_second_before_the_fault_is_a_baseline():
    assert slowdowns(replies(1, 2, 0.01, per_s=20) + replies(3, 40, 0.5), faults=[(2, 3)])[NEW].misses_deadline


@pytest.mark.parametrize(("state", "names"), [(State.OPEN, [NEW]), (State.FAILS, [])])
def test_only_a_proven_outage_takes_the_place_of_a_slowdown(state, names):
    outages = {NEW: outage_in(state, was_seen_to_end=False)}
    assert list(slowdowns(replies(1, 10, 0.01) + replies(12, 40, 0.5), outages=outages)) == names


@pytest.mark.parametrize(("limit", "names"), [("< 1s", []), ("< soon", [NEW])])
def test_a_stored_limit_that_cannot_be_read_accepts_no_time(limit, names):
    assert list(slowdowns(replies(1, 10, 0.01) + replies(12, 40, 0.5), thresholds={"p95": limit})) == names
