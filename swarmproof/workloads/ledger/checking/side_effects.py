"""Whether a kind of request removes or changes the entries that it names, judged by what became of all of them.

A cascade removes every note with the folder's id. A quantity that happens to equal that id, or a request that only adds
a comment, leaves entries intact, and so excuses no loss.
"""

from collections.abc import Sequence, Set
from typing import Final, NamedTuple

#: So many intact entries show that a request is harmless, unless more are affected.
MIN_INTACT: Final = 5
#: Two suffice, or a tenth as many as are affected, if they were named in the same way as those.
_MIN_ALIKE: Final = 2
_AFFECTED_PER_ALIKE: Final = 10


class Named(NamedTuple):
    """An entry that a request named. A side effect treats those of one group alike, unless their traits differ."""

    key: str
    group: str = ""
    traits: Set[str] = frozenset()


def is_harmless(affected: Sequence[Named], intact: Sequence[Named]) -> bool:
    """Return whether the intact entries show that the requests did not cause what happened to the affected ones."""
    if affected and (_stand_apart(affected, intact) or _stand_apart(intact, affected)):
        return False
    groups = {entry.group for entry in intact}
    is_mixed = 2 * sum(entry.group in groups for entry in affected) > len(affected)
    needed = max(_MIN_ALIKE, len(affected) // _AFFECTED_PER_ALIKE) if is_mixed else max(MIN_INTACT, len(affected))
    return len(intact) >= needed


def _stand_apart(entries: Sequence[Named], others: Sequence[Named]) -> bool:
    """Return whether several entries share a trait that the others lack, such as the type of their parent."""
    if len(entries) < 2:
        return False
    shared = set(entries[0].traits).intersection(*(entry.traits for entry in entries))
    return bool(shared.difference(*(entry.traits for entry in others)))
