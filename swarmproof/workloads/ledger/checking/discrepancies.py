"""What contradicts a ledger's writes, why that may prove nothing, and the verdict that follows from both."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import IntEnum, auto
from typing import Final, NamedTuple

from swarmproof.core.message import Message
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID
from swarmproof.records.histories.lost_write_list import LOST_WRITE, UNDONE_DELETION
from swarmproof.workloads.ledger.history import Step

#: The kinds of discrepancy, which are also keys of the evidence.
LOST: Final = "lost"
DUPLICATED: Final = "duplicated"
REFUSED_PRESENT: Final = "refused_present"
LOST_EDITS: Final = "lost_edits"
CAME_BACK: Final = "came_back"
WRONG_CONTENTS: Final = "wrong_contents"
REFUSED_EDITS: Final = "refused_edits"
STALE_READS: Final = "stale_reads"

WRITE_KINDS: Final = (LOST, DUPLICATED, REFUSED_PRESENT)
EDIT_KINDS: Final = (LOST_EDITS, CAME_BACK, WRONG_CONTENTS, REFUSED_EDITS, STALE_READS)
#: These count as lost writes.
LOSS_KINDS: Final = (LOST, LOST_EDITS, CAME_BACK, WRONG_CONTENTS)
#: What counterexamples and lost-writes.csv call one discrepancy.
NAMES: Final = {
    LOST: LOST_WRITE,
    DUPLICATED: "applied twice",
    REFUSED_PRESENT: "refused write",
    LOST_EDITS: "lost edit",
    CAME_BACK: UNDONE_DELETION,
    WRONG_CONTENTS: "wrong contents",
    REFUSED_EDITS: "refused edit",
}


@dataclass(slots=True, eq=False)
class Discrepancy:
    """A read that contradicts a step."""

    kind: str
    #: The entry's ref and its row in `Writes`; its id and None if this test did not write it.
    key: str
    row: int | None
    step: Step
    read: Step
    #: A field and two of its tokens, unless existence is at stake.
    field: str = ""
    written: str = ""
    seen: str = ""


class Cause(IntEnum):
    """The causes of doubt. The first that applies gives the reason of an UNKNOWN."""

    UNRELIABLE_RESOURCE = auto()
    NOTHING_ACKNOWLEDGED = auto()
    NOT_COMPARABLE = auto()
    INJECTED = auto()
    REFUSED_DELETION = auto()
    LATE_EDIT = auto()
    OUTSIDE_EDIT = auto()
    MISSING_SETUP = auto()
    LOST_WORKER = auto()
    EARLY_READ = auto()
    BACKLOG = auto()
    WITHOUT_ID = auto()
    LEADER = auto()
    UNDECIDED = auto()
    FAILED_DELETION = auto()
    UNPROVED_FIELD = auto()
    UNSEEN_EDITS = auto()
    UNCHECKED_OBJECTS = auto()


#: With these, too little was checked, but the counts of what was checked are exact.
_LEAVE_COUNTS_EXACT: Final = (Cause.NOTHING_ACKNOWLEDGED, Cause.UNCHECKED_OBJECTS)


class Uncertainty(NamedTuple):
    """Why the check is incomplete. Any doubt rules out VALID."""

    cause: Cause
    #: What is in doubt, and what the user can do about it.
    message: Message
    #: Those that prove nothing because of it.
    discrepancies: Collection[Discrepancy] = ()


class Conclusion(NamedTuple):
    #: For each kind that was looked for, the discrepancies that are not in doubt.
    proven: Mapping[str, Sequence[Discrepancy]]
    #: In the order of their causes.
    doubts: Sequence[Uncertainty]

    @property
    def verdict(self) -> str:
        return INVALID if self.violated else UNKNOWN if self.doubts else VALID

    @property
    def gap(self) -> Message | None:
        """Why there may be more violations than were proven, if there may."""
        return next((doubt.message for doubt in self.doubts if doubt.cause not in _LEAVE_COUNTS_EXACT), None)

    @property
    def violated(self) -> set[str]:
        """The kinds of discrepancy that make the check INVALID."""
        return {kind for kind, found in self.proven.items() if found and kind != STALE_READS}

    @property
    def losses(self) -> list[Discrepancy]:
        """The discrepancies that count as lost writes."""
        return [discrepancy for kind in LOSS_KINDS for discrepancy in self.proven.get(kind, ())]

    def doubt(self, cause: Cause) -> Uncertainty | None:
        return next((doubt for doubt in self.doubts if doubt.cause is cause), None)


def conclude(discrepancies: Mapping[str, Sequence[Discrepancy]], doubts: Iterable[Uncertainty]) -> Conclusion:
    """Stale reads decide nothing here: they become an observation, which a plan may tolerate."""
    ordered = sorted(doubts, key=lambda doubt: doubt.cause)
    doubted = {discrepancy for doubt in ordered for discrepancy in doubt.discrepancies}
    proven = {
        kind: [discrepancy for discrepancy in found if discrepancy not in doubted]
        for kind, found in discrepancies.items()
    }
    return Conclusion(proven, ordered)
