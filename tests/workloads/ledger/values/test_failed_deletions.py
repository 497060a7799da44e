"""An absent entry whose deletion failed is excused only if that deletion may have been cut off."""

import pytest

from swarmproof.judge.checker import Asked
from swarmproof.load.tracking.call_outcomes import CallKind, CallOutcome, ScriptDecision
from swarmproof.records.histories.attempts import Delivery, ServerAnswer
from swarmproof.records.histories.block_traces import GRPC_OK, BlockTrace, Ending, StoredAttempt
from swarmproof.records.run.fault_traits import FaultTraits
from swarmproof.records.run.faults import FaultPeriod, InjectedStatus
from swarmproof.workloads.ledger.recording.attempts import BlockAttempt
from tests.workloads.ledger.values.stories import Story

SECOND = 10**9
#: The fault lasts from 10 to 20 s. A story ends near 0, so its earlier times are negative.
START = -100 * SECOND


def http(*statuses):
    deliveries = ((Delivery.ANSWERED if status else Delivery.UNANSWERED, status) for status in statuses)
    return BlockTrace([StoredAttempt("DELETE", "/x", *delivery) for delivery in deliveries])


EVENT = BlockTrace(
    [BlockAttempt(CallOutcome(CallKind.EVENT, "LDAP", "delete", decision=ScriptDecision.FAILED)).stored()]
)
RPC = BlockTrace([StoredAttempt("RPC", "delete", Delivery.ANSWERED, None, ServerAnswer.ERROR, "7", failed=True)])
FAILURES = [EVENT, RPC, http(500), http(None), http(GRPC_OK + 13), BlockTrace((), Ending.RAISED, "KeyError")]


def check(*deletions, fault="kill", table="yz", write="ok", outcome="info", injected=None, traits=None):
    story = Story().write("x", "new", write, at=(START, START + 1)).write("y", "new").write("z", "new")
    for at_s, trace in deletions:
        at_ns = START + int(at_s * SECOND)
        story.delete("x", outcome, request=trace.pack(), at=(at_ns, at_ns + 1))
    begin, end = START + 10 * SECOND, START + 20 * SECOND
    period = FaultPeriod(f"{fault} app", begin, begin, end)
    asked = Asked(
        start_ns=START,
        faults=[period],
        fault_traits={period: traits} if traits else {},
        fault_windows=[(begin, 0)],
        injected=[InjectedStatus(injected, 1, begin, end)] if injected else [],
    )
    return story.check(dict.fromkeys(table, "new"), asked)


@pytest.mark.parametrize("trace", [*FAILURES, http(400)], ids=str)
def test_a_failure_outside_faults_excuses_no_loss(trace):
    assert check((5, trace)).verdict == check((20.1, trace)).verdict == "unknown"
    assert check((21, trace), table="xyz").verdict == check((21, trace), write="info").verdict == "valid"
    beside_a_loss = check((21, trace), table="y").evidence
    assert (beside_a_loss["lost"], beside_a_loss["lost_at_least"]) == (1, True)


@pytest.mark.parametrize("trace", FAILURES, ids=str)
def test_a_deletion_that_a_fault_cut_off_and_its_retry_are_ordinary(trace):
    assert check((9.9, trace), (21, trace)).verdict == check((15, trace), fault="pause").verdict == "valid"


@pytest.mark.parametrize("trace", [EVENT, RPC, http(400), http(500)], ids=str)
def test_an_error_after_a_failover_excuses_no_loss(trace):
    assert check((15, trace)).verdict == "unknown"


def test_an_error_after_a_plugins_crash_excuses_no_loss():
    assert check((15, http(500)), fault="of-a-plugin", traits=FaultTraits(is_crash=True)).verdict == "unknown"
    assert check((15, http(500)), fault="of-a-plugin", traits=FaultTraits()).verdict == "valid"


def test_a_stop_explains_only_the_attempt_that_it_interrupted():
    for trace, verdict in ((EVENT, "valid"), (http(None), "valid"), (http(500, None), "unknown")):
        assert check((30, trace._replace(ending=Ending.STOPPED))).verdict == verdict


def test_an_exception_after_a_reply_may_be_about_a_missing_entry():
    for status, verdict in ((200, "unknown"), (204, "valid")):
        assert check((30, http(status)._replace(ending=Ending.RAISED))).verdict == verdict


def test_timeouts_and_injected_statuses_are_ordinary():
    assert check((30, http(504))).verdict == "valid"
    for status in (429, 503):
        assert check((15, http(status)), fault="http", injected=status).verdict == "valid"
    assert check((15, http(400)), fault="http", injected=503).verdict == "unknown"


@pytest.mark.parametrize("trace", [EVENT, http(400), http(500)], ids=str)
def test_a_refusal_by_the_script_proves_the_loss(trace):
    assert check((21, trace), outcome="fail").evidence["lost"] == 1


def test_a_failed_event_does_not_show_whether_the_server_answered():
    assert EVENT.attempts[0].result() == "failed"
