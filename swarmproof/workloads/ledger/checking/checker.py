"""One check for each ledger: an acknowledged write exists once, a refused one never, any other at most once.

The set checker cannot match these writes, because it knows neither server ids nor followers.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from swarmproof.core.features import FEATURES
from swarmproof.core.message import Message
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.checker import Asked, Checker, results_of
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.run_events import RunEvents
from swarmproof.judge.transactions.columns import without_gc
from swarmproof.records.histories.ledgers import DECLARE, PROOF
from swarmproof.workloads.ledger.checking import acknowledgements, declarations, doubts
from swarmproof.workloads.ledger.checking.audit import Audit
from swarmproof.workloads.ledger.checking.discrepancies import Cause, Conclusion, Uncertainty, conclude
from swarmproof.workloads.ledger.checking.excuses import outside_edits
from swarmproof.workloads.ledger.checking.failed_deletions import failed_deletions
from swarmproof.workloads.ledger.checking.summary import assess_ledger
from swarmproof.workloads.ledger.history import LedgerHistory, ledgers_in


@dataclass(frozen=True)
class ResourceChecker:
    """What a `Resource` adds to the check of its ledger."""

    doubts: Callable[[Audit], Iterator[Uncertainty]]
    #: Returns the ledger's check with its amendments, followed by further ones.
    checks: Callable[[Audit, Conclusion, Assessment], list[Assessment]]
    #: For `swarmproof try`: why a run could not pass, and what it would leave out.
    preview: Callable[[str, LedgerHistory], tuple[list[Message], list[Message]]]


class LedgerChecker(Checker):
    signs = (DECLARE, PROOF)
    handles_gaps = True

    def assess(self, events: Sequence[Event], asked: Asked) -> list[Assessment]:
        return assess_ledgers(ledgers_in(events), asked)

    def assess_events(self, events: Sequence[Event], asked: Asked) -> list[Assessment]:
        if asked.start_ns is None:
            asked = replace(asked, start_ns=min((event.call_ns for event in events), default=0))
        return results_of(self, events, asked)

    def assess_run(self, events: RunEvents, asked: Asked) -> list[Assessment]:
        listed = events.others.get(self.name)
        return results_of(self, listed, asked) if listed else assess_ledgers(events.packed, asked)


@without_gc()
def assess_ledgers(ledgers: Mapping[str, LedgerHistory], asked: Asked) -> list[Assessment]:
    """A ledger comes after the one that it follows."""
    leaders: dict[str | None, tuple[Audit, Message | None]] = {}
    checks: list[Assessment] = []
    waiting = dict(ledgers)
    while waiting:
        name = min(waiting, key=lambda name: waiting[name].follows in waiting)
        audit = Audit(name, ledgers, asked, *leaders.get(waiting.pop(name).follows, (None, None)))
        resource: ResourceChecker | None = FEATURES["resource-checker"] if audit.ledger.resource else None
        conclusion = conclude(audit.discrepancies, _doubts_about(audit, resource))
        leaders[name] = audit, conclusion.gap
        check = assess_ledger(audit, conclusion)
        checks += resource.checks(audit, conclusion, check) if resource else [check]
    return checks


def _doubts_about(audit: Audit, resource: ResourceChecker | None) -> Iterator[Uncertainty]:
    """No source changes the audit, so their order does not matter."""
    if resource:
        yield from resource.doubts(audit)
    yield from acknowledgements.nothing_acknowledged(audit)
    if audit.obstacle:
        yield Uncertainty(Cause.NOT_COMPARABLE, audit.obstacle)
        return
    yield from doubts.incomplete_records(audit)
    yield from doubts.backlog(audit)
    yield from doubts.of_leader(audit)
    yield from doubts.injected(audit)
    yield from declarations.refused_deletions(audit)
    yield from failed_deletions(audit)
    yield from declarations.late_edits(audit)
    yield from doubts.missing_setup(audit)
    yield from doubts.unconfirmed_values(audit)
    yield from acknowledgements.undecided_writes(audit)
    yield from outside_edits(audit)
