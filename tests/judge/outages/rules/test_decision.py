"""One function decides whether a name recovered, and it is the table in the manual."""

import ast
import re

import pytest

from swarmproof.judge.outages import detection
from swarmproof.judge.outages.decision.facts import Facts, LateFailures
from swarmproof.judge.outages.decision.rule import Reason, State, decide
from swarmproof.judge.outages.detection import Outage
from swarmproof.judge.outages.doubts import Doubt, DoubtKind
from swarmproof.judge.outages.gathering.passes import add_outages
from swarmproof.judge.outages.periods import SILENT
from swarmproof.judge.outages.reconnects import Omission, ScriptCause
from swarmproof.records.measurements.latency import FAILED, OK
from tests.judge.outages.results.cases import incident, recorded, with_impact
from tests.judge.outages.simulator.scenario import READ
from tests.judge.outages.simulator.trace import Trace
from tests.judge.outages.simulator.world import checked
from tests.support.processes import ROOT

UNENDED, LATE = {"was_seen_to_end": False}, {"is_late": True}
FAILING = incident(23, doubt=Doubt(DoubtKind.LAST_REQUESTS_FAILED, 7, 9))
CONVICTING = {"doubts": (incident(23, doubt=Doubt(DoubtKind.LAST_REQUESTS_FAILED, 7, 9), chance=1e-6),)}
EXAMPLES = {
    Reason.NOT_REQUESTED: {"was_requested": False},
    Reason.RECOVERED: LATE | {"late_failures": LateFailures.ORDINARY},
    Reason.NO_LONGER_NEEDED: UNENDED | {"failed_only_when_expected": True},
    Reason.STRAY_FAILURES: LATE | {"has_stray_failures": True},
    Reason.IN_FLIGHT: UNENDED | {"was_in_flight": True},
    Reason.SCRIPT: LATE | {"script_cause": ScriptCause(Omission.DIAL, 0)},
    Reason.GENERATOR_STALL: {"has_stall_at_deadline": True},
    Reason.PLANNED_SILENCE: {"has_planned_silence": True},
    Reason.MAY_BE_IDLE: {"may_be_idle": True},
    Reason.LATE: LATE,
    Reason.KEEPS_FAILING: CONVICTING,
    Reason.DOWN: LATE | UNENDED,
    Reason.CUT_SHORT: UNENDED | {"is_cut_short": True},
    Reason.LINGERING_FAILURES: {"failed_lingering": 2},
    Reason.CEASED: {"doubts": (incident(10, symptom=SILENT, doubt=Doubt(DoubtKind.UNRECORDED)),)},
    Reason.DOUBTFUL_END: {"doubts": (FAILING,)},
    Reason.UNCLEAR_FAILURES: LATE | {"late_failures": LateFailures.UNCLEAR, "failed_late": 2},
    Reason.UNPROVEN: UNENDED,
}
RESULTS = {State.WORKS: "VALID", State.FAILS: "INVALID", State.OPEN: "UNKNOWN", State.UNTRIED: "Not checked"}


def rows_of_manual():
    text = (ROOT / "docs/reference/recovery.md").read_text()
    table = text.partition("| After the fault, the name | Result |\n|---|---|\n")[2].partition("\n\n")[0]
    return [re.sub(r"\[(.*?)\]\(.*?\)", r"\1", row).strip("| ").split(" | ") for row in table.splitlines()]


def test_the_function_has_the_rows_of_the_manual_in_their_order():
    source = (ROOT / "swarmproof/judge/outages/decision/rule.py").read_text()
    assert re.findall(r"return .*Reason\.(\w+)", source) == [reason.name for reason in Reason]
    for reason, (condition, result) in zip(Reason, rows_of_manual(), strict=True):
        decision = decide(Facts(**EXAMPLES[reason]))
        assert condition.startswith(reason.value)
        assert (decision.reason, RESULTS[decision.state]) == (reason, result.partition(",")[0])


@pytest.mark.parametrize("reason", Reason)
def test_the_check_follows_the_decision(reason):
    outage = Outage(Facts(**EXAMPLES[reason]))
    outage.set_incidents([incident(10, 12)], 0)
    check = checked(with_impact(recorded(), {READ: outage}))
    recovered = {State.WORKS: True, State.FAILS: False}.get(outage.state)
    assert check.evidence["requests"][0]["recovered"] is recovered
    assert check.verdict == {True: "valid", False: "invalid", None: "unknown"}[recovered]


@pytest.mark.parametrize("reason", [Reason.GENERATOR_STALL, Reason.PLANNED_SILENCE, Reason.MAY_BE_IDLE])
def test_a_hidden_deadline_excuses_no_later_failures(reason):
    assert decide(Facts(**EXAMPLES[reason] | CONVICTING)).state is State.FAILS


def test_nothing_else_sets_a_state():
    assigned, made = [], set()
    for path in (ROOT / "swarmproof/judge").rglob("*.py"):
        text = path.read_text()
        made |= {path.name} if re.search(r"\bDecision\(State", text) else set()
        for node in ast.walk(ast.parse(text)) if "outage" in text else ():
            is_assignment = isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store)
            if is_assignment and node.attr in ("state", "has_ended", "reason", "decision"):
                assigned.append((path.name, node.attr))
    assert (assigned, made) == ([], {"rule.py"})


def test_an_outage_is_decided_once_and_then_takes_no_facts():
    outage = Outage()
    outage.note(is_late=True)
    assert outage.state is State.FAILS
    with pytest.raises(RuntimeError, match="late_failures"):
        outage.note(late_failures=LateFailures.ORDINARY)
    assert outage.facts == Facts(is_late=True)


def test_no_pass_asks_for_a_decision(monkeypatch):
    decided = []
    monkeypatch.setattr(detection, "decide", lambda facts: decided.append(facts) or decide(facts))
    trace = Trace()
    for at_s in range(1, 30):
        trace.send(at_s, outcome=FAILED if 10 <= at_s < 26 else OK)
    requests, (impact,) = trace.windows()
    add_outages([impact], requests, [], None)
    assert decided == []
    outage = impact.outages[READ]
    assert (outage.state, outage.decision.reason, outage.has_ended) == (State.FAILS, Reason.LATE, True)
    assert decided == [outage.facts]
