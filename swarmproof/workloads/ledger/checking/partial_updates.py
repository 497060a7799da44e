"""Learns from a run's reads whether a PUT keeps the fields that it omits.

Some applications reset such a field, and others merge. That can depend on the members that are sent, as with a nested
object, so each form of request needs its own evidence.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from swarmproof.judge.foreign.events import Event
from swarmproof.records.histories.entry_values import digest_of, fields_of
from swarmproof.records.histories.ledgers import CHANGE, SAW
from swarmproof.workloads.ledger.checking.resource_paths import PathHistory
from swarmproof.workloads.ledger.checking.reused_ids import digests, is_generated_text
from swarmproof.workloads.ledger.history import ACKNOWLEDGED


def possible_resets(
    updates: Sequence[Event], paths: Mapping[str, PathHistory], *, uses_final_read: bool
) -> Iterator[tuple[PathHistory, str, list[str]]]:
    """Yield the object, the method and the omitted fields that no reads have shown to be kept, for `partial` notes."""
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
    for note in (update.value for update in updates):
        # A single value may be the default, to which the field is reset.
        if names := [name for name in note["fields"] if len(kept[note["form"], name]) < 2]:
            yield paths[note["path"]], note["method"], names


def _unchanged_by_edit(path: PathHistory, *, uses_final_read: bool) -> dict[int, set[tuple[str, str]]]:
    """By the position of an edit, return the earlier values that the next read showed together with its effect."""
    if len(path.creates) > 1 or path.has_overlap():
        return {}
    found, written = {}, digests(path.creates[0].values)
    earlier = set(written.items())
    next_reads = [step.values if step.kind == SAW else None for step in path.steps[1:]]
    next_reads.append(path.final if uses_final_read else None)
    for position, (step, read) in enumerate(zip(path.steps, next_reads, strict=False)):
        if step.kind != CHANGE:
            continue
        sent, shown = digests(step.values), digests(read).items()
        # A stale read, or one after a lost edit, shows the earlier values too.
        new = {
            (name, digest_of(token))
            for name, token in fields_of(step.values)
            if name in written or is_generated_text(token)
        } - earlier
        if step.outcome == ACKNOWLEDGED:
            if new & shown:
                found[position] = written.items() & shown
            written |= sent
        earlier.update(sent.items())
    return found
