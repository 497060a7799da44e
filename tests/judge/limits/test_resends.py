"""`resend_ratio` on constructed records. Each class has its own server, and sends 600 requests in 30 s.

tests/locustfiles/test_changed_main_job.py has its real runs.
"""

import pytest

from swarmproof.judge.limit_language.limits import ThresholdError, split_limit
from swarmproof.records.measurements.evidence import OTHERS, SHORTAGES
from swarmproof.records.measurements.generator_stalls import Stall
from swarmproof.records.measurements.latency import OK, LatencyStore
from tests.judge.limits.resends import GET, SPARED, TOGGLE, WHOLE, judged, load, second
from tests.judge.outages.results.cases import ns


@pytest.mark.parametrize(
    ("resends", "of_all", "of_spared"),
    [
        ({}, (True, 0), (True, 0)),
        ({(TOGGLE, 3): 6}, (True, 6 / 1206), (True, 6 / 606)),
        ({(TOGGLE, 3): 7}, (True, 7 / 1207), (False, 7 / 607)),
        ({(TOGGLE, 10): 60}, (False, 60 / 1260), (False, 60 / 660)),
        ({(GET, 10): 50, (GET, 29): 10}, (False, 60 / 1260), (True, 0)),
    ],
    ids=["none", "few", "too many in one class", "during another's fault", "to the victim"],
)
def test_it_is_the_share_of_attempts_that_were_repeated(resends, of_all, of_spared):
    assert (judged(load(resends), WHOLE), judged(load(resends), SPARED)) == (of_all, of_spared)


def test_a_device_with_a_fault_may_drop_packets():
    assert judged(load({(TOGGLE, 10): 60}), SPARED, victim="f00d") == (True, 0)


def test_requests_that_succeed_when_repeated_keep_the_fail_ratio():
    assert judged(load({(TOGGLE, 3): 60}), "fail_ratio <= 0%") == (True, 0)


@pytest.mark.parametrize(
    ("tolerance", "holds"), [("resends", True), ("resends{f00d toggle}", True), ("resends{kv get}", False)]
)
def test_a_tolerance_counts_only_without_faults(tolerance, holds):
    store = load({(TOGGLE, 3): 60})
    assert [judged(store, limit, tolerate=[tolerance])[0] for limit in (SPARED, WHOLE)] == [holds, False]


@pytest.mark.parametrize(("other", "at_s", "holds"), [("Lamp", 3, False), ("Store", 3, None), ("Store", 11, True)])
def test_resends_of_a_shared_name_are_blamed_only_if_no_sender_had_a_fault(other, at_s, holds):
    assert judged(load({(TOGGLE, at_s): 60}, {"Device": TOGGLE, other: TOGGLE}), SPARED)[0] is holds


def test_resends_whose_name_was_not_kept_are_no_pass():
    store = load({(OTHERS, 3): 60})
    assert (judged(store, WHOLE)[0], judged(store, SPARED)[0]) == (False, None)


@pytest.mark.parametrize("limit", [WHOLE, SPARED])
@pytest.mark.parametrize(("at_s", "count", "holds"), [(5, 2, True), (5, 60, None), (20, 60, False)])
def test_the_server_is_not_blamed_for_the_generator(limit, at_s, count, holds):
    stalled, short = load({(TOGGLE, at_s): count}), load({(TOGGLE, at_s): count})
    stalled.evidence.stalls.record(Stall(ns(3) / 1e9, ns(5) / 1e9, 2))
    short.evidence.activity[SHORTAGES][second(5)] += count
    assert [judged(store, limit)[0] for store in (stalled, short)] == [holds, holds]


@pytest.mark.parametrize(("at_s", "holds"), [(4, True), (5, None), (6, False)])
def test_the_warm_up_is_left_out(at_s, holds):
    assert judged(load({(TOGGLE, at_s): 60}, warm_up_s=5.5), WHOLE)[0] is holds


@pytest.mark.parametrize("limit", [WHOLE, SPARED])
def test_a_run_without_requests_does_not_meet_it(limit):
    store = LatencyStore(None, ns(0), ns(30))
    store.evidence.load.classes["Device"].count_request(TOGGLE, OK)
    store.evidence.load.classes["Device"].addresses = {"127.0.0.1:1"}
    assert not judged(store, limit)[0]


@pytest.mark.parametrize(
    "rest", ["{toggle} < 1%", " over 5s < 1%", " during faults < 1%", " < 1% abort", " < 5", " < 1s"]
)
def test_other_forms_are_refused(rest):
    with pytest.raises(ThresholdError):
        split_limit(f"resend_ratio{rest}")
