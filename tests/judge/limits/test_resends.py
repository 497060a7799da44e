"""`resend_ratio` on constructed records. Each class has its own server, and sends 600 requests in 30 s.

tests/locustfiles/test_changed_main_job.py has its real runs.
"""

from collections import Counter

import pytest

from swarmproof.judge.case import Case
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.history import read_history
from swarmproof.judge.limit_language.limits import ThresholdError, split_limit, split_limits
from swarmproof.records.measurements.evidence import OTHERS, SHORTAGES
from swarmproof.records.measurements.generator_stalls import Stall
from swarmproof.records.measurements.latency import OK, LatencyRecorder, LatencyStore
from swarmproof.records.run.load_kinds import RESENT_REQUEST
from tests.judge.outages.results.cases import fault, ns

WHOLE, SPARED = "resend_ratio < 1%", "resend_ratio without faults < 1%"
TOGGLE, GET = "f00d toggle", "kv get"
SERVERS = {"Device": "f00d", "Lamp": "f00d", "Store": "kv"}
PORTS = {"f00d": 1, "kv": 2}


def second(at_s):
    return ns(at_s) // 10**9


def load(resends, names=None, warm_up_s=0):
    """`resends` has their number by request name and second, and `names` the request of each class."""
    recorder, store = LatencyRecorder(), LatencyStore(None, ns(0), ns(30))
    if warm_up_s:
        store.end_warm_up(ns(warm_up_s))
    for user_class, name in (names or {"Device": TOGGLE, "Store": GET}).items():
        account = store.evidence.load.classes[user_class]
        account.addresses = {f"127.0.0.1:{PORTS[SERVERS[user_class]]}"}
        for tick in range(int(20 * warm_up_s), 600):
            recorder.record(name, ns(tick / 20), ns(tick / 20), ns(tick / 20 + 0.01), OK, user_class)
            account.count_request(name, OK)
    store.add(recorder.take())
    for (name, at_s), count in resends.items():
        store.evidence.observed.setdefault((RESENT_REQUEST, name), ("", Counter()))[1][second(at_s)] += count
    return store


def judged(store, limit, *, tolerate=(), victim="kv"):
    """Return whether the limit holds, and its figure. The victim is killed from 10 s to 12 s."""
    targets = [
        {"name": name, "address": f"tcp://127.0.0.1:{port}", "members": [{"name": name}], "is_standalone": True}
        for name, port in PORTS.items()
    ]
    facts = {"targets": targets, "thresholds": split_limits(limit), "tolerate": list(tolerate)}
    facts["load"] = {"start_ns": ns(0), "end_ns": ns(30), "users": 5}
    case = Case(read_history(()), faults=[fault(target=victim)], latency=store, facts=facts)
    (row,) = thresholds.assess(case).evidence["results"]
    return row["holds"], row["measured"]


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
