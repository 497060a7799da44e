"""Learns from a run's reads whether a PUT keeps the fields that it omits.

Some applications reset such a field, and others merge. That can depend on the members that are sent, as with a nested
object, so each form of request needs its own evidence.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from swarmproof.judge.foreign.events import Event
from swarmproof.records.histories.entry_values import Values, digest_of, fields_of
from swarmproof.records.histories.ledgers import CHANGE, DELETE, SAW
from swarmproof.records.histories.operations import OK
from swarmproof.workloads.ledger.checking.resource_paths import PathHistory, only_fields
from swarmproof.workloads.ledger.checking.reused_ids import digests, is_generated_text
from swarmproof.workloads.ledger.history import ACKNOWLEDGED


class _Sent(NamedTuple):
    """The latest value of a field, and the position of the step that sent it."""

    position: int
    digest: str
    #: Only this edit explains the value, so a read that shows it is neither stale nor follows the loss of the edit.
    is_new: bool


def possible_resets(
    updates: Sequence[Event], paths: Mapping[str, PathHistory], *, uses_final_read: bool
) -> Iterator[tuple[PathHistory, Event, set[str]]]:
    """Yield the object, the update and the omitted fields that no reads have shown to be kept, for `partial` notes."""
    updates = [update for update in updates if update.value["path"] in paths]
    unchanged = {
        key: _unchanged_by_edit(paths[key], uses_final_read=uses_final_read)
        for key in {update.value["path"] for update in updates}
    }
    kept: dict[tuple[str, str], set[str]] = defaultdict(set)
    for update in updates:
        path = paths[update.value["path"]]
        position = bisect_left(path.steps, update.call_ns, key=lambda step: step.call_ns)
        for name, digest in unchanged[path.key].get(position, ()):
            kept[update.value["form"], name].add(digest)
    for update in updates:
        note = update.value
        # A single value may be the default, to which the field is reset.
        if names := {name for name in note["fields"] if len(kept[note["form"], name]) < 2}:
            yield paths[note["path"]], update, names


def last_edits_ns(path: PathHistory) -> dict[str, int]:
    """By field, return when the acknowledged edit was sent that the final read must show."""
    found: dict[str, int] = {}
    for step in path.steps if len(path.creates) == 1 else ():
        if step.kind == DELETE:
            found.clear()
        elif step.kind == CHANGE and step.outcome == ACKNOWLEDGED:
            found.update((name, step.call_ns) for name, _ in fields_of(step.values))
    return found


def written_after(update: Event, edits_ns: Mapping[str, int]) -> set[str]:
    """Return the fields that a later edit has set, whatever the update did to them."""
    if update.status != OK or update.return_ns is None:
        return set()
    return {name for name, sent_ns in edits_ns.items() if sent_ns >= update.return_ns}


def unexplained_resets(path: PathHistory) -> list[str]:
    """Return the fields that were left out and end with a value of `text()` that this object was not sent.

    That suggests a mix-up of objects. It is no proof, because a default may be inherited, as from a parent.
    """
    if not (unchecked := path.final_only - path.fields) or not path.checks_deletions or path.edits(DELETE):
        return []
    writes = (step for step in (*path.creates, *path.steps) if step.kind != SAW)
    sent = {digest for step in writes for digest in digests(step.values).values()}
    shown = fields_of(only_fields(path.final, unchecked))
    return [name for name, token in shown if is_generated_text(token) and digest_of(token) not in sent]


def _unchanged_by_edit(path: PathHistory, *, uses_final_read: bool) -> dict[int, set[tuple[str, str]]]:
    """By the position of an edit, return the earlier values that a later read showed together with its effect."""
    if len(path.creates) > 1 or path.has_overlap():
        return {}
    found: dict[int, set[tuple[str, str]]] = defaultdict(set)
    latest = {name: _Sent(-1, digest, is_new=False) for name, digest in digests(path.creates[0].values).items()}
    earlier = {(name, sent.digest) for name, sent in latest.items()}

    def add_read(values: Values | None) -> None:
        read = digests(values)
        shown = {name: sent for name, sent in latest.items() if read.get(name) == sent.digest}
        for position in {sent.position for sent in shown.values() if sent.is_new}:
            found[position].update((name, sent.digest) for name, sent in shown.items() if sent.position < position)

    for position, step in enumerate(path.steps):
        if step.kind == SAW:
            add_read(step.values)
        elif step.kind == CHANGE:
            for name, token in fields_of(step.values):
                digest = digest_of(token)
                is_new = (name, digest) not in earlier and (name in latest or is_generated_text(token))
                latest[name] = _Sent(position, digest, is_new and step.outcome == ACKNOWLEDGED)
                earlier.add((name, digest))
    if uses_final_read:
        add_read(path.final)
    return found
