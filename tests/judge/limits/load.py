"""A load of 20 s, in which `GET /items` and `GET /cart` each succeed ten times a second, in 10 ms."""

from swarmproof.judge.case import Case
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.history import History
from swarmproof.judge.limit_language.limits import split_limits
from swarmproof.records.measurements.latency import OK, LatencyRecorder, LatencyStore

START_S, LENGTH_S = 1000, 20


def ns(at_s):
    return int((START_S + at_s) * 1e9)


class Load:
    def __init__(self):
        self.recorder = LatencyRecorder()
        for tick in range(10 * LENGTH_S):
            for name in ("GET /items", "GET /cart"):
                self.recorder.record(name, ns(tick / 10), ns(tick / 10), ns(tick / 10 + 0.01))

    def listener(self, name, at_s, took_s=0.01, outcome=OK):
        self.recorder.listeners_since_ns = 0
        self.recorder.record(name, ns(at_s), ns(at_s), ns(at_s + took_s), outcome)
        self.recorder.listeners_since_ns = None
        return self

    def refused(self, name, at_s, count):
        for _ in range(count):
            self.recorder.record_refused(name, ns(at_s))
        return self

    def store(self):
        store = LatencyStore(None, ns(0), ns(LENGTH_S))
        store.add(self.recorder.take())
        return store


def facts_with(limit):
    return {"thresholds": split_limits(limit)}


def judged(store, limit):
    """Return whether the limit holds, and its figure."""
    (row,) = thresholds.assess(Case(History([]), latency=store, facts=facts_with(limit))).evidence["results"]
    return row["holds"], row["measured"]
