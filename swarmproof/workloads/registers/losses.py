"""Lost writes of registers, including those that later writes have hidden from the final reads.

A transaction that reads a register and writes it names the version that it replaces, so versions form trees. An
acknowledged write is lost if a final read shows an older version. It is also lost if a transaction that began after the
acknowledgement replaced an older version, and that branch outlived the write's own. Versions built on a lost one are
lost with it. A stale read alone proves nothing, and neither do two concurrent writes: one may overwrite the other.
"""

from bisect import bisect_left, bisect_right, insort
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from operator import attrgetter
from typing import Any, Final

from swarmproof.judge.data.loss_counts import NAME, FinalReads, Losses, end_ns
from swarmproof.judge.foreign.events import LARGEST, Event
from swarmproof.judge.models.answers import Assessor
from swarmproof.judge.verdict import grouped, plural
from swarmproof.records.histories.lost_write_list import LostWrite
from swarmproof.records.histories.operations import FAIL, OK

_CALL: Final = attrgetter("event.call_ns")
_ALIVE: Final = attrgetter("alive_ns")
#: Stands for the write of the initial values.
_BEGINNING: Final = Event(None, "txn", [], -LARGEST, -LARGEST, OK)


@dataclass(slots=True, eq=False)
class _Version:
    value: Any
    event: Event
    #: By then it had surely been written.
    written_ns: int
    #: The last moment at which it, or a version built on it, is known to have existed.
    alive_ns: int
    parent: _Version | None = None
    children: list[_Version] = field(default_factory=list)


#: A transaction, the value that it read, and the version that it replaced that with.
_Read = tuple[Event, Any, _Version | None]
#: By lost version, the transaction that shows the loss and the version that it saw.
_Lost = dict[_Version, tuple[Event, _Version]]


def losses(events: Sequence[Event], initial: Any = None, start_ns: int | None = None) -> Losses:
    """Several writes of one transaction to one register count as one."""
    writes, reads = _by_key(events)
    final = FinalReads((step[1], one) for one in events if one.final for step in one.value or () if step[0] == "r")
    found = Losses("write", 0)
    last_ns: dict[Any, int] = {}
    examples = []
    unverified = 0
    for key, versions in writes.items():
        acknowledged = [one for one in versions if one.event.status == OK]
        if not acknowledged:
            continue
        found.acknowledged += len(acknowledged)
        last_ns[key] = max(end_ns(one.event) for one in acknowledged)
        register = _Register(key, versions, reads[key], initial)
        lost = register.lost()
        found.lost += len(lost)
        found.missing.extend(_lost_write(key, version) for version in lost)
        if lost:
            first = next(iter(lost))
            examples.append((key, first, *lost[first]))
        overwritten = [one for one in acknowledged if one.alive_ns != LARGEST and one not in lost]
        found.at_least |= bool(overwritten)
        ends = [one for one in overwritten if not one.children]
        unverified += len(ends)
        found.undecided = found.undecided or register.problem or ("" if lost else register.missed(ends))
    found.undecided = final.gap(last_ns) or found.undecided
    total = plural(found.acknowledged, "acknowledged write")
    found.reason = f"none of {total} is lost"
    if unverified and final.of:
        found.not_checked = (f"{plural(unverified, 'write')} overwritten without a known read of the old value",)
    if examples:
        bound = "at least " if found.at_least or found.undecided else ""
        found.reason = f"{bound}{grouped(found.lost)} of {total} {'is' if found.lost == 1 else 'are'} lost"
        assessor = Assessor(NAME, events, list({event.what for event in events}), start_ns)
        found.example = _example(assessor, *min(examples, key=lambda one: one[1].event.call_ns))
    return found


def _lost_write(key: Any, version: _Version) -> LostWrite:
    """Unlike in `lost_event`, the event is a whole transaction, whose key and value are not those of the write."""
    event = version.event
    return LostWrite(key, event.call_ns, end_ns(event), key, version.value, event.client, "write")


def _by_key(events: Iterable[Event]) -> tuple[dict[Any, list[_Version]], dict[Any, list[_Read]]]:
    writes: dict[Any, list[_Version]] = defaultdict(list)
    reads: dict[Any, list[_Read]] = defaultdict(list)
    for event in events:
        if event.status == FAIL:
            continue
        seen: dict[Any, Any] = {}
        written: dict[Any, _Version] = {}
        for step in event.value or ():
            if step[0] == "w":
                written[step[1]] = _Version(
                    step[2], event, end_ns(event) if event.status == OK else LARGEST, event.call_ns
                )
            elif event.status == OK and event.told and step[1] not in written:
                seen[step[1]] = step[2]
        for key, version in written.items():
            writes[key].append(version)
        for key, value in seen.items():
            reads[key].append((event, value, written.get(key)))
    return writes, reads


class _Register:
    """The versions of one key. `problem`: why they cannot be judged in full."""

    def __init__(self, key: Any, versions: list[_Version], reads: Iterable[_Read], initial: Any) -> None:
        self.problem = ""
        self._key = key
        self._acknowledged = sorted((one for one in versions if one.event.status == OK), key=_CALL)
        self._reads: list[tuple[Event, _Version]] = []
        first = _Version(initial, _BEGINNING, -LARGEST, -LARGEST)
        by_value = {None: first, initial: first}
        for version in versions:
            if by_value.setdefault(version.value, version) is not version:
                self.problem = f"{version.value!r} was written to {key} twice: the two writes cannot be distinguished"
                return
        for event, value, child in reads:
            seen = by_value.get(value)
            if seen is None:
                if event.final:
                    self.problem = f"the final read of {key} shows {value!r}, which no transaction committed"
                continue
            self._reads.append((event, seen))
            seen.written_ns = min(seen.written_ns, end_ns(event))
            seen.alive_ns = max(seen.alive_ns, LARGEST if event.final else event.call_ns)
            if child is not None:
                child.parent = seen
                seen.children.append(child)
        for version in sorted(versions, key=_ALIVE, reverse=True):
            older = version.parent
            while older is not None and older.alive_ns < version.alive_ns:
                older.alive_ns, older = version.alive_ns, older.parent

    def lost(self) -> _Lost:
        """The first entry is proven directly, not through its parent."""
        lost = self._skipped() | self._missing_at_the_end()
        todo = list(lost)
        for version in todo:  # grows while it is read
            witness = lost[version][0]
            for child in version.children:
                if child not in lost and (not witness.final or end_ns(child.event) < witness.call_ns):
                    lost[child] = lost[version]
                    todo.append(child)
        return lost

    def _missing_at_the_end(self) -> _Lost:
        final = sorted((read for read in self._reads if read[0].final), key=lambda read: read[0].call_ns)
        lost: _Lost = {}
        for seen, read in {seen: read for read, seen in final}.items():
            lost |= dict.fromkeys(_passed_over(self._acknowledged, seen, read), (read, seen))
        return lost

    def _skipped(self) -> _Lost:
        """Versions that a later transaction passed over when it replaced an older one."""
        lost: _Lost = {}
        by_life = sorted(self._acknowledged, key=_ALIVE)
        outlived: list[_Version] = []  # by call; a lost one leaves it, so that none is looked at again and again
        number = 0
        for later in by_life:
            while by_life[number].alive_ns < later.alive_ns:
                insort(outlived, by_life[number], key=_CALL)
                number += 1
            if later.parent is None or not outlived:
                continue
            for version in _passed_over(outlived, later.parent, later.event):
                if version.alive_ns < later.alive_ns and version not in lost:
                    lost[version] = later.event, later.parent
                    del outlived[outlived.index(version, bisect_left(outlived, version.event.call_ns, key=_CALL))]
        return lost

    def missed(self, overwritten: list[_Version]) -> str:
        """Why one of these may have been lost before a blind write replaced it, or "". A replica may just be late."""
        for later in self._acknowledged:
            if later.parent and (passed := _passed_over(self._acknowledged, later.parent, later.event)):
                return (
                    f"the write of {later.value!r} to {self._key} replaced a value older than the acknowledged "
                    f"{passed[0].value!r}: one of the two may be lost"
                )
        suspects = sorted((one for one in overwritten if not one.parent or len(one.parent.children) == 1), key=_CALL)
        for read, seen in self._reads if suspects else ():
            for version in _passed_over(suspects, seen, read):
                at_leader = read.node == version.event.node or any(step[0] == "w" for step in read.value)
                if at_leader and version.alive_ns < read.call_ns and version in suspects:
                    return (
                        f"a later read missed the write of {version.value!r} to {self._key}, which was then "
                        "overwritten: either the write was lost or the read was stale"
                    )
        return ""


def _passed_over(by_call: list[_Version], seen: _Version, read: Event) -> list[_Version]:
    """Versions that are newer than `seen` and were acknowledged before the read began."""
    begin, end = bisect_right(by_call, seen.written_ns, key=_CALL), bisect_left(by_call, read.call_ns, key=_CALL)
    return [one for one in (*seen.children, *by_call[begin:end]) if end_ns(one.event) < read.call_ns]


def _example(assessor: Assessor, key: Any, lost: _Version, witness: Event, seen: _Version) -> dict[str, Any] | None:
    older = "no value" if seen.value is None else f"the older {seen.value!r}"
    later = (
        f"the final read found {older}"
        if witness.final
        else f"a transaction that began {assessor.at(witness.call_ns)} found {older} and overwrote it"
    )
    sentence = f"the write of {lost.value!r} to {key} was acknowledged {assessor.at(end_ns(lost.event))}; {later}"
    proof = [event for event in (seen.event, lost.event, witness) if event is not _BEGINNING]
    return assessor.violation("lost write", sentence, *proof).counterexample
