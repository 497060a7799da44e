"""When the script, and not the server, may have prolonged an outage."""

from collections import Counter

import pytest

from swarmproof.judge.outages.decision.rule import State
from swarmproof.judge.outages.reconnects import Omission, earlier_overload, is_overloaded, script_cause
from swarmproof.records.measurements.latency import FAILED, OK
from swarmproof.records.measurements.refused_calls import UNNAMED
from swarmproof.records.run.load_kinds import NOT_RECONNECTED, SETUP_NOT_REPEATED
from tests.judge.outages.simulator.scenario import READ
from tests.judge.outages.simulator.trace import Trace
from tests.judge.outages.simulator.user import DIAL

CALL = "rpc call"


def omission(latency, name=CALL, restarts_s=()):
    cause = script_cause(latency, name, (10, 31), (12, 22), restarts_s)
    return cause and cause.omission


@pytest.mark.parametrize(("name", "expected"), [(CALL, Omission.DIAL), (READ, None), (DIAL, None)])
def test_only_a_call_depends_on_a_connection_of_the_script(name, expected):
    trace = Trace().send(1, name=name)
    trace.evidence.observed[NOT_RECONNECTED, name] = "", Counter([15])
    assert omission(trace.latencies(), name) is expected


@pytest.mark.parametrize(
    ("at_s", "outcome", "expected"), [(11, FAILED, Omission.DIAL), (13, FAILED, None), (13, OK, None)]
)
def test_a_script_must_dial_after_the_heal(at_s, outcome, expected):
    trace = Trace().send(1, name=DIAL).down(10, 30, CALL).send(at_s, outcome=outcome, name=DIAL)
    assert omission(trace.latencies(), restarts_s=[10.5]) is expected


@pytest.mark.parametrize(
    ("dials", "needs_login", "expected"),
    [([], True, Omission.SETUP), ([], False, None), ([FAILED], True, None), ([FAILED, OK], True, Omission.SETUP)],
)
def test_a_missing_login_is_the_cause_only_if_the_server_accepts_connections(dials, needs_login, expected):
    trace = Trace().down(10, 30, CALL)
    for at_s, outcome in enumerate(dials, 13):
        trace.send(at_s, outcome=outcome, name=DIAL)
    trace.evidence.observed[SETUP_NOT_REPEATED, CALL] = "", Counter([15])
    trace.evidence.after_on_start.update([CALL] * needs_login)
    assert omission(trace.latencies()) is expected


@pytest.mark.parametrize("refused", [CALL, UNNAMED])
@pytest.mark.parametrize(("failed_s", "expected"), [(15, Omission.CALLS), (25, None)])
def test_a_breaker_is_no_excuse_for_a_call_that_failed_after_the_deadline(refused, failed_s, expected):
    latency = Trace().ok(1, 10, CALL).fail_at(failed_s, name=CALL).latencies()
    latency.refused.add(refused, 16, 5)
    assert omission(latency) is expected


def limited(trace, seconds):
    trace.fail_at(*seconds).evidence.overloads[READ].update(seconds)
    return trace.latencies()


@pytest.mark.parametrize(("refusals_s", "expected"), [([21, 22, 23], True), ([21], False), ([5, 6, 7], False)])
def test_an_overload_must_explain_most_failures_of_the_period(refusals_s, expected):
    assert is_overloaded(limited(Trace().fail_at(25, 26), refusals_s), [READ], 20, 30) == expected


@pytest.mark.parametrize(
    ("admitted_per_s", "refused_since_s", "is_load"), [(4, 10, True), (1, 10, False), (1, 5, True)]
)
def test_a_rate_limit_that_the_fault_has_lowered_is_not_the_loads_doing(admitted_per_s, refused_since_s, is_load):
    latency = limited(Trace().ok(1, 10, per_s=4).ok(25, per_s=admitted_per_s), range(refused_since_s, 30))
    assert bool(earlier_overload(latency, [READ], 10, (25, 31))) == is_load


def behind(trace, address="127.0.0.1:7000", **target):
    trace.facts["targets"] = [{"name": "db", "kind": "command", "address": "tcp://127.0.0.1:7000", **target}]
    trace.evidence.destinations[address] += 1
    return trace.outages().impacts[0]


@pytest.mark.parametrize(
    ("kind", "end_s", "port", "restarts_s"),
    [
        ("kill", 30, 7000, (11,)),
        ("rolling-restart", 30, 7000, (10,)),
        ("pause", 30, 7000, ()),
        ("kill", 30, 7001, ()),  # the users are connected to another server
        ("kill", 12.5, 7000, ()),  # they had no time to connect again
    ],
)
def test_the_restarts_after_which_users_must_connect_again(kind, end_s, port, restarts_s):
    trace = Trace(end_s, kind=kind, figures={"away_s": 1}).down(10, 12, CALL)
    assert behind(trace, f"127.0.0.1:{port}").restarts_s == restarts_s


@pytest.mark.parametrize(
    ("kind", "sent_s", "state"),
    [("kill", 10.5, State.OPEN), ("kill", 11.5, State.FAILS), ("rolling-kill", 10.5, State.FAILS)],
)
def test_only_a_request_to_pods_that_are_gone_needs_a_timeout(kind, sent_s, state):
    trace = Trace(kind=kind, figures={"away_s": 1}).ok(1, 10).hang(sent_s)
    assert behind(trace, entrances=["127.0.0.1:7000"], members=[{"name": "db"}]).outages[READ].state is state


@pytest.mark.parametrize(("back_s", "state", "is_prolonged"), [(14, State.WORKS, False), (25, State.OPEN, True)])
def test_a_script_that_reconnects_late_does_not_convict_the_server(back_s, state, is_prolonged):
    trace = Trace().down(10, back_s, CALL)
    trace.evidence.observed[NOT_RECONNECTED, CALL] = "", Counter(range(10, back_s))
    outage = behind(trace).outages[CALL]
    assert (outage.state, bool(outage.script_cause)) == (state, is_prolonged)
