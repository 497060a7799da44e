"""The recovery of recorded writes, which have no request name."""

import pytest

from swarmproof.judge import INVALID, UNKNOWN, VALID, kinds
from swarmproof.judge.checks.availability import liveness
from swarmproof.judge.checks.availability.write_recovery import doubts_of_writes, recovery_of_writes
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.run_events import gathered
from swarmproof.judge.stall_discount import REPEAT_WITHOUT_STALLS
from swarmproof.judge.verdict import NOT_APPLICABLE
from swarmproof.records.run.load_kinds import NOT_RECONNECTED
from tests.judge.outages.results.cases import NEVER, Sent, fault, ns, observe, recorded, unexplained
from tests.judge.outages.simulator.scenario import READ
from tests.judge.outages.simulator.world import checked

NO_REQUESTS = Sent(end_s=0)
BROKEN, RECOVERS, TOO_LATE = (Sent(fails=(10, until_s)) for until_s in (NEVER, 13, 25))
CEASES = Sent(end_s=10)


def with_writes(case, *writes, workload="set", earlier=()):
    call = "write" if workload == "ledger" else "add"
    events = (
        (workload, Event(1, call, f"r{at_s}", ns(at_s), ns(at_s + sent.takes_s), "fail" if fails else "ok", key="sql"))
        for sent in writes
        for at_s, fails in sent.attempts(case.seconds(case.latency.end_ns))
    )
    case.events = gathered([*earlier, *events])
    return case


@pytest.mark.parametrize(
    ("requests", "writes", "verdict", "kind", "brief"),
    [
        pytest.param(RECOVERS, RECOVERS, VALID, "liveness", "longest outage", id="both recover"),
        pytest.param(RECOVERS, BROKEN, INVALID, kinds.NO_RECOVERY, "no write", id="only reads recover"),
        pytest.param(RECOVERS, TOO_LATE, INVALID, kinds.LATE_RECOVERY, "13.0 s", id="writes are late"),
        pytest.param(BROKEN, BROKEN, INVALID, kinds.NO_RECOVERY, READ, id="neither recovers"),
        pytest.param(NO_REQUESTS, RECOVERS, VALID, "liveness", "", id="writes alone recover"),
        pytest.param(NO_REQUESTS, BROKEN, INVALID, kinds.NO_RECOVERY, "no write", id="writes alone fail"),
    ],
)
def test_writes_must_recover_too(requests, writes, verdict, kind, brief):
    check = checked(with_writes(recorded(requests), writes))
    assert (check.verdict, check.headline.kind, check.evidence["writes_tried_after"]) == (verdict, kind, 90)
    assert ((kind, "writes") in unexplained(check)) == (verdict == INVALID)
    assert check.examined.operations == (90 if requests is NO_REQUESTS else 100)
    assert brief in check.brief


@pytest.mark.parametrize("writes", [RECOVERS, TOO_LATE, CEASES])
def test_writes_do_not_hide_a_request_that_never_recovered(writes):
    check = checked(with_writes(recorded(BROKEN), writes))
    assert (check.verdict, READ in check.reason) == (INVALID, True)
    assert (kinds.UNPROVEN_RECOVERY, "writes") not in unexplained(check)


@pytest.mark.parametrize(("workload", "subject", "verdict"), [("set", "writes", INVALID), ("ledger", "sql", UNKNOWN)])
@pytest.mark.parametrize("is_tolerated", [False, True])
def test_writes_that_never_recover_can_be_tolerated(workload, subject, verdict, is_tolerated):
    case = with_writes(recorded(tolerate=[f"unrecovered{{{subject}}}"] * is_tolerated), BROKEN, workload=workload)
    check = checked(case)
    assert check.verdict == (VALID if is_tolerated else verdict)
    assert ("write" in check.brief) != is_tolerated
    assert [most_s for most_s, _ in doubts_of_writes(case)] == ([] if is_tolerated else [NEVER])


@pytest.mark.parametrize(("writes", "is_leading"), [(RECOVERS, False), (BROKEN, True)])
def test_writes_lead_before_requests_only_if_they_never_recover(writes, is_leading):
    headline = liveness.assess(with_writes(recorded(TOO_LATE), writes)).headline
    assert (headline.effect, headline.sentence.startswith(READ)) == (INVALID, not is_leading)


def test_writes_that_recover_leave_no_doubt():
    assert list(doubts_of_writes(with_writes(recorded(), RECOVERS))) == []


@pytest.mark.parametrize(
    ("run", "writes", "effect", "fact"),
    [
        pytest.param({"end_s": 11}, [Sent(takes_s=4)], NOT_APPLICABLE, "not go on", id="released after the load"),
        pytest.param({"end_s": 12.5}, [BROKEN], NOT_APPLICABLE, "not go on", id="no time for a write"),
        pytest.param({"end_s": 15}, [BROKEN], UNKNOWN, "3.0 s later", id="failing at an early end"),
        pytest.param({"end_s": 15}, [CEASES], UNKNOWN, "use -t", id="untried at an early end"),
        pytest.param({}, [CEASES], UNKNOWN, "restart of db; add users", id="never tried"),
        pytest.param({}, [CEASES, Sent(begin_s=25)], UNKNOWN, "in the 10 s", id="tried too late"),
        pytest.param({"stalls": [(20, 25)]}, [TOO_LATE], UNKNOWN, REPEAT_WITHOUT_STALLS, id="a stall at the deadline"),
        pytest.param({"stalls": [(24, 25)]}, [TOO_LATE], INVALID, "13.0 s", id="a stall after it"),
    ],
)
def test_only_writes_that_had_a_chance_count(run, writes, effect, fact):
    finding = recovery_of_writes(with_writes(recorded(**run), *writes), 10).finding
    assert finding.effect == effect
    assert fact in f"{finding.sentence}; {finding.next_step}"


def test_writes_have_no_deadline_without_a_heal():
    case = recorded(faults=[fault(5, 6, took_effect=False), fault(10, None)])
    assert recovery_of_writes(with_writes(case, BROKEN), 10) is None


@pytest.mark.parametrize(
    ("workload", "reconnects", "verdict"),
    [("ledger", False, UNKNOWN), ("ledger", True, INVALID), ("set", False, INVALID)],
)
def test_only_the_writes_of_a_ledger_depend_on_the_script_to_reconnect(workload, reconnects, verdict):
    case = with_writes(recorded(NO_REQUESTS), BROKEN, workload=workload)
    if not reconnects:
        observe(case, NOT_RECONNECTED, "", 15)
    assert checked(case).verdict == verdict


@pytest.mark.parametrize(
    ("run", "writes", "step"),
    [
        pytest.param({}, [RECOVERS], None, id="recovers"),
        pytest.param({}, [Sent(end_s=15)], None, id="done after the heal"),
        pytest.param({}, [BROKEN], "unrecovered{sql}", id="fails past the deadline"),
        pytest.param({}, [BROKEN._replace(per_s=0.5)], "unrecovered{sql}", id="rare, and fails"),
        pytest.param({"end_s": 18}, [BROKEN], "use -t", id="fails until an early end"),
        pytest.param({}, [Sent(fails=(0, NEVER))], None, id="never worked"),
        pytest.param({}, [CEASES], "use -t", id="ceases with the fault"),
        pytest.param({}, [Sent(end_s=7)], None, id="ceased before the fault"),
        pytest.param({"load": {"users": 50}}, [CEASES], None, id="one write for each user"),
        pytest.param({"load": {"users": None}}, [CEASES], None, id="an unknown number of users"),
        pytest.param({"end_s": 15}, [Sent(end_s=10, per_s=2)], None, id="too rare to be missed"),
        pytest.param({"end_s": 12.5}, [Sent(end_s=10, per_s=20)], None, id="a brief pause"),
        pytest.param(
            {"faults": [fault(10, 31)]},
            [CEASES, Sent(begin_s=10, end_s=11, takes_s=21)],
            "leave out the run time",
            id="hangs until a heal after the load",
        ),
    ],
)
def test_a_ledger_whose_writes_fail_or_cease_has_not_recovered(run, writes, step):
    check = checked(with_writes(recorded(**run), *writes, workload="ledger"))
    assert check.evidence.get("unrecovered_ledgers") == (["sql"] if step else None)
    if step:
        assert (check.verdict, step in check.headline.next_step) == (UNKNOWN, True)
        assert ("was sent" in check.reason) == (writes == [CEASES])


@pytest.mark.parametrize(("writes", "is_omitted"), [(RECOVERS, False), (Sent(end_s=7), True)])
def test_a_ledger_without_later_writes_is_listed_as_not_checked(writes, is_omitted):
    assert len(checked(with_writes(recorded(), writes, workload="ledger")).not_checked) == is_omitted


def test_a_ledger_is_checked_beside_transactions():
    transaction = "list-append", Event(1, "txn", [["append", 1, 1]], ns(13), ns(14), "ok")
    case = with_writes(recorded(), BROKEN, workload="ledger", earlier=[transaction])
    assert checked(case).evidence["unrecovered_ledgers"] == ["sql"]
    assert liveness.recorded_types(case) == {"list-append", "ledger"}
