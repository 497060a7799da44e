"""Records of load that was not delivered."""

from swarmproof.judge.case import Case
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.history import read_history
from swarmproof.judge.limit_language.limits import split_limits
from swarmproof.records.measurements.histogram import GrowingHistogram
from swarmproof.records.run.load_info import LoadInfo
from tests.judge.limits.selectors.given_requests import ZERO, case_of, task
from tests.judge.synthetic import S

FIRST_S = ZERO // S
PERIOD = LoadInfo(start_ns=ZERO, end_ns=ZERO + 10 * S)


def run_of(limit, delta, load=PERIOD, tolerate=(), users=None):
    """`users` maps each class to its users in each second."""
    case = case_of(limit, delta)
    for name, counts in (users or {"A": [8] * 10}).items():
        by_second = {FIRST_S + at_s: [count, count] for at_s, count in enumerate(counts)}
        case.latency.evidence.load.add({name: {"started": 1, "users": by_second}})
    facts = {"thresholds": split_limits(limit), "load": load.to_json(), "tolerate": list(tolerate)}
    return Case(read_history(()), latency=case.latency, facts=facts)


def row_of(case):
    return thresholds.assess(case).evidence["results"][0]


def cut(name, count, after_s):
    waits = GrowingHistogram()
    for _ in range(count):
        waits.add(round(after_s * 1e6))
    row = task("A", name, 9, [0, 0, 0, count])
    return [*row[:6], waits.pack(), False]


QUICK = task("A", "A.export", 1, [400, 0, 0, 0], 500)
