"""Follows two paired runs while they are written, and says when their load may end."""

from collections.abc import Sequence
from dataclasses import dataclass

from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.comparison.gate import FAILED, KEPT, UNKNOWN, Change, GateError, judge_changes
from swarmproof.report.contents import read_contents


@dataclass(frozen=True, slots=True)
class Look:
    """What the records show so far. The result is that of `judge_changes` on the finished runs."""

    #: FAILED if a limit has failed, KEPT if all are kept, and otherwise UNKNOWN.
    outcome: str = UNKNOWN
    #: The request names or limits that are still open.
    undecided: tuple[str, ...] = ()

    @property
    def is_decided(self) -> bool:
        return self.outcome != UNKNOWN


class SequentialGate:
    """The limits of `--fail-if` on two growing runs. Looking often does not raise the chance of a wrong answer."""

    def __init__(self, changes: Sequence[Change], base: RunDirectory, run: RunDirectory) -> None:
        self._changes, self._runs = changes, (base, run)

    def look(self) -> Look:
        """Read what is new. Missing records leave the outcome UNKNOWN, and so does the lack of any limit."""
        try:
            outcomes = judge_changes(self._changes, *map(read_contents, self._runs))
        except GateError:  # the name may still appear
            return Look()
        undecided = tuple(found.limit for found in outcomes if found.outcome == UNKNOWN)
        if any(found.outcome == FAILED for found in outcomes):
            return Look(FAILED, undecided)
        return Look(KEPT if outcomes and not undecided else UNKNOWN, undecided)
