"""Recognizes a deleted object that a read still returns with 200, as from a trash.

A flag, such as `deleted_at`, marks it by any value but the usual one. A state, such as `status`, marks it only by the
value that deletions were seen to set, because live objects may have several others.
"""

import re
from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final, NamedTuple

from swarmproof.records.histories.entry_values import digest_of, token_of
from swarmproof.workloads.resources.documents import is_empty, is_object, members

#: A year or a Unix time. Two deletions may set the same one, but later deletions do not.
_TIME: Final = re.compile(r"\d{4}")


class Change(NamedTuple):
    """What differs between two reads of an object, by dotted path."""

    #: The members that were null or boolean, with that value.
    flags: dict[str, Any]
    #: The other texts and integers, with their old and new values.
    states: dict[str, tuple[Any, Any]]

    @classmethod
    def between(cls, before: Any, after: Any) -> Change:
        old, change = dict(members(before)), cls({}, {})
        for path, value in members(after):
            if is_object(value) or (former := old.get(path)) == value:
                continue
            if former is None or isinstance(former, bool):
                change.flags[path] = former
            elif isinstance(former, str | int) and isinstance(value, str | int):
                change.states[path] = former, value
        return change


class Tombstone(NamedTuple):
    """What the deleted objects of one resource look like. It matches nothing if they cannot be read."""

    #: The read has an empty list or envelope.
    is_blank: bool
    #: The value of each flag in a live object.
    flags: Mapping[str, Any]
    #: The digests of each state in a new object and in a deleted one.
    states: Mapping[str, Sequence[str]]

    def matches(self, document: Any) -> bool:
        if self.is_blank:
            return document is not None and is_empty(document)
        if not (self.flags or self.states):
            return False
        live, deleted = self.count_states(self.states_in(document))
        if not self.flags:
            return deleted == len(self.states)
        shown = dict(members(document))
        return not live and all(shown.get(path) != usual for path, usual in self.flags.items())

    def states_in(self, document: Any) -> list[str]:
        shown = dict(members(document)) if self.states else {}
        return [state_digest(shown.get(path)) for path in self.states]

    def count_states(self, shown: Sequence[str]) -> tuple[int, int]:
        """Return how many of these are as in a new object, and how many as in a deleted one."""
        pairs = list(zip(shown, self.states.values(), strict=True))
        return sum(digest == new for digest, (new, _) in pairs), sum(digest == last for digest, (_, last) in pairs)


def state_digest(value: Any) -> str:
    return digest_of(token_of(value))


def has_lasting_state(before: Any, after: Any, after_repetition: Any) -> bool:
    """Return whether a DELETE has set a state that a second DELETE left alone, other than a time of modification."""
    again = Change.between(after, after_repetition).states
    states = Change.between(before, after).states
    return any(path not in again and not _TIME.search(str(former)) for path, (former, _) in states.items())


def common_marks(first: Change, second: Change, edited: Collection[str], alive: Any) -> Tombstone:
    """Compare the deletion of an object whose places `edited` were updated with that of one created afterwards.

    A version, a counter or a time of modification differs between the two before their deletions. A state does not.
    `alive` is a later read of a live object. It shows the same as they do of anything shared, such as a parent's size.
    """
    flags, states, shared = dict(first.flags), {}, dict(members(alive))
    for path in sorted(first.states.keys() & second.states.keys()):
        (former, value), (usual, again) = first.states[path], second.states[path]
        may_be_version = not edited and any(map(str.isdigit, str(value)))
        if may_be_version or shared.get(path) == again or (former != usual and path not in edited):
            continue
        if not _TIME.search(str(value)):
            if value == again:
                states[path] = state_digest(usual), state_digest(value)
        elif path not in edited:
            flags[path] = usual
    return Tombstone(False, flags, states)
