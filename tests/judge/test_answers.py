"""One function gives the five answers and the exit code, and every failure says what to do next."""

import inspect
import json
import re
import time
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import swarmproof
from swarmproof.core.message import Message
from swarmproof.judge import judge
from swarmproof.judge.answers import decide
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.finding import Finding
from swarmproof.judge.imported_checks import assessment_of
from swarmproof.judge.judging import CHECKS, verdict_of
from swarmproof.judge.kinds import LASTING_OUTAGE, LOST_WRITES
from swarmproof.judge.kinds.table import KINDS
from swarmproof.judge.observations.rulings import Ruling
from swarmproof.judge.public_check import as_check
from swarmproof.judge.questions import DATA, EFFECTS, FAILING, RECOVERY, REPLIES, TEST, Question
from swarmproof.judge.stored_decision import decision_of
from swarmproof.judge.verdict import Check, Examined, Verdict
from swarmproof.judge.weighing import apply_rulings, doubt_pass, doubt_result, doubt_violation
from swarmproof.records.histories import events
from swarmproof.records.histories.ledgers import STALE_ENTRY_READS, Reading
from swarmproof.records.run.deploys import Deploy
from swarmproof.records.run.faults import FaultRecord, append_fault
from swarmproof.records.run.leadership import Leader
from swarmproof.records.run.observations import Observation, append_observation
from swarmproof.records.run.service_kinds import EXIT
from swarmproof.records.workloads import installed
from tests.judge.checks.cases.evidence import a_run, answered
from tests.workloads.shop_history import Shop

SOURCE = Path(swarmproof.__file__).parent
FINDINGS = st.builds(
    Finding,
    st.sampled_from(Question),
    st.sampled_from(
        [
            *(name for name, kind in KINDS.items() if kind.causes or not (kind.effect or kind.leaves_answer_open)),
            "a plugin's",
        ]
    ),
    st.sampled_from(["", "a", "b"]),
    st.sampled_from([*EFFECTS, "valid", "valid"]),
    st.just("it happened"),
    check=st.sampled_from("xy"),
    examined=st.integers(0, 1),
)


def values(decision):
    return {question: answer.value for question, answer in decision.answers.items()}


@settings(max_examples=150, derandomize=True)
@given(st.lists(FINDINGS, max_size=6))
def test_the_answers_never_contradict_the_exit_code(findings):
    decision, effects = decide(findings), {finding.effect for finding in findings}
    effects |= set() if effects & {"valid", "invalid"} else {"unknown"}
    codes = {"invalid": 1, "harness error": 3, "unknown": 2, "missed": 4, "valid": 0}
    assert decision.exit_code == next(code for effect, code in codes.items() if effect in effects)
    answers = values(decision)
    assert (decision.exit_code == 0) == (set(answers.values()) <= {"yes", "not asked"}) == (not decision.problems)
    assert "no" in answers.values() or decision.exit_code in (0, 2)
    assert all(decision.next_steps)
    assert all(codes[worst.effect] == decision.exit_code for worst in decision.problems[:1])
    for question in (question for question in Question if answers[question] == "yes"):
        about = [finding for finding in findings if finding.question == question]
        assert any(finding.examined and finding.effect == "valid" for finding in about)
        assert not any(finding.effect in FAILING for finding in findings if finding.question in (question, TEST))
    again = decide(map(Finding.from_json, json.loads(json.dumps(decision.to_json()))["findings"]))
    assert (again.verdict, again.exit_code, values(again)) == (decision.verdict, decision.exit_code, answers)


@pytest.mark.parametrize("own", ["valid", "unknown", "invalid", "missed"])
def test_a_ruling_only_worsens_a_check_and_a_doubt_only_makes_it_unknown(own):
    order = ["explained", "noted", "valid", "missed", "unknown", "invalid"]
    for effect in ("explained", "noted", "unknown", "invalid"):
        for doubt, about in ((doubt_pass, ["valid"]), (doubt_violation, ["invalid"]), (doubt_result, order)):
            ruled = apply_rulings(Assessment("mine", [Finding.of("mine", own, "")]), [Ruling(EXIT, "", "", effect)])
            check = as_check(doubt(ruled, Finding.of("gap", "unknown", "")))
            worst = max(own, effect, key=order.index)
            assert check.verdict == ("unknown" if worst in about else worst)
            code = {"valid": 0, "invalid": 1, "unknown": 2, "missed": 4}[check.verdict]
            assert Verdict([check, Check("other", "valid", "")]).exit_code == code


def test_only_one_module_changes_an_effect_and_only_one_chooses_the_exit_code():
    rewriting, choosing = set(), set()
    for path in (*SOURCE.glob("judge/**/*.py"), *SOURCE.glob("workloads/**/*.py")):
        text = path.read_text()
        if re.search(r"\bEXIT_(INVALID|UNKNOWN|THRESHOLD)\b", text) and path.name != "__init__.py":
            choosing.add(path.name)
        if re.search(r"\b(effect|verdict)=", text) and path.name != "table.py":
            rewriting.add(path.name)
    assert (rewriting, choosing) == ({"weighing.py"}, {"answers.py"})


def test_every_kind_has_a_question_and_a_short_next_step():
    of_workloads = {name for spec in installed().values() for names in spec.claims.values() for name in names}
    assert of_workloads | {inspect.unwrap(check).__globals__["NAME"] for check in CHECKS} <= KINDS.keys()
    assert {name for kind in KINDS.values() for name in kind.causes} <= KINDS.keys()
    assert all(isinstance(kind.question, Question) and kind.meaning for kind in KINDS.values())
    steps = {name: [kind.remedy, kind.remedy_if_unknown] for name, kind in KINDS.items() if kind.effect != "noted"}
    passes = {"generator", "load", "records", "observations", "tolerated", "rejected replies"}
    assert {name for name in steps if not any(steps[name])} == {*passes, "other observation"}
    assert all(all(steps[name]) for name in of_workloads)
    assert not [step for listed in steps.values() for step in listed if len(step) > 110]


def test_a_plugins_check_needs_only_three_arguments():
    decision = Verdict([Check("order", "invalid", "7 came first; 6 came later")]).decision
    assert (values(decision)[REPLIES], decision.reason) == ("no", "7 came first; 6 came later")
    decision = Verdict([Check("order", "unknown", "no note", question="data", next_step="add one")]).decision
    assert (values(decision)[DATA], decision.next_steps) == ("unknown", ["add one"])


def test_a_tolerated_outage_is_no_recovery():
    check = Check("liveness", "valid", "tolerated", examined=Examined(9))
    tolerated = as_check(
        apply_rulings(assessment_of(check), [Ruling(LASTING_OUTAGE, "GET /", "it fails", "explained")])
    )
    assert [values(Verdict([result]).decision)[RECOVERY] for result in (check, tolerated)] == ["yes", "not asked"]


@pytest.mark.parametrize(("is_partial", "kept"), [(False, "yes"), (True, "unknown")])
def test_a_stale_read_is_a_wrong_reply_and_no_loss(is_partial, kept):
    evidence = {"acknowledged_writes": 9, "lost_writes": 0, "lost_at_least": is_partial}
    check = Check("ledger orders", "valid", "", evidence, examined=Examined(9))
    answers = values(
        Verdict(
            [as_check(apply_rulings(assessment_of(check), [Ruling(STALE_ENTRY_READS, "orders", "", "invalid")]))]
        ).decision
    )
    assert (answers[REPLIES], answers[DATA]) == ("no", kept)


def test_a_dead_server_is_one_finding(tmp_path):
    shop = Shop(tmp_path)
    shop.write("a")
    shop.orders.proof("a")
    shop.orders.fail_read(shop.orders.begin_read(), "connection refused")
    facts = {"invariants": [{"name": "sum", "outcome": "undecided"}], "thresholds": {"p99": "< 1s"}}
    shop.run.write_json("run.json", facts | {"harness_problems": ["app died"], "unexpected_deaths": ["app died"]})
    append_observation(shop.run, Observation(EXIT, "app", "app died"))
    decision = shop.judge().decision
    (cause,) = decision.problems
    assert (decision.exit_code, cause.kind, len(cause.consequences)) == (3, EXIT, 4)
    assert values(decision)[DATA] == values(decision)[RECOVERY] == "unknown"


@pytest.mark.parametrize(("found", "fault"), [("ad", "kill db"), ("ac", "")])
def test_losses_are_put_down_to_a_fault_only_if_all_lead_up_to_it(tmp_path, monkeypatch, found, fault):
    shop, start_ns = Shop(tmp_path), time.monotonic_ns()
    for ref, at_ms in zip("abcd", (1000, 4200, 4900, 20_000), strict=True):
        with monkeypatch.context() as patch:
            patch.setattr(events, "monotonic_ns", lambda at_ms=at_ms: start_ns + at_ms * 10**6)
            shop.write(ref)
    monkeypatch.setattr(events, "monotonic_ns", lambda: start_ns + 30 * 10**9)
    shop.read(found)
    shop.log.close()
    at_ns = start_ns + 5 * 10**9
    append_fault(shop.run, FaultRecord(1, "kill", "db", requested_ns=at_ns, took_effect=True, healed_ns=at_ns + 10**9))
    shop.run.write_json("run.json", {"targets": [{"name": "db", "advice": {"lost write": {"setting": "sync = on"}}}]})
    case = Case.of_run(shop.run)
    case.all_leaders = [Leader(at_ns=at_ns + n, cluster="db", leader=f"n{n}", term=n) for n in (1, 2)]
    decision = verdict_of(case).decision
    (loss,) = decision.losses
    assert (loss.lost, loss.acknowledged, loss.fault, loss.before_s) == (2, 4, fault, 0.8 if fault else None)
    assert decision.reason == "orders: 2 of 4 acknowledged writes were lost" + " when db was killed" * bool(fault)
    assert decision.next_steps[0] == "try sync = on"


@pytest.mark.parametrize("changes", [[], ["image"]])
def test_a_loss_in_a_deploy_has_another_next_step_than_one_in_a_restart(tmp_path, changes):
    shop, began_ns = Shop(tmp_path), time.monotonic_ns()
    shop.write("a")
    shop.write("b")
    times = {"requested_ns": began_ns, "healed_ns": time.monotonic_ns() + 10**9}
    append_fault(shop.run, FaultRecord(1, "restart", "app", took_effect=True, deploy=Deploy("app", changes), **times))
    shop.read("a")
    finding = shop.judge().decision.problems[0]
    assert (finding.loss.lost, finding.next_step != KINDS[LOST_WRITES].remedy) == (1, bool(changes))


def test_a_loss_without_a_fault_is_not_blamed_on_syncing(tmp_path):
    shop = Shop(tmp_path)
    shop.write("a")
    shop.write("b")
    shop.read("a")
    finding = shop.judge().decision.problems[0]
    assert (finding.kind, finding.loss.lost) == (LOST_WRITES, 1)
    assert finding.next_step not in ("", KINDS[LOST_WRITES].remedy)


def test_advice_stays_apart_from_its_sentence_through_the_records(tmp_path):
    text, shop, run = Message("a; b", "c; d"), Shop(tmp_path / "shop"), a_run(tmp_path, answered())
    shop.write("a")
    shop.orders.proof("a")
    shop.orders.end_read(shop.orders.begin_read(), [], Reading(doubt=text.sentence), next_step=text.next_step)
    append_observation(run, Observation.from_message("smoke", "", text))
    for verdict, sentence in ((shop.judge(), "orders: a; b"), (judge(run), "a; b")):
        decision = decision_of(json.loads(json.dumps(verdict.to_json())))
        assert (decision.reason, decision.next_steps) == (sentence, ["c; d"])


@pytest.mark.parametrize("found", ["ab", "a"])
def test_a_verdict_without_readable_findings_has_the_same_answers(tmp_path, found):
    shop = Shop(tmp_path)
    shop.write("ab")
    shop.read(found)
    verdict = shop.judge()
    old = {key: value for key, value in verdict.to_json().items() if key not in ("answers", "findings")}
    for stored in (old, *(old | {"findings": damaged} for damaged in (None, [], [1], [{"effect": "valid"}]))):
        decision = decision_of(stored)
        assert (decision.exit_code, values(decision)) == (verdict.exit_code, values(verdict.decision))
    assert decision_of({}) is None
