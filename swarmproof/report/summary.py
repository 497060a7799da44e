"""A run's answers as people read them. The console, the reports, the live page and `RunResult` all show this.

verdict INVALID   orders: 22 of 145 acknowledged writes were lost when db was killed
clients   3 of 148 requests failed; no reply was wrong
lost      22 of 145 writes, all acknowledged in the 0.8 s before the kill
recovery  requests worked again within 5.38 s
limits    none were set
test      20 users ran 148 tasks

The values are the judge's. This only words them, and states each cause once.
"""

from collections.abc import Callable
from dataclasses import asdict, dataclass, replace
from typing import Any, Final

from swarmproof.core.details import WITH_OPTION
from swarmproof.core.exit_codes import EXIT_VALID
from swarmproof.core.listing import name_some, some_clauses
from swarmproof.core.portable import system
from swarmproof.core.redaction import redact
from swarmproof.judge.answers import Decision, Finding, Question, Value
from swarmproof.judge.checks.delivery.lateness_discount import REPEAT_ON_TIME
from swarmproof.judge.claims import KEYS, LINEARIZABLE
from swarmproof.judge.kinds import (
    GENERATOR_TROUBLE,
    LATE_RECOVERY,
    MISSED_ARRIVALS,
    NEVER_WORKED,
    NO_FAILOVER,
    UNFINISHED_RUN,
    UNRECORDED_WORKER,
    UNSERVED_USERS,
    USER_LIMIT,
)
from swarmproof.judge.limit_language.limits import DEFAULT_LIMIT, Limit, parse, sides_of, stored_limits
from swarmproof.judge.limit_language.stages import staged_selector
from swarmproof.judge.questions import DATA, FAILING, INVALID, LIMITS, MISSED, RECOVERY, REPLIES, TEST, UNKNOWN, VALID
from swarmproof.judge.verdict import NOTHING_CLAIMED
from swarmproof.records.run.load_kinds import MACHINE_FAILURE
from swarmproof.records.run.observations import DAMAGED_RECORDS
from swarmproof.records.run.phases import DEADLINE, FAULTS
from swarmproof.report.advice.next_steps import completed, steps_of, with_overload
from swarmproof.report.advice.suggestions import suggestion
from swarmproof.report.causes.search import causes_of
from swarmproof.report.causes.slowest import limit_example_text
from swarmproof.report.causes.split import split_text
from swarmproof.report.contents import Contents
from swarmproof.report.ledgers import caught_up_text
from swarmproof.report.numbers import some
from swarmproof.report.result import Result
from swarmproof.report.topics.clients import clients_text, reply_checks_text
from swarmproof.report.topics.generator import keeping_up_text
from swarmproof.report.topics.load_account import connections_summary, load_summary
from swarmproof.report.topics.losses import kept_text, known_counts, losses_by_check
from swarmproof.report.topics.recovery import (
    describe_users,
    elections_text,
    fault_story,
    injected,
    raised_medians_text,
    recovery_text,
    recovery_time,
    users_of,
)
from swarmproof.report.topics.remarks import Remark, remarks_of
from swarmproof.report.topics.waiting import waiting_text

LABELS: Final = {REPLIES: "clients", DATA: "lost", RECOVERY: "recovery", LIMITS: "limits", TEST: "test"}
QUESTIONS: Final = {
    REPLIES: "Were the replies right?",
    DATA: "Was the data right?",
    RECOVERY: "Did it recover?",
    LIMITS: "Were the limits met?",
    TEST: "Did the test run as planned?",
}
#: A row names so many ledgers or limits.
_NAMED: Final = 2
#: So many limits that were not met are shown with their figures.
_LIMITS_SHOWN: Final = 5
#: With these findings, the figures of the load generator cover only a part of the load.
_INCOMPLETE: Final = frozenset({DAMAGED_RECORDS, MACHINE_FAILURE, UNFINISHED_RUN, UNRECORDED_WORKER})


@dataclass(frozen=True, slots=True)
class Row:
    """One of the five answers. `text` is meant to follow `label`."""

    label: str
    question: Question
    value: Value
    text: str
    #: Something abnormal about this question is neither explained nor covered by a limit.
    has_reservations: bool = False

    @property
    def shown_value(self) -> str:
        """The answer as the pages show it."""
        return "yes, but" if self.value is Value.YES and self.has_reservations else str(self.value)


@dataclass(frozen=True, slots=True)
class Summary:
    """What `summary_of` returns. `headline` and `colour` are those of the `Result`."""

    headline: str
    colour: str
    reason: str
    rows: tuple[Row, ...]
    #: One for each problem, the worst first. A run that passed has a suggestion.
    next_steps: tuple[str, ...]
    #: The most important first.
    remarks: tuple[Remark, ...]
    #: Where requests waited, if a recovery or a time limit has failed; otherwise "".
    waiting: str = ""
    #: The service that `waiting` names as that place; "" if sockets cannot tell.
    waited_at: str = ""
    #: The same, or its instance if `waiting` names one.
    waiting_place: str = ""
    #: One of the slowest requests, if a time limit was missed; otherwise "".
    slowest: str = ""
    #: What the times by the header of `--split-by` show; "" without that option.
    split: str = ""
    #: The ceiling of the throughput, if the response times show an overload; otherwise "".
    overload: str = ""

    def reworded(self, change: Callable[[str], str]) -> Summary:
        """Return it with `change` applied to each sentence."""
        return replace(
            self,
            reason=change(self.reason),
            rows=tuple(replace(row, text=change(row.text)) for row in self.rows),
            next_steps=tuple(map(change, self.next_steps)),
            remarks=tuple(Remark(label, change(text)) for label, text in self.remarks),
            waiting=change(self.waiting),
            slowest=change(self.slowest),
            split=change(self.split),
            overload=change(self.overload),
        )

    def to_json(self) -> dict[str, Any]:
        return asdict(self) | {"remarks": [remark._asdict() for remark in self.remarks]}


def summary_of(contents: Contents, details: str = WITH_OPTION) -> Summary:
    """Word the result of a run. A history file has only `contents.verdict`. `details` points to what is left out."""
    causes_of(contents)
    result = contents.result
    if result.decision is None:
        return _without_verdict(contents, result, details)
    return _Writer(contents, result, result.decision).summary(details)


def _without_verdict(contents: Contents, result: Result, details: str) -> Summary:
    texts = dict.fromkeys(Question, "not checked") | {REPLIES: clients_text(contents, Value.NOT_ASKED)}
    rows = tuple(Row(LABELS[question], question, Value.UNKNOWN, text) for question, text in texts.items())
    reason = next(iter(contents.notes), "verdict.json has no verdict")
    remarks = tuple(remark for remark in remarks_of(contents, result, (), details) if remark.text != reason)
    step = f"swarmproof check {system.quote(str(contents.run.path))}"
    return Summary(result.headline, result.colour, reason, rows, (step,), remarks)


class _Writer:
    """Writes the lines from top to bottom, and remembers which findings they have stated."""

    def __init__(self, contents: Contents, result: Result, decision: Decision) -> None:
        self._contents, self._stored, self._result = contents, contents.stored, result
        self._decision, self._answers = decision, decision.answers
        self._invariants = [repr(name) for check in self._stored.checks if (name := check.facts.invariant) is not None]
        self._stated: set[str] = set()

    def summary(self, details: str) -> Summary:
        result, decision = self._result, self._decision
        reason = self._why_valid() if result.exit_code == EXIT_VALID else self._state(decision.problems[0])
        if death := result.fatal_exit:  # its sentence ends with a line of the log, which need not be the cause
            names = dict.fromkeys(found.subject for found in death.consequences if found.kind == death.kind)
            labels = list(map(self._contents.info.node_label, names))
            reason = f"{name_some(labels)} died without a fault, which ended the test" if names else reason
        clients, lost = self._clients(), self._lost()
        recovery = "; ".join(
            filter(None, [self._recovery(), caught_up_text(self._stored), elections_text(self._contents)])
        )
        texts = clients, lost, recovery, self._limits(), self._test()
        noted = {finding.question for finding in decision.noted}
        rows = tuple(
            Row(LABELS[question], question, self._answers[question].value, redact(text), question in noted)
            for question, text in zip(Question, texts, strict=True)
        )
        untold = [found for found in (*decision.problems, *decision.noted) if found.sentence not in self._stated]
        untold = [found for found in untold if found.effect in FAILING or not clients.startswith(found.sentence)]
        advice = steps_of(decision, self._contents) or [suggestion(self._contents, decision)]
        steps = tuple(map(redact, completed(with_overload(advice, self._contents), self._contents, details)))
        remarks = tuple(remarks_of(self._contents, result, untold, details))
        overload, waiting = causes_of(self._contents)
        where = (redact(waiting_text(waiting)), waiting.service, waiting.place) if waiting else ("", "", "")
        causes = limit_example_text(self._contents), split_text(self._contents.run), overload.text
        return Summary(result.shown_headline, result.colour, redact(reason), rows, steps, remarks, *where, *causes)

    def _state(self, finding: Finding) -> str:
        covered = (found for found in finding.consequences if finding.kind in (found.kind, *NEVER_WORKED))
        self._stated.update(found.sentence for found in (finding, *covered))
        return finding.sentence

    def _problem(self, question: Question) -> Finding | None:
        return next((found for found in self._answers[question].findings if found.effect in FAILING), None)

    def _because(self, answer: str, problem: Finding) -> str:
        return f"{answer} (see above)" if problem.sentence in self._stated else f"{answer}: {self._state(problem)}"

    def _qualified(self, question: Question, text: str) -> str:
        """Good figures are no answer if the test did not run as planned."""
        is_unproven = self._answers[question].value is Value.UNKNOWN
        return f"unknown, because the test did not run as planned ({text})" if is_unproven else text

    def _why_valid(self) -> str:
        names = self._invariants
        held = f"the invariant{'s' if names[1:] else ''} {name_some(names, _NAMED)} held" if names else ""
        claim, has_recovered = self._claim(), self._answers[RECOVERY].value is Value.YES
        story = "" if claim else fault_story(self._contents, has_recovered=has_recovered)
        if noted := self._decision.noted:
            return ", ".join(filter(None, [story, held, f"but {self._state(noted[0])}"]))
        if claim or story or held:
            return "; ".join(filter(None, [claim, story, held]))
        replies = self._answers[REPLIES]
        reason = replies.sentence if replies.value is Value.YES else self._decision.reason
        return reason if self._result.has_claims else f"{reason}, but {NOTHING_CLAIMED}"

    def _claim(self) -> str:
        """What was established about the stored data."""
        passes = {found.check: found for found in reversed(self._decision.findings) if found.effect == VALID}
        for claim in self._stored.claimed:
            for finding in (passes[name] for name in claim.checks if name in passes):
                others = len(self._stored.ledgers) - 1
                more = f"; {some(others, 'more ledger')} passed too" if others > 0 else ""
                if (claim.workload, claim.claim) == (KEYS, LINEARIZABLE):
                    return f"the store behaved like a single copy of the data ({self._state(finding)}){more}"
                weaker = f" (claim: {claim.claim})" if claim.claim == self._stored.claims else ""
                return f"{self._state(finding)}{weaker if claim.stated else ' (checked by default)'}{more}"
        data = self._answers[DATA]  # the first releases did not record claims
        return data.sentence if data.value is Value.YES and not self._invariants else ""

    def _clients(self) -> str:
        answer = self._answers[REPLIES]
        if self._contents.latency.operations() or connections_summary(self._contents):
            return clients_text(self._contents, answer.value)
        operations = self._stored.operations
        recorded = f"{some(operations, 'operation')} in the history" if operations else "no request was recorded"
        return recorded + {Value.YES: "; no reply was wrong", Value.NO: "; at least one reply was wrong"}.get(
            answer.value, ""
        )

    def _lost(self) -> str:
        answer, kept = self._answers[DATA], kept_text(self._stored)
        if losses := losses_by_check(self._contents, answer.findings):
            for name in list(losses)[:_NAMED]:
                stated = [found for found in answer.findings if (found.check, found.effect) == (name, INVALID)]
                self._stated.update(found.sentence for found in stated[:1])
            return some_clauses(list(losses.values()), _NAMED)
        if (problem := self._problem(DATA)) and answer.value is Value.NO:
            is_invariant = self._stored.check(problem.check).facts.invariant is not None
            violation = "an invariant failed" if is_invariant else "the data is wrong"
            text = f"{kept or 'not counted'}, but {violation}"
            return self._because(text, problem)
        if problem:
            if self._stored.losses and not self._stored.losses.at_least:
                return self._because(f"{kept}, but the rest is unknown", problem)
            is_damaged = any(found.kind in (DAMAGED_RECORDS, MACHINE_FAILURE) for found in self._answers[TEST].findings)
            counts = "" if is_damaged else known_counts(self._stored)
            return "; ".join(filter(None, [self._because("unknown", problem), counts]))
        if answer.value is Value.NOT_ASKED:
            return f"not checked: {answer.sentence}"
        if answer.value is Value.UNKNOWN:
            return self._qualified(DATA, kept or "nothing wrong was found")
        uncounted = (
            "not counted: only invariants looked at the data" if self._invariants else f"none: {answer.sentence}"
        )
        return kept or uncounted

    def _recovery(self) -> str:
        problem = self._problem(RECOVERY)
        raised = raised_medians_text(self._contents, problem.kind if problem else None)
        return "; ".join(filter(None, [self._recovery_answer(), raised]))

    def _recovery_answer(self) -> str:
        answer, measured = self._answers[RECOVERY], recovery_text(self._contents)
        if problem := self._problem(RECOVERY):
            result = "failed" if answer.value is Value.NO else "unknown"
            text = self._because("too late" if problem.kind == LATE_RECOVERY else result, problem)
            if (users := users_of(self._contents)) and users.unserved:
                is_stated = problem.kind == UNSERVED_USERS and problem.sentence not in text
                return describe_users(users) if is_stated else f"{text}; {describe_users(users)}"
            # The problem may be that of a service which the requests do not need.
            return f"{text}; {measured}" if measured and self._stored.check("liveness").verdict == VALID else text
        if answer.value is Value.NOT_ASKED:
            is_skipped = injected(self._contents) and not answer.findings  # as by the first releases
            return "not checked" if is_skipped else f"not tested: {answer.sentence}"
        passed = next(found.sentence for found in answer.findings if found.effect == VALID and found.examined)
        return self._qualified(RECOVERY, measured or passed)

    def _limits(self) -> str:
        load, text = self._contents.info.load, "; ".join(filter(None, [self._limit_results(), self._default_limit()]))
        limits = stored_limits(self._contents.info.all_thresholds) if load.profile.class_groups else ()
        rates = (limit for limit in limits if isinstance(limit, Limit) and limit.statistic.is_rate)
        if any(not staged_selector(self._contents.latency, limit) for limit in rates):
            text += "; unlike the table, limits on rate leave out planned silences"
        if not (load.aborted and load.end_ns):
            return text
        planned_s = min(filter(None, (load.run_time_s, load.stages_s)), default=None)
        of = f" of {planned_s:g} s" if planned_s else ""
        return f"{text}; the run was aborted after {self._contents.elapsed_s(load.end_ns):.0f} s{of}"

    def _default_limit(self) -> str:
        limits, problem = self._stored.check("thresholds").limits, self._problem(LIMITS)
        if (default := limits.default) is None:
            return ""
        if default.holds:
            is_above = not parse(*sides_of(DEFAULT_LIMIT)).holds(default.measured or 0)
            text = f"{default.limit} was met" + ", since so few failures do not miss it" * is_above
            if limits.results:  # beside the user's own limits, only a surprise is worth a clause
                return text if is_above else ""
            return self._qualified(LIMITS, text)
        text = f"{default.limit} {'is undecided' if default.holds is None else 'was missed'}"
        return self._because(text, problem) if problem and self._is_default_worst() else f"{text}: {default.text}"

    def _is_default_worst(self) -> bool:
        """Whether the default limit has a worse outcome than each of the user's, so that the finding is about it."""
        limits = self._stored.check("thresholds").limits
        if limits.default is None or limits.default.holds:
            return False
        return all(result.holds is not False and result.holds != limits.default.holds for result in limits.results)

    def _limit_results(self) -> str:
        limits, problem = self._stored.check("thresholds").limits, self._problem(LIMITS)
        results, default = limits.results, limits.default
        if default and not results:
            return ""
        if not problem or (default and not default.holds and all(result.holds for result in results)):
            if not results:
                has_none = self._stored and not (self._answers[LIMITS].findings or self._contents.info.all_thresholds)
                return "none were set" if has_none else "not checked"
            met = f"{len(results)} of {len(results)} met"
            return self._qualified(LIMITS, f"{met}: {name_some([result.limit for result in results], _NAMED)}")
        missed, undecided = ([result for result in results if result.verdict == word] for word in (MISSED, UNKNOWN))
        counts = {"missed": len(missed), "undecided": len(undecided)}
        text = ", ".join(f"{number} of {len(results)} {word}" for word, number in counts.items() if number)
        if not text:
            return self._because("missed" if problem.effect == MISSED else "unknown", problem)
        first, *others = missed + undecided
        if self._is_default_worst():
            shown = first.text
        elif problem.sentence == self._decision.problems[0].sentence:
            shown = f"{first.limit} (see above)"
        else:
            shown = self._state(problem)
        return f"{text}: {some_clauses([shown, *(result.text for result in others)], _LIMITS_SHOWN)}"

    def _test(self) -> str:
        """Say what the users ran, and what was measured about the script and the load generator."""
        answer, problem, result = self._answers[TEST], self._problem(TEST), self._result
        if problem and problem.sentence in self._stated:
            lead = f"{'ended early' if result.fatal_exit else 'inconclusive'} (see above)"
        elif problem:
            lead = self._state(problem)
        elif answer.value is Value.YES:
            lead = "the load ended too early to show the recovery" if self._is_too_short() else ""
        else:
            lead = answer.sentence
        parts = [lead, load_summary(self._contents), self._script(), self._generator()]
        parts += [reply_checks_text(self._contents), self._unchecked_names()]
        return "; ".join(filter(None, parts)) or answer.sentence

    def _script(self) -> str:
        """Explain the exceptions that did not spoil the test. A finding or a remark has the others."""
        evidence = (self._contents.with_warm_up or self._contents.latency).evidence
        if self._answers[TEST].value is not Value.YES or not evidence.load.classes:
            return ""
        exceptions = sum(what.count for place, what in evidence.raised.items() if not place.is_check)
        facts = self._stored.check("user code").facts
        if counted := facts.counted_as_failed_requests:
            return f"the script raised {some(counted, 'exception')} after failed requests, which fail_ratio counts"
        if exceptions and exceptions <= facts.after_requests_broken_by_faults:
            return f"the script raised {some(exceptions, 'exception')}, each after a request that a fault broke"
        return ""

    def _generator(self) -> str:
        load, latency = self._contents.info.load, self._contents.with_warm_up or self._contents.latency
        kinds = {found.kind for found in self._answers[TEST].findings if found.effect != VALID}
        if latency.evidence.refused or latency.evidence.idle or load.lost_workers or kinds & _INCOMPLETE:
            return ""  # a finding says what it lacked
        has_sent_all = not (load.all_dropped or kinds & {GENERATOR_TROUBLE, MISSED_ARRIVALS, USER_LIMIT})
        steps = {found.next_step for answer in self._answers.values() for found in answer.findings}
        return keeping_up_text(load, latency, has_sent_all=has_sent_all, has_late_limit=REPEAT_ON_TIME in steps)

    def _unchecked_names(self) -> str:
        fields = [field for check in self._stored.checks for field in check.facts.unchecked_fields]
        requests = [request for check in self._stored.checks for request in check.facts.unsent_requests]
        kinds = {"request": requests, "field": fields}
        listed = [f"the {kind}{'s' if names[1:] else ''} {name_some(names)}" for kind, names in kinds.items() if names]
        return f"no check covered {' and '.join(listed)}" if listed else ""

    def _is_too_short(self) -> bool:
        phases = self._contents.info.phases
        is_open = self._answers[RECOVERY].value is Value.UNKNOWN
        if any(found.kind == NO_FAILOVER for found in self._answers[RECOVERY].findings):
            return False  # waiting longer for the victim would show no failover
        if recovery_time(self._contents).keeps_dropping:
            return False
        return is_open and bool(phases) and phases[-1].name in (FAULTS, DEADLINE)
