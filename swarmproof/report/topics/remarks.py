"""What is worth a line beside the five answers."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Final, NamedTuple

from swarmproof.core.details import WITH_OPTION
from swarmproof.core.exit_codes import EXIT_VALID
from swarmproof.core.listing import and_more, name_some
from swarmproof.core.redaction import redact
from swarmproof.judge.answers import Finding
from swarmproof.judge.checks.performance.redirect_signs import redirects_without_sign
from swarmproof.judge.kinds import FAILED_REQUESTS, SENT_TO_LOGIN, UNREACHED_PAGE
from swarmproof.judge.questions import INVALID, NOT_CLAIMED, NOTED
from swarmproof.judge.verdict import NO_WRITE_CHECKED
from swarmproof.records.run.faults import describe_originals
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.service.redirect_counts import StepEnd
from swarmproof.records.service.routes import shown_page
from swarmproof.report.contents import Contents
from swarmproof.report.failures import (
    cut,
    failures_by_cause,
    failures_of,
    replies_before_exceptions,
    with_replies,
)
from swarmproof.report.numbers import count, some
from swarmproof.report.result import Result
from swarmproof.report.topics.clients import wrong_replies
from swarmproof.report.topics.ends import forms_text
from swarmproof.report.topics.load_account import classes_with_long_think_time

#: So many findings of one kind are printed.
_ALIKE: Final = 3
#: A test of many resources has several for each.
_UNCHECKED_NAMED: Final = 5


class Remark(NamedTuple):
    label: str
    text: str


def remarks_of(
    contents: Contents, result: Result, untold: Sequence[Finding] = (), details: str = WITH_OPTION
) -> list[Remark]:
    """Return them by importance. `untold` are the causes that neither the headline nor an answer has stated.

    `details` says where to find what a remark leaves out.
    """
    problems = result.decision.problems if result.decision else []
    load = contents.info.load
    is_script_blamed = any(finding.check == "user code" for finding in problems)
    noted = result.decision.noted if result.decision else []
    has_other_failures = any(found.kind == FAILED_REQUESTS for found in noted)
    # A wrong reply also fails its request, and the protocol's finding has stated it.
    are_failures_stated = problems and 0 < wrong_replies(contents) == sum(row.count or 0 for row in load.errors)
    untold = [finding for finding in untold if not (are_failures_stated and finding.kind == FAILED_REQUESTS)]
    reasons_shown = 2 if problems or has_other_failures else 1
    texts = {
        "problem": _by_kind([finding for finding in untold if finding.effect != NOTED], details),
        "exit": [result.exit_note],
        "originals": kept_originals(contents),
        "leftover": [_left_behind(contents, details)],
        "example": _examples(contents, problems),
        "reply": [_reply_before_exception(contents)] if is_script_blamed else [],
        "failed": [] if are_failures_stated else _failed_requests(contents, reasons_shown, details),
        "redirect": [*islice(bad_redirects(contents), 2), other_pages(contents, [*problems, *noted])],
        "forms": [forms_text(contents)],
        "observed": _by_kind([finding for finding in untold if finding.effect == NOTED], details),
        "script": [] if is_script_blamed or _are_exceptions_from_faults(contents) else [_exceptions(load, details)],
        "cause": [check.explanation.sentence for check in contents.stored.checks if not check.explanation.next_step],
        "note": list(_notes(contents, result, details)),
        "unchecked": [_unchecked(result, details)] if result.exit_code == EXIT_VALID else [],
    }
    ranked = [
        (place > 0 or label in ("forms", "cause", "note", "unchecked"), Remark(label, text))
        for label, found in texts.items()
        for place, text in enumerate(dict.fromkeys(filter(None, found)))
    ]
    return [remark for _, remark in sorted(ranked, key=lambda pair: pair[0])]


def _by_kind(findings: Sequence[Finding], details: str) -> list[str]:
    kinds: dict[tuple[str, str], list[str]] = defaultdict(list)
    for finding in findings:
        kinds[finding.kind, finding.effect].append(redact(finding.sentence))
    return [
        "; ".join(sentences[:_ALIKE]) + and_more(len(sentences) - _ALIKE, before="; ", after=f" like these {details}")
        for sentences in kinds.values()
    ]


def kept_originals(contents: Contents) -> list[str]:
    copies = {folder: copy for fault in contents.faults for folder, copy in fault.originals.items()}
    return [describe_originals(folder, copy) for folder, copy in copies.items()]


def _left_behind(contents: Contents, details: str) -> str:
    ledgers = contents.stored.ledgers.values()
    if not (total := sum(ledger.left_behind for ledger in ledgers)):
        return ""
    paths = [path for ledger in ledgers for path in ledger.left_behind_paths][:2]
    more = and_more(total - len(paths), before=" ", after=f" {details}", number=count)
    return f"{some(total, 'object')} could not be deleted: {', '.join(paths)}{more}"


def _examples(contents: Contents, problems: Sequence[Finding]) -> list[str]:
    """The proof of the worst violation that has one. That of an assert would only repeat its finding."""
    violated = {check.name: check for check in contents.stored.checks if check.verdict == INVALID}
    for check in (violated[finding.check] for finding in problems if finding.check in violated):
        if check.race.race and check.race.requests:
            return [f"at once, {' and '.join(check.race.requests)}; then {check.race.result}"]
        if check.counterexample and check.counterexample.kind != "failed assert":
            # verdict.json also hides the values that only look like secrets, and counterexample.json does not.
            is_same = redact(contents.example.sentence) == check.counterexample.sentence
            example = contents.example if is_same else check.counterexample
            return [example.sentence, *example.others]
    return []


def _failed_requests(contents: Contents, shown: int, details: str) -> list[str]:
    """The most frequent reasons. The first is usually the fault itself, so a run that failed needs the second too."""
    by_reason = failures_by_cause(contents.info.load.errors, contents.failure_examples)
    totals = {reason: sum(failure.count for failure in failures) for reason, failures in by_reason.items()}
    if not totals:
        return []
    texts = []
    for reason in sorted(totals, key=totals.__getitem__, reverse=True)[:shown]:
        names = name_some([failure.operation for failure in by_reason[reason]], 2)
        replies = (reply for failure in by_reason[reason] for reply in failure.replies)
        texts.append(f"{count(totals.pop(reason))} × {names}: {with_replies(reason, replies)}")
    texts[-1] += _others(sum(totals.values()), details)
    return texts


def bad_redirects(contents: Contents) -> Iterator[str]:
    """A slow step matters only in an outage, and a failed one unless the script has accepted its status."""
    liveness = contents.stored.check("liveness").facts
    in_outage = {row.name for row in liveness.requests if row.outage_s}
    failed = {f"{row.type} {row.operation}" for row in contents.info.load.errors}
    for step, number in contents.latency.evidence.redirect_steps.most_common():
        if step.end is StepEnd.HUNG:
            matters = not _was_only_cut_off(contents, step.operation)
        else:
            matters = step.operation in (in_outage if step.end is StepEnd.SLOW else failed)
        if matters:
            yield f"{count(number)} × {step.operation} was redirected, and then {step.request} {step.end}"


def _was_only_cut_off(contents: Contents, name: str) -> bool:
    """Whether a name works, and its stopped users had not waited much longer than for its replies."""
    store = contents.latency
    ok, failed, unknown, _ = store.outcomes(name)
    waiting, longest_us = store.unanswered().get(name, (0, 0))  # these count as unknown, and among the times
    is_usual = not waiting or store.timed(name).above(longest_us / 2).total > waiting
    return bool(ok) and not failed and unknown <= waiting and is_usual


def other_pages(contents: Contents, told: Sequence[Finding] = ()) -> str:
    """Say where the redirects led that are neither usual nor in doubt, unless one of the findings `told` does."""
    named = {finding.subject for finding in told if finding.kind in (UNREACHED_PAGE, SENT_TO_LOGIN)}
    texts = [
        f"{count(number)} × {route} led to {shown_page(page)}"
        for (route, page), number in redirects_without_sign(contents.latency, contents.info).most_common()
        if route not in named
    ]
    return "; ".join(texts[:_ALIKE]) + and_more(len(texts) - _ALIKE, before="; ")


def _reply_before_exception(contents: Contents) -> str:
    """Failed asserts come first, as in the finding."""
    raised = contents.latency.evidence.raised
    places = sorted(raised, key=lambda place: (not place.is_check, -raised[place].count))
    before = replies_before_exceptions(contents.failure_examples)
    return next(
        (f"before the exception at {place.line}, {before[place.title]}" for place in places if place.title in before),
        "",
    )


def _are_exceptions_from_faults(contents: Contents) -> bool:
    """Whether each only repeats a request that a fault broke, as `.json()` does."""
    raised = sum(what.count for what in contents.latency.evidence.raised.values())
    excused = contents.stored.check("user code").facts.after_requests_broken_by_faults
    return 0 < raised <= excused


def _exceptions(load: LoadInfo, details: str) -> str:
    if not (raised := failures_of(LoadInfo(user_errors=load.user_errors).to_json())):
        return ""
    main, others = raised[0], sum(failure.count for failure in raised[1:])
    return f"{count(main.count)} × {main.operation}: {cut(main.text)}{_others(others, details)}"


def _others(number: int, details: str) -> str:
    return f"; {count(number)} for {'other reasons' if number > 1 else 'another reason'} {details}" if number else ""


def _notes(contents: Contents, result: Result, details: str) -> Iterator[str]:
    for check in contents.stored.checks:
        if check.verdict == NOT_CLAIMED and check.brief:
            yield f"{check.brief}, which the claim allows"
    explained = [ruling for ruling in result.rulings if ruling.is_listed and ruling.explained_by]
    texts = defaultdict[str, list[str]](list)
    for ruling in explained:
        texts[ruling.kind].append(f"{ruling.sentence}, explained by {ruling.explained_by}")
    for first, *rest in texts.values():
        yield first + and_more(len(rest), before="; ", after=f" like it {details}")
    if names := classes_with_long_think_time(contents):
        yield f"no user of {name_some(names)} began a second task, because the think time outlasted the run"
    yield from contents.warnings


def _unchecked(result: Result, details: str) -> str:
    """What a pass does not cover. The line `lost` says so if no write was read back."""
    phrases = [phrase for phrase in result.not_checked if not phrase.endswith(NO_WRITE_CHECKED)]
    more = and_more(len(phrases) - _UNCHECKED_NAMED, before="; ", after=f" {details}")
    return "; ".join(phrases[:_UNCHECKED_NAMED]) + more
