"""Converts the request names that runs up to 0.2.0 stored instead of `OutsideRequests`, so they keep their verdicts."""

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Any, Final

from swarmproof.judge.foreign.events import LARGEST
from swarmproof.records.histories.block_traces import BlockTrace
from swarmproof.records.histories.ledgers import CHANGE, DELETE, SAW, WRITE, OutsideRequests, trace_of
from swarmproof.workloads.ledger.history import LedgerHistory

_DELETING: Final = "delete|remove|destroy|purge"
_CHANGING: Final = "edit|update|modify|rename|change"
_VERBS: Final = f"{_DELETING}|{_CHANGING}"
#: By kind of step, the names of its requests, and those requests in the description of a block.
_NAMES: Final = {
    kind: re.compile(rf"^(?:{methods}) |^(?!GET ).*[ /_.](?:{verbs})(?![a-z])", re.IGNORECASE)
    for kind, methods, verbs in ((DELETE, "DELETE", _DELETING), (CHANGE, "PUT|PATCH", _CHANGING))
}
_NOUN: Final = re.compile(rf"(?<=/)(?!(?:{_VERBS}|id)\b)([a-z_-]+?)(?:e?s)?(?=[/. ?]|$)", re.IGNORECASE)


def converted(ledger: LedgerHistory, everyone: Collection[LedgerHistory]) -> Iterator[OutsideRequests]:
    names = ledger.read.how.edit_requests if ledger.read else ()
    if facts := ledger.resource:  # they may be those of a native client, if nothing else explains them
        names = [] if facts.foreign_edits or facts.skipped else [pair for pair in names if "/" in pair[0]]
    for kind, method in ((DELETE, "DELETE"), (CHANGE, "PATCH")):
        count, name = untracked(kind, names, ledger, everyone)
        if count:
            yield OutsideRequests(name, method, "", ends_ns=[LARGEST] * count)


def untracked(
    kind: str, names: Iterable[Sequence[Any]], ledger: LedgerHistory, everyone: Iterable[LedgerHistory]
) -> tuple[int, str]:
    """Return how many requests of this kind succeeded outside the blocks, and the name of most of them.

    A name with a path counts if it ends in a noun of this ledger's requests.
    """
    matching = [(str(name), int(count)) for name, count in names if _NAMES[kind].search(name)]
    if not matching:
        return 0, ""
    shapes = {re.sub(r"\d", "0", attempt.name) for trace, _ in _blocks(ledger) for attempt in trace.attempts}
    nouns = {noun.lower() for shape in shapes for noun in _NOUN.findall(shape)}
    related = [one for one in matching if not nouns or _last_noun(one[0]) in (None, *nouns)]
    count = min(
        sum(one[1] for one in related) - _tracked(kind, ledger),
        sum(one[1] for one in matching) - sum(_tracked(kind, one) for one in everyone),
    )
    return (count, max(related, key=lambda one: one[1])[0]) if count > 0 else (0, "")


def _blocks(ledger: LedgerHistory) -> Iterator[tuple[BlockTrace, str]]:
    """Yield the description and kind of each block."""
    yield from ((trace_of(text), WRITE) for text in ledger.writes.requests if text)
    steps = ledger.resource.all_steps if ledger.resource else ledger.steps
    yield from ((step.trace, step.kind) for step in steps if step.kind != SAW)


def _tracked(kind: str, ledger: LedgerHistory) -> int:
    """A block has its request's path, not its name, so one of this kind counts whatever its path."""
    total = 0
    for trace, of_block in _blocks(ledger):
        done = {attempt.name for attempt in trace.attempts if attempt.is_success or attempt.is_redirect}
        total += sum(1 for part in done if _NAMES[kind].search(part)) or (of_block == kind and bool(done))
    return total


def _last_noun(name: str) -> str | None:
    return next((noun.lower() for noun in reversed(_NOUN.findall(name))), None)
