"""Follows two paired runs while they are written, and says when their load may end."""

from collections.abc import Sequence
from dataclasses import dataclass

from swarmproof.core.lookups import reading_once
from swarmproof.records.measurements.latency.tail import LatencyTail
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError
from swarmproof.report.comparison.change import FAILED, KEPT, UNKNOWN, Change, GateError, Outcome, Shortage
from swarmproof.report.comparison.each_name import EachName
from swarmproof.report.comparison.estimates import Estimator, Following
from swarmproof.report.comparison.excess import judge_figures
from swarmproof.report.comparison.periods import Timing, timing_of
from swarmproof.report.comparison.selected_runs import compared_names, is_of_each_name, selected, why_unanswerable
from swarmproof.report.comparison.staged_runs import in_their_stage
from swarmproof.report.contents import Contents


@dataclass(frozen=True, slots=True)
class Look:
    """What the records show so far. The result is that of `judge_runs` on the finished runs."""

    #: FAILED if a limit has failed, KEPT if all are kept, and otherwise UNKNOWN.
    outcome: str = UNKNOWN
    #: The request names or limits that are still open.
    undecided: tuple[str, ...] = ()
    #: Whether the records have turns. Then only those are compared.
    in_turns: bool = False

    @property
    def is_decided(self) -> bool:
        return self.outcome != UNKNOWN


class SequentialGate:
    """The limits of `--fail-if` on two growing runs. Looking often does not raise the chance of a wrong answer."""

    def __init__(self, changes: Sequence[Change], base: RunDirectory, run: RunDirectory) -> None:
        self._changes, self._runs = changes, (base, run)
        self._tails: dict[int, LatencyTail] = {}
        self._following = {change: Following(change.by) for change in changes}

    @reading_once()
    def look(self) -> Look:
        """Read what is new. Missing records leave the outcome UNKNOWN, and so does the lack of any limit."""
        base, run = self._read(0), self._read(1)
        if base is None or run is None or timing_of(base, run) is Timing.SEPARATE:
            return Look()
        outcomes = [self._judge(change, base, run, self._following[change]) for change in self._changes]
        undecided = tuple(dict.fromkeys(name for found in outcomes for name in _undecided(found)))
        in_turns = timing_of(base, run) is Timing.IN_TURNS
        if any(found.outcome == FAILED for found in outcomes):
            return Look(FAILED, undecided, in_turns)
        return Look(KEPT if outcomes and not undecided else UNKNOWN, undecided, in_turns)

    @reading_once()
    def shortage(self) -> Shortage | None:
        """Return the greatest so far. It needs whole intervals, and so costs more than a look."""
        base, run = self._read(0), self._read(1)
        if base is None or run is None or timing_of(base, run) is Timing.SEPARATE:
            return None
        shortages = (self._judge(change, base, run, Following()).shortage for change in self._changes)
        return max(filter(None, shortages), key=lambda shortage: shortage.factor, default=None)

    def _read(self, side: int) -> Contents | None:
        """Return None until the measured load has begun."""
        run = self._runs[side]
        try:
            info = read_run_info(run)
        except RunDirectoryError, OSError:
            return None
        if (tail := self._tails.get(side)) is None:
            load = info.load
            if load.start_ns is None or (load.has_warm_up and not load.warm_up_end_ns):
                return None
            tail = self._tails[side] = LatencyTail(run, load.start_ns)
            if load.warm_up_end_ns:
                tail.store.end_warm_up(load.warm_up_end_ns)
        tail.read_new()
        return Contents(run, facts=info.to_json(), latency=tail.store.measured())

    def _judge(self, change: Change, base: Contents, run: Contents, following: Following) -> Outcome:
        """Judge the figures as the gate does. Its doubts need the finished runs."""
        unknown = Outcome(change.text, UNKNOWN, "")
        try:
            if isinstance(staged := in_their_stage(change, base, run), Outcome) or why_unanswerable(*staged):
                return unknown
            rest, before, after = selected(*staged)
            runs = Estimator(before, after, following)
            if is_of_each_name(staged.change, (staged.base.latency, staged.run.latency)):
                return EachName(rest, runs, compared_names(rest, runs.stores)).outcome(lambda found: found)
            return judge_figures(rest, runs)
        except GateError:  # the name may still appear
            return unknown


def _undecided(found: Outcome) -> list[str]:
    """A pass waits for names that are rare so far, because one of them may be the slow one."""
    names = [one.name for one in found.names if one.outcome == UNKNOWN or one.is_awaited]
    return names or [found.limit] * (found.outcome == UNKNOWN)
