"""The parts of replies that no check has covered, and replies in another form than the one that was expected."""

from enum import StrEnum
from typing import Any, Final, NamedTuple

from swarmproof.core.redaction import redact

#: The server chooses the names of members, so both their number and their length need a limit.
_MAX_MEMBERS: Final = 64
_MAX_NAME_CHARS: Final = 64


class GapKind(StrEnum):
    """Why something was not compared."""

    #: The reply was a bare acknowledgement, without an id or a payload.
    BARE = "bare"
    #: Any bytes were accepted as the reply.
    ANY = "any"
    #: The reply lacked a member that would have been compared with the request's.
    ABSENT = "absent"
    #: The reply had a member that only the script could have checked.
    MEMBER = "member"


class Gap(NamedTuple):
    operation: str
    kind: GapKind
    member: str = ""


class ReplyGaps:
    """One process's, or all of a run's."""

    def __init__(self) -> None:
        self.gaps: set[Gap] = set()
        #: The values of `--ack` that would have accepted a reply which the run's own value refused.
        self.fitting_acks: set[str] = set()
        self._has_news = False

    def note(self, operation: str, kind: GapKind, member: str = "") -> None:
        gap = (operation, kind, member[:_MAX_NAME_CHARS])
        if gap not in self.gaps and (kind is not GapKind.MEMBER or len(self.gaps) < _MAX_MEMBERS):
            self.gaps.add(Gap(*gap))
            self._has_news = True

    def note_fitting_ack(self, ack: str) -> None:
        self._has_news |= ack not in self.fitting_acks
        self.fitting_acks.add(ack)

    def operations(self, *kinds: GapKind) -> set[str]:
        """The operations that have a gap of one of these kinds."""
        return {gap.operation for gap in self.gaps if gap.kind in kinds}

    @property
    def unmatched(self) -> set[str]:
        """The operations whose replies were not compared with their requests at all."""
        return self.operations(GapKind.BARE, GapKind.ANY)

    def take(self) -> dict[str, Any]:
        if not self._has_news:
            return {}
        self._has_news = False
        gaps = [[gap.operation, gap.kind.value, redact(gap.member)] for gap in sorted(self.gaps)]
        return {"gaps": gaps, "fitting_acks": sorted(self.fitting_acks)}

    def add(self, taken: dict[str, Any]) -> None:
        for operation, kind, member in taken.get("gaps", ()):
            self.note(redact(str(operation)), GapKind(kind), redact(str(member)))
        for ack in taken.get("fitting_acks", ()):
            self.note_fitting_ack(str(ack))
