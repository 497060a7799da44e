"""Outages that no fault caused."""

from dataclasses import replace

import pytest

from swarmproof.judge import kinds
from swarmproof.judge.checks.availability import unplanned_outages
from swarmproof.judge.checks.availability.slowdowns import raised_medians
from swarmproof.judge.checks.availability.symptoms import REFUSED, symptom_of
from swarmproof.judge.outages.charts import MAX_PERIODS
from swarmproof.judge.outages.doubts import Doubt, DoubtKind
from swarmproof.judge.outages.periods import FAILED, HUNG, IDLE, SILENT, STALLED
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.load_kinds import NOT_RECONNECTED
from tests.judge.outages.results.cases import (
    NEVER,
    START_S,
    Sent,
    fault,
    incident,
    ns,
    observe,
    recorded,
    scheduled,
    with_incidents,
)
from tests.judge.outages.simulator.scenario import READ, WRITE
from tests.judge.outages.simulator.user import DIAL
from tests.judge.outages.simulator.world import checked

CALL = "rpc call"
DOUBT = Doubt(DoubtKind.UNRECORDED)


def observed(case, found):
    (observation,) = unplanned_outages.of_incidents(case, [found])
    return observation.kind, f"{observation.text}; {observation.next_step}"


@pytest.mark.parametrize(
    ("found", "kind", "fact"),
    [
        (incident(5, 8), kinds.OUTAGE, "had an outage: it failed"),
        (incident(5, 8, STALLED), kinds.OUTAGE, "no event arrived"),
        (incident(15, symptom=STALLED), kinds.LASTING_OUTAGE, "no event arrived"),
        (incident(25), kinds.OPEN_OUTAGE, "use -t 40s"),
        (incident(15), kinds.LASTING_OUTAGE, "deadline of 10 s"),
        (incident(25, series_s=START_S + 5), kinds.LASTING_OUTAGE, "on and off for 25.0 s"),
        (incident(15, symptom=IDLE), kinds.OPEN_OUTAGE, "stalled or idle"),
        (incident(5, 8, SILENT, doubt=DOUBT), kinds.SILENCE, DOUBT.text),
        (incident(15, symptom=SILENT, doubt=DOUBT), kinds.OPEN_OUTAGE, "timeout"),
        (incident(15, symptom=SILENT, doubt=DOUBT, was_tried=False), kinds.SILENCE, DOUBT.text),
        (incident(15, doubt=DOUBT), kinds.OPEN_OUTAGE, "failures{"),
    ],
)
def test_only_a_certain_outage_past_the_deadline_is_lasting(found, kind, fact):
    its_kind, text = observed(recorded(faults=[]), found)
    assert its_kind == kind
    assert fact in text


def test_an_outage_until_the_end_of_a_schedule_needs_a_longer_one():
    assert "that class" in observed(recorded(faults=[], load=scheduled("5 for 26s")), incident(24))[1]


@pytest.mark.parametrize(("end_s", "kind"), [(NEVER, kinds.OPEN_OUTAGE), (20, kinds.OUTAGE)])
def test_a_script_that_never_reconnects_may_be_why_an_outage_lasts(end_s, kind):
    observe(case := recorded(Sent(CALL, fails=(15, end_s)), faults=[]), NOT_RECONNECTED, CALL, 16)
    its_kind, text = observed(case, incident(15, end_s, name=CALL))
    assert (its_kind, "failed" in text, "connect again" in text) == (kind, True, end_s == NEVER)


@pytest.mark.parametrize("status", [403, 429])
@pytest.mark.parametrize(
    ("faults", "end_s", "kind"),
    [([], NEVER, kinds.OPEN_OUTAGE), ([], 20, kinds.OUTAGE), ([fault(2, 3)], NEVER, kinds.LASTING_OUTAGE)],
    ids=["lasts", "ends", "after a fault"],
)
def test_lasting_refusals_may_be_intended_unless_a_fault_came_first(status, faults, end_s, kind):
    case = recorded(sent := Sent(fails=(15, end_s)), faults=faults)
    for at_s, fails in sent.attempts(30):
        case.latency.evidence.client_errors[READ] += fails
        if fails and status == 429:
            case.latency.evidence.note_overload(READ, ns(at_s))
    its_kind, text = observed(case, incident(15, end_s))
    assert (its_kind, "intended" in text) == (kind, kind == kinds.OPEN_OUTAGE)
    assert ("--tolerate overload" in text) == (kind == kinds.OPEN_OUTAGE and status == 429)


@pytest.mark.parametrize(("end_s", "kind"), [(18, kinds.OUTAGE), (NEVER, kinds.LASTING_OUTAGE)])
def test_a_run_without_faults_is_checked_if_it_has_an_outage(end_s, kind):
    assert [ruling.kind for ruling in checked(recorded(Sent(fails=(15, end_s)), faults=[])).rulings] == [kind]


def test_earlier_refusals_do_not_excuse_a_hang():
    case = recorded(Sent(end_s=15, fails=(3, 4)), faults=[])
    case.latency.evidence.client_errors[READ] = 5
    assert observed(case, incident(15, symptom=HUNG))[0] == kinds.LASTING_OUTAGE


@pytest.mark.parametrize(("dial", "symptom"), [(DIAL, "could not connect"), ("kv connect", HUNG)])
def test_requests_that_wait_for_a_refused_connection_did_not_hang(dial, symptom):
    case = recorded(Sent(CALL), Sent(dial, 5, 8, fails=(5, 8), role=Role.CONNECT), faults=[])
    assert symptom in observed(case, incident(5, 8, HUNG, CALL))[1]


@pytest.mark.parametrize(
    ("takes_s", "retried", "symptom"),
    [
        (0.3, {"connects": range(5, 12)}, REFUSED),
        (4, {"connects": range(5, 16)}, REFUSED),
        (0.3, {"failures": range(5, 12)}, FAILED),
        (0.3, {"failures": [5], "connects": range(5, 12)}, REFUSED),
        (3.3, {"timeouts": range(6, 14)}, HUNG),
        (3.3, {}, HUNG),
        (3.3, {"connects": [1, 25]}, HUNG),
        (3.3, {"connects": [5, 6]}, f"{HUNG} or {REFUSED}"),
        (0.3, {"connects": range(5, 12), "timeouts": [9]}, f"{HUNG} or {REFUSED}"),
    ],
)
def test_only_a_wait_for_the_server_is_a_hang(takes_s, retried, symptom):
    case = recorded(Sent(CALL, end_s=5), Sent(CALL, 5, 12, fails=(5, 12), takes_s=takes_s), faults=[])
    for cause, seconds in retried.items():
        getattr(case.latency.evidence, f"retried_{cause}")[CALL].update(START_S + at_s for at_s in seconds)
    found = incident(5, 12, HUNG, CALL)
    assert symptom_of(case, found) == symptom
    assert unplanned_outages.describe_incident(case, replace(found, is_suspicion=True)) == f"{CALL} {symptom}"
    assert unplanned_outages.rows(case, [found])[0]["symptom"] == (HUNG if HUNG in symptom else FAILED)


@pytest.mark.parametrize(("retries_per_s", "is_slower"), [(0, True), (1, True), (5, False)])
def test_the_pause_before_a_retry_is_no_slower_server(retries_per_s, is_slower):
    case = recorded(Sent(CALL, end_s=15), Sent(CALL, 15, takes_s=0.3), faults=[])
    pauses = case.latency.evidence.retry_pauses[CALL]
    pauses.update(dict.fromkeys(range(START_S + 15, START_S + 30), retries_per_s))
    pauses[case.latency.seconds(CALL)[-1] + 1] += 1000  # the run was over before these ended
    assert bool(raised_medians(case)) == is_slower


def test_a_server_that_hangs_after_its_restart_is_not_said_to_refuse_connections():
    refusals = Sent(DIAL, 5, 8, fails=(5, 8), role=Role.CONNECT)
    case = recorded(Sent(CALL, end_s=5), refusals, Sent(CALL, 5, 20, fails=(5, 20), takes_s=5), faults=[])
    found = incident(5, 20, HUNG, CALL)
    assert (symptom_of(case, found), symptom_of(case, found, START_S + 19)) == (f"{HUNG} or {REFUSED}", HUNG)


@pytest.mark.parametrize(
    ("found", "ending"),
    [
        ([incident(5, 8), incident(5, 7, name=WRITE)], f"3.00 s ({READ} and 1 other name)"),
        ([incident(5, 8), incident(5, 9, name=WRITE, doubt=DOUBT)], f"3.00 s ({READ})"),
        ([incident(5, 8, doubt=DOUBT)], "(up to 3 s)"),
        ([incident(5, 8), incident(28)], "(up to 2 s)"),
    ],
)
def test_the_brief_has_the_worst_outage(found, ending):
    brief = checked(with_incidents(recorded(), *found)).brief
    assert brief.endswith(ending)
    assert "no outage" not in brief


def test_the_evidence_keeps_the_longest_of_very_many_outages():
    found = [incident(1, 2), *(incident(5 * place, 5 * place + 2) for place in range(1, MAX_PERIODS + 1))]
    assert [row["at_least_s"] for row in unplanned_outages.rows(recorded(faults=[]), found)] == [2] * MAX_PERIODS
