"""A result follows from the fields of findings and from one table, and never from a text or the evidence."""

import json
from dataclasses import replace

import pytest

from scripts import catalogue
from swarmproof.core.message import Message
from swarmproof.judge import imported_checks, judge
from swarmproof.judge.answers import decide
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.checker import Asked, results_of_events
from swarmproof.judge.finding import Finding
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.kinds import LOST_WRITES, NO_RECOVERY, UNREAD_DATA
from swarmproof.judge.kinds.row import Kind
from swarmproof.judge.kinds.table import KINDS, default_next_step
from swarmproof.judge.public_check import as_check, as_checks
from swarmproof.judge.questions import DATA, INVALID, RECOVERY, REPLIES, TEST, UNKNOWN, VALID
from swarmproof.judge.stored_decision import decision_of
from swarmproof.judge.verdict import Check, Verdict
from swarmproof.plugins import Losses
from swarmproof.records.run.observations import Observation, append_observation
from swarmproof.workloads.queue.checker import QueueChecker
from swarmproof.workloads.sets.checker import SetsChecker
from tests.judge.checks.cases.evidence import a_run, answered
from tests.support.truth import store
from tests.support.truth.entries import WORKLOADS
from tests.support.truth.simulation import TICK_NS, Simulation, write_run


def in_sequence(*operations):
    return [Event(0, what, value, 10 * at, 10 * at + 1, "ok", True) for at, (what, value) in enumerate(operations)]


def test_advice_survives_a_prefix_and_cannot_be_formatted_away():
    message = Message("GET /orders returned 401", "log in with login=")
    decision = decide([Finding.from_message("ledger", UNKNOWN, message.with_prefix("orders: "))])
    assert (decision.reason, decision.next_steps) == (f"orders: {message.sentence}", [message.next_step])
    with pytest.raises(TypeError):
        _ = f"orders: {message}"


@pytest.mark.parametrize("ending", ["", "."])
@pytest.mark.parametrize(("is_diagnosed", "causes"), [(False, 1), (True, 2)])
def test_the_wording_of_advice_does_not_change_the_number_of_causes(ending, is_diagnosed, causes):
    step = default_next_step(UNREAD_DATA, UNKNOWN) + ending
    unread = Finding(DATA, UNREAD_DATA, "", UNKNOWN, "not read", step, is_diagnosed=is_diagnosed)
    outage = Finding.of(NO_RECOVERY, INVALID, "no recovery")
    verdict = Verdict(as_checks([Assessment("liveness", [outage]), Assessment("ledger", [unread])]))
    assert len(verdict.decision.problems) == causes
    assert decision_of(json.loads(json.dumps(verdict.to_json()))) == verdict.decision


@pytest.mark.parametrize("key", ["acknowledged_writes", "lost_writes", "duplicated_writes", "confirmed_writes"])
def test_the_evidence_selects_no_question_and_no_kind(key):
    verdict = Verdict([as_check(Assessment("lock", [Finding.of("lock", INVALID, "held twice")], {key: 5}))])
    assert [(finding.question, finding.kind) for finding in verdict.decision.findings] == [(REPLIES, "lock")]
    assert verdict.losses is None


def test_an_allowed_redelivery_does_not_turn_a_wrong_order_into_duplicates():
    events = in_sequence(("send", 1), ("send", 2), ("drain", [2, 1, 1]))
    (check,) = QueueChecker("queue").assess(events, Asked())
    assert (check.verdict, check.headline.kind, check.writes.duplicated) == (INVALID, "queue", 1)


def test_a_new_kind_is_one_row_and_its_detection(tmp_path, monkeypatch):
    row = Kind(RECOVERY, "A server smoked", effect=UNKNOWN, tolerances=("fumes",), remedy="open a window")
    monkeypatch.setitem(KINDS, "smoke", row)
    run = a_run(tmp_path, answered())
    append_observation(run, Observation("smoke", "db", "db smoked"))
    (finding,) = judge(run, write=False).decision.problems
    assert (finding.question, finding.effect, finding.next_step) == (RECOVERY, UNKNOWN, row.remedy)
    run.write_json("run.json", run.read_json("run.json") | {"tolerate": ["fumes{db}"]})
    assert judge(run, write=False).verdict == VALID
    entry = catalogue.page().partition('<a id="smoke">')[2].partition("\n")[0]
    assert [part for part in ("A server smoked", "UNKNOWN", "`fumes`", "Open a window.") if part not in entry] == []


@pytest.mark.parametrize("kind", ["smoke", "liveness", LOST_WRITES, "tolerated"])
def test_an_unlisted_observation_is_unknown_whatever_its_name(tmp_path, kind):
    run = a_run(tmp_path, answered())
    append_observation(run, Observation(kind, "", "it happened"))
    assert [(finding.question, finding.effect) for finding in judge(run).decision.problems] == [(TEST, UNKNOWN)]


@pytest.mark.parametrize("workload", WORKLOADS)
def test_no_built_in_check_is_converted(tmp_path, monkeypatch, workload):
    monkeypatch.setattr(imported_checks, "_convert", lambda check: pytest.fail(f"{check.name} was converted"))
    assert judge(write_run(tmp_path, Simulation(workload, store.LOSES, tick_ns=10 * TICK_NS))).checks


@pytest.mark.parametrize("method", ["check", "check_events"])
def test_a_plugin_can_change_the_result_of_a_built_in_checker(method):
    def stricter(self, events, asked):
        (check,) = getattr(SetsChecker, method)(self, events, asked)
        assert check.verdict == VALID
        check.verdict, check.reason = INVALID, "odd numbers are not allowed"
        return [check]

    checker = type("Stricter", (SetsChecker,), {method: stricter})("set")
    (result,) = results_of_events(checker, in_sequence(("add", 1), ("read", [1])), Asked())
    assert (result.verdict, result.headline.sentence) == (INVALID, "odd numbers are not allowed")


def test_a_renamed_check_keeps_its_counts_and_its_advice():
    lost = Verdict([replace(Losses("post", 9, 2).as_check(), name="posts")])
    assert (lost.losses["lost"], lost.decision.problems[0].kind) == (2, LOST_WRITES)
    losses = Losses("post", 9)
    losses.may_hide("a repeated post", "post once")
    (finding,) = Verdict([replace(losses.as_check(), name="posts")]).decision.problems
    assert (finding.question, finding.kind, finding.next_step) == (DATA, "posts", "post once")
    reworded = replace(losses.as_check(), verdict=INVALID, reason="something else")
    assert Verdict([reworded]).decision.next_steps != ["post once"]


@pytest.mark.parametrize("details", ["", "note 7 was read before note 6"])
@pytest.mark.parametrize("effect", [VALID, UNKNOWN, INVALID])
def test_a_finding_of_a_plugin_counts_with_or_without_details(effect, details):
    finding = Finding.of("order", effect, "7 before 6", details=details)
    assert Verdict([Check("order", VALID, "fine", findings=(finding,))]).verdict == effect
