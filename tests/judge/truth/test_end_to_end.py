"""Real runs against the test server: verdict, exit code and counts against its log."""

import json
from pathlib import Path

import pytest

from swarmproof.judge import judge_file
from swarmproof.report.outcome import export
from tests.support import components
from tests.support.truth import store
from tests.support.truth.cases import CASES, EXTERNAL, MASTER, SAMPLE, STORE_USER, WITHOUT_PLAN, Case
from tests.support.truth.entries import COMMAND, NO_LOST_WRITES, WORKLOADS
from tests.support.truth.expected import (
    EXIT_CODES,
    INVALID,
    OUTAGE_ERROR_S,
    UNKNOWN,
    VALID,
    allowed_verdicts,
    assert_losses,
    check_named,
)
from tests.support.truth.live import USERS, LiveRun, Outcome

#: Target kind -> what skips its case where the program is not installed.
REQUIRES = {
    "etcd": lambda: components.require("etcd"),
    "galera": components.require_galera,
    "nats": components.require_nats,
    "patroni": lambda: components.require("patroni"),
    "postgres": components.require_postgres,
    "pysyncobj": components.require_pysyncobj,
    "rabbitmq": components.require_rabbitmq,
    "redis": lambda: components.require("redis-server"),
    "redis-cluster": lambda: components.require("redis-server"),
    "zookeeper": components.require_zookeeper,
}


def marks_of(case: Case) -> list[pytest.MarkDecorator]:
    """A plan's faults and deadlines follow the clock; `clusters` has the real run with lost writes."""
    if case not in SAMPLE:
        return [pytest.mark.stores]
    return [] if case.way == MASTER else [pytest.mark.extended]


@pytest.mark.extended
@pytest.mark.parametrize("case", [pytest.param(case, id=str(case), marks=marks_of(case)) for case in CASES])
def test_a_run_agrees_with_the_log(tmp_path: Path, case: Case) -> None:
    if case.target in REQUIRES:
        REQUIRES[case.target]()
    with LiveRun(case, tmp_path) as run:
        outcome = run.outcome()
    truth, verdict = outcome.truth, outcome.verdict
    assert bool(truth.unrecovered) == (case.behaviour in store.UNAVAILABLE)
    assert truth.anomalies or case.behaviour not in (store.LOSES, store.DUPLICATES, store.STALE)

    assert verdict["verdict"] in allowed(case, outcome), verdict["summary"]
    assert outcome.exit_code == verdict["exit_code"] == EXIT_CODES[verdict["verdict"]]
    assert_request_counts(case, outcome)
    if case.way not in WITHOUT_PLAN:
        assert_recovery(outcome)
    if case.user != STORE_USER:
        assert "losses" not in verdict
        return
    if case.workload == "counter" and verdict["losses"]["at_least"]:
        assert_offset_losses(outcome)
    elif NO_LOST_WRITES in WORKLOADS[case.workload].decides:
        assert_losses(verdict, truth, case.workload, USERS * max(len(one["steps"]) for one in truth.requests))
    export(outcome.run, tmp_path / "history.jsonl")
    assert judge_file(tmp_path / "history.jsonl", claims=case.claim).verdict == verdict["verdict"]


def allowed(case: Case, outcome: Outcome) -> set[str]:
    if outcome.truth.unrecovered:
        return {True: {INVALID}, False: {UNKNOWN}, None: {INVALID, UNKNOWN}}[outcome.saw_deadline]
    true = allowed_verdicts(outcome.truth, case.workload, case.claim) if case.user == STORE_USER else {VALID}
    if case.behaviour == store.LAGS and case.workload in ("rw-register", "long-fork"):  # both overwrite values
        return {*true, UNKNOWN}  # a node that takes a write and then misses it may as well have lost it
    return {UNKNOWN} if true == {VALID} and is_undecided_by_setup(case, outcome) else true


def is_undecided_by_setup(case: Case, outcome: Outcome) -> bool:
    """The server only watches its backend, which so gets none of the load."""
    undecided = {check["name"] for check in outcome.verdict["checks"] if check["verdict"] == UNKNOWN}
    return case.target not in (COMMAND, EXTERNAL) and undecided == {"targets"}


def name_in_log(operation: str) -> str:
    """The product puts the protocol or the method before a name."""
    return operation.split()[1]


def assert_request_counts(case: Case, outcome: Outcome) -> None:
    """Each user may have had one request in flight at the end."""
    truth = outcome.truth
    rows = [row for row in json.loads((outcome.run / "requests.json").read_text()) if row["time"] == "response"]
    for name in truth.names:
        own = [row for row in rows if name_in_log(row["operation"]) == name]
        failed = sum(row["failed"] + row["unknown"] for row in own)
        assert abs(sum(row["count"] for row in own) - failed - truth.counts[name, store.OK]) <= USERS, name
        if case.user != STORE_USER:  # which retries within one request
            assert abs(failed - truth.counts[name, store.REFUSED] - truth.counts[name, store.HUNG]) <= USERS, name
            assert failed >= sum(at_ns < truth.end_ns - 1.5e9 for at_ns in truth.times_ns(name, store.HUNG)), name


def assert_offset_losses(outcome: Outcome) -> None:
    """An increment that was served to a stopped user makes up for a lost one, and an unserved one for a duplicate."""
    truth, losses = outcome.truth, outcome.verdict["losses"]
    unacknowledged = len(truth.writes) - losses["acknowledged"]
    assert 0 <= unacknowledged <= USERS
    assert len(truth.lost) - unacknowledged <= losses["lost"] <= len(truth.lost)
    assert len(truth.duplicated) - (USERS - unacknowledged) <= losses["duplicated"] <= len(truth.duplicated)


def assert_recovery(outcome: Outcome) -> None:
    truth = outcome.truth
    requests = check_named(outcome.verdict, "liveness")["evidence"]["requests"]
    reported = {name_in_log(one["name"]): one for one in requests if len(one["name"].split()) == 2}
    for name in truth.recovered:
        assert reported[name]["recovered"] is True, name
    for name in truth.unrecovered:
        assert reported[name]["recovered"] in {True: [False], False: [None], None: [False, None]}[outcome.saw_deadline]
    # While all users retry requests of other names, a name is not sent and so has no outage.
    refused = {name for name in truth.names if truth.times_ns(name, store.REFUSED, store.HUNG)}
    with_outage = {name for name in truth.names if reported.get(name, {}).get("outage_s") != 0}
    for name in truth.unrecovered or refused | with_outage or truth.names:
        assert abs(reported[name]["outage_s"] - truth.outage_s(name)) < OUTAGE_ERROR_S, name
