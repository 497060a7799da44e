"""The lines about a run in Markdown and JUnit."""

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final

from swarmproof.core.listing import and_more
from swarmproof.core.redaction import redact
from swarmproof.core.redaction.urls import without_path_tokens
from swarmproof.judge.answers import Value
from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds import FAILURE_LIMIT, RECOVERY_LIMIT, THRESHOLDS
from swarmproof.judge.questions import DATA, FAILING, INVALID, MISSED, NOTED, RECOVERY, REPLIES, TEST, UNKNOWN, VALID
from swarmproof.judge.verdict import NOTHING_CLAIMED
from swarmproof.records.run.faults import FaultRecord
from swarmproof.report.causes.overload import explained_steps
from swarmproof.report.causes.search import causes_of
from swarmproof.report.contents import Contents
from swarmproof.report.failures import MOST_ROWS, request_failures
from swarmproof.report.hops.advice import advice_for
from swarmproof.report.ledgers import caught_up_text, ledger_lines
from swarmproof.report.numbers import count, some
from swarmproof.report.published.problems import Problem, limit_text, unmet_limits
from swarmproof.report.result import Result
from swarmproof.report.stored_verdict import StoredCheck, StoredVerdict
from swarmproof.report.topics.clients import clients_text
from swarmproof.report.topics.load_account import load_summary
from swarmproof.report.topics.losses import kept_text, losses_by_check
from swarmproof.report.topics.recovery import elections_text, recovery_text
from swarmproof.report.topics.waiting import waiting_text
from swarmproof.report.topics.worst_rows import in_reading_order
from swarmproof.report.wording import what_happened
lazy from swarmproof.report.published.error_kinds import OTHER_ERROR, error_kind, status_kind

SEE_REPORT: Final = "the console and report.html have the messages and examples"
NOT_JUDGED: Final = "the run was not judged"
ABORTED: Final = "a missed threshold ended the load early"

#: A label and a text.
type Line = tuple[str, str]

_OF_LIMITS: Final = (THRESHOLDS, FAILURE_LIMIT, RECOVERY_LIMIT)
_WORDS: Final = {Value.YES: "passed", Value.NO: "failed", Value.UNKNOWN: "unknown", Value.NOT_ASKED: "not checked"}


def public(text: str) -> str:
    """Hide the secrets and tokens in the names of a line that was built from facts."""
    return without_path_tokens(redact(text))


def problems_of(contents: Contents) -> list[Problem]:
    """Return what failed the run or was noted, the worst first. Each cause is followed by its consequences."""
    if (decision := contents.result.decision) is None:
        return []
    names = {*contents.request_names, *contents.stored.ledgers, *contents.services, *contents.damage}
    names.update(target.name for target in contents.info.targets)
    names.update(contents.latency.evidence.load.classes)
    names.update(name for check in contents.stored.checks for name in check.facts.damaged_files)
    findings = (found for cause in decision.findings for found in (cause, *cause.consequences))
    return list(dict.fromkeys(Problem.of(found, names) for found in findings if found.effect in (*FAILING, NOTED)))


def main_reason(result: Result, verdict: StoredVerdict) -> str:
    """Return the sentence beside the headline."""
    if result.decision is None:
        return NOT_JUDGED
    if problems := result.decision.problems:
        return _reason_of(problems[0], verdict)
    passed = f"{some(sum(check.verdict == VALID for check in verdict.checks), 'check')} passed"
    if noted := result.decision.noted:
        return f"{passed}, but see {Problem.of(noted[0]).text}"
    return passed if result.has_claims else f"{passed}, but {NOTHING_CLAIMED}"


def _reason_of(finding: Finding, verdict: StoredVerdict) -> str:
    unmet = unmet_limits(verdict) if finding.kind in _OF_LIMITS and finding.effect in (MISSED, UNKNOWN) else []
    return unmet[0] if unmet else Problem.of(finding).text


def answer_lines(contents: Contents) -> list[Line]:
    """Return the verdict, the five answers and the next steps."""
    overload, waiting = causes_of(contents)
    result, stored = contents.result, contents.stored
    lines = [("verdict", f"{result.shown_headline}   {main_reason(result, stored)}")]
    if stored.amendments.marks or stored.amendments.tolerate or stored.amendments.thresholds:
        lines.append(("note", "this is the result with later marks or other options, and not the stored one"))
    if overload.text:
        lines.append(("overload", overload.text))
    if waiting:
        lines.append(("waiting", public(waiting_text(waiting))))
    lines += [(label, public(text)) for label, text in _answers(contents)]
    lines += [("repair", contents.loss_file)] * bool(contents.loss_file)
    limits = in_reading_order(stored.check(THRESHOLDS).limits.with_default, lambda limit: _severity(limit.verdict))
    lines += _first([("limit", limit_text(limit)) for limit in limits])
    lines += [("limit", ABORTED)] * bool(stored.check(THRESHOLDS).limits.aborted)
    if result.decision:
        steps = [waiting_advice(contents), overload.advice]
        explained = explained_steps(contents, result.decision)
        steps += [Problem.of(found).next_step for found in result.decision.problems if found.next_step not in explained]
        lines += [("next", public(step)) for step in dict.fromkeys(steps) if step]
    return lines


def waiting_advice(contents: Contents) -> str:
    """Return what to do about the service at which requests waited; "" if there is none."""
    return advice_for(waiting) if (waiting := causes_of(contents).waiting) else ""


def _answers(contents: Contents) -> Iterator[Line]:
    decision, stored = contents.result.decision, contents.stored
    replies = decision.answers[REPLIES].value if decision else Value.NOT_ASKED
    yield "clients", clients_text(contents, replies, is_published=True)
    if decision is None:
        return
    losses = losses_by_check(contents, decision.answers[DATA].findings)
    figures = {
        "data": (DATA, [f"lost {text}" for text in losses.values() or filter(None, [kept_text(stored)])]),
        "recovery": (RECOVERY, [recovery_text(contents), caught_up_text(stored), elections_text(contents)]),
        "test": (TEST, [load_summary(contents)]),
    }
    for label, (question, texts) in figures.items():
        yield label, "; ".join(filter(None, [_WORDS[decision.answers[question].value], *texts]))


def detail_lines(contents: Contents) -> list[Line]:
    """Return every kind of failure, and each fault, ledger, problem and check."""
    stored = contents.stored
    lines = [("failed", text) for text in failure_lines(contents)]
    replies = _merged(contents.violations.items()).most_common()
    lines += _first([("reply", public(f"{kind}: {count(number)} × in {name}")) for (kind, name), number in replies])
    faults = contents.faults
    if faults[MOST_ROWS:]:
        faults = sorted(faults, key=lambda one: (not one.not_recovered, one.took_effect, -(one.times.outage_s or 0)))
    lines += _first([("fault", _fault_text(contents, fault)) for fault in faults])
    lines += [("ledger", public(text)) for text in ledger_lines(stored)]
    lines += _first(list(dict.fromkeys((problem.effect, problem.text) for problem in problems_of(contents))))
    checks = in_reading_order(list(filter(_has_run, stored.checks)), lambda check: _severity(check.verdict))
    lines += _first([("check", public(f"{check.name}: {check_text(check)}")) for check in checks])
    if omissions := len(contents.result.not_checked):
        lines.append(("note", f"the report lists {some(omissions, 'thing')} that no check covered"))
    return [*lines, ("details", SEE_REPORT)]


def _first(lines: list[Line]) -> list[Line]:
    """Return the first lines of a kind, and one that counts the others."""
    return [*lines[:MOST_ROWS], ("", more)] if (more := and_more(len(lines) - MOST_ROWS)) else lines


def _severity(verdict: str) -> tuple[bool, bool]:
    return verdict in (INVALID, MISSED), verdict == UNKNOWN


def _has_run(check: StoredCheck) -> bool:
    return check.verdict != "not applicable"


def _fault_text(contents: Contents, fault: FaultRecord) -> str:
    return redact(what_happened(fault, contents.fault_at_s(fault))) + "; it took no effect" * (not fault.took_effect)


def check_text(check: StoredCheck) -> str:
    """Return the outcome of a check, with its counts of violations."""
    facts, parts = check.facts, [check.verdict]
    if facts.lost_writes:
        parts.append(f"{'at least ' * facts.lost_at_least}{some(facts.lost_writes, 'write')} lost")
    if facts.duplicated_writes:
        parts.append(f"{some(facts.duplicated_writes, 'write')} duplicated")
    if check.race.violations:
        parts.append(some(check.race.violations, "violation"))
    return ", ".join(parts)


def failure_lines(contents: Contents) -> list[str]:
    """Such as `12 × POST /orders: status 409`, the most frequent first."""
    counts = _merged(_failures(contents))
    shown = counts.most_common(MOST_ROWS)
    lines = [f"{count(number)} × {f'{name}: ' * bool(name)}{kind}" for (kind, name), number in shown]
    if others := counts.total() - sum(number for _, number in shown):
        lines.append(f"{count(others)} × in {some(len(counts) - len(shown), 'more row')}")
    return lines


def _failures(contents: Contents) -> Iterator[tuple[tuple[str, str], int]]:
    load = contents.info.load
    for failure in request_failures(load.errors, contents.failure_examples):
        kind, statuses = error_kind(failure.text), {status_kind(reply.status) for reply in failure.replies}
        if kind == OTHER_ERROR and len(statuses) == 1 and all(statuses):  # as after `response.failure(text)`
            kind = f"rejected, with {statuses.pop()}"
        yield (kind, failure.operation), failure.count
    for error in load.user_errors:
        yield (error.exception, ", ".join(filter(None, [error.task, error.line]))), error.count or 0


def _merged(counts: Iterable[tuple[tuple[str, str], int]]) -> Counter[tuple[str, str]]:
    """Add up the counts, by kind and name, of names that differ only in a token."""
    merged = Counter[tuple[str, str]]()
    for (kind, name), number in counts:
        merged[kind, public(name)] += number
    return merged
