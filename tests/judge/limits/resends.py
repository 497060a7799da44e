"""Records of requests that were sent again."""

from collections import Counter

from swarmproof.judge.case import Case
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.history import read_history
from swarmproof.judge.limit_language.limits import split_limits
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
