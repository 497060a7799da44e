"""Combines a workload's own check with its search for lost writes."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import replace

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.checker import Asked, Checker, node_labels
from swarmproof.judge.claims import LINEARIZABLE, NO_LOST_WRITES, SEQUENTIAL
from swarmproof.judge.data.loss_counts import Losses
from swarmproof.judge.finding import Finding
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.models.answers import assess_each_key
from swarmproof.judge.questions import DATA, REPLIES
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID
from swarmproof.judge.weighing import doubt_pass

Search = Callable[[Sequence[Event]], Losses]


def add_durability(own: Assessment, search: Search, events: Sequence[Event], asked: Asked) -> list[Assessment]:
    """A proven loss counts whatever is claimed. So does an undecided search, except in some history files."""
    is_required = asked.is_run or asked.claims == NO_LOST_WRITES
    if not is_required and not any(event.final for event in events):
        return [own]
    found = assess_losses(lambda nodes: search(_without_final_reads(events, nodes)), asked)
    if found.verdict == UNKNOWN and asked.is_foreign and not is_required:
        return [_without_losses(own, found)]
    return [own, found]


def assess_totals(
    check: Callable[[Sequence[Event]], Assessment], search: Search, events: Sequence[Event], asked: Asked
) -> Assessment:
    """Sets and counters. Where reads may be stale, only the final ones of nodes that had caught up count."""
    counting = events
    if asked.allows_stale_reads:
        events = [event for event in events if event.what != "read" or event.final]
        counting = _without_final_reads(events, asked.outdated)
    own = assess_each_key(counting, check)
    if asked.claims == SEQUENTIAL:
        own.not_checked += ("the order of the reads before the final ones",)
    found = assess_losses(lambda nodes: search(_without_final_reads(events, nodes)), asked)
    if own.verdict == INVALID or found.verdict != UNKNOWN:
        return with_loss_counts(own, found)
    if asked.is_run or asked.allows_stale_reads or any(event.final for event in events):
        return replace(found, name=own.name, findings=[replace(found.headline, kind=own.kind)])
    return _without_losses(own, found)


def with_loss_counts(own: Assessment, found: Assessment) -> Assessment:
    """One check for a model whose own question includes losses: the counts are over all keys."""
    question = REPLIES if own.verdict == INVALID != found.verdict else DATA
    headline = found.headline if own.verdict == found.verdict == INVALID else own.headline
    return replace(
        own.with_headline(replace(headline, question=question).with_diagnosis(own.headline.next_step)),
        writes=found.writes,
        evidence=own.evidence | found.evidence,
        examined=found.examined,
        stated_question=question,
        not_checked=own.not_checked + found.not_checked,
    )


def _without_losses(own: Assessment, undecided: Assessment) -> Assessment:
    evidence = own.evidence | {"losses_undecided": True}
    return replace(
        own,
        evidence=evidence,
        writes=replace(own.writes, is_omitted=True),
        not_checked=(*own.not_checked, f"lost writes ({undecided.reason})"),
    )


def _without_final_reads(events: Sequence[Event], nodes: Collection[int]) -> Sequence[Event]:
    return [event for event in events if not (event.final and event.node in nodes)] if nodes else events


def assess_losses(search: Callable[[Collection[int]], Losses], asked: Asked) -> Assessment:
    """What only outdated nodes lack is late, not lost. `search` takes the nodes whose final reads it ignores."""
    found = search(())
    if found.lost and asked.outdated:
        found = search(asked.outdated)
        if not found.lost:
            late = ", ".join(node_labels(asked.outdated))
            why = asked.why_outdated or f"{late} had not caught up before the final reads"
            found.undecided = f"{why}: writes missing there may not be lost"
    return found.assess(asked.start_ns)


class SessionlessChecker(Checker):
    """For workloads without a check of sessions: a loss refutes "sequential", and only fresh reads establish it."""

    def assess_events(self, events: Sequence[Event], asked: Asked) -> list[Assessment]:
        found = super().assess_events(events, asked)
        if asked.claims != SEQUENTIAL or found[0].verdict != VALID:
            return found
        stronger = super().assess_events(events, replace(asked, claims=LINEARIZABLE))
        if stronger[0].verdict == VALID:
            return stronger
        reason = f"nothing is lost, but some reads were stale, and the sessions of a {self.name} are not checked"
        step = f'set claims = "{NO_LOST_WRITES}", or read from the leader'
        return [doubt_pass(found[0], Finding.of(self.name, UNKNOWN, reason, step))]
