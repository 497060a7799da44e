"""The course of one deploy, which is part of its fault's record: its phases, and which version each instance ran."""

from collections.abc import Collection, Iterable
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Any, Final

from swarmproof.core.intervals import joined

MIGRATION: Final = "migration"
ROLLOUT: Final = "rollout"
ROLLBACK: Final = "rollback"
#: An exit is observed up to this long after it happened.
_EXIT_SEEN_NS: Final = 1_000_000_000

#: Monotonic nanoseconds, from and to.
Period = tuple[int, int]


@dataclass(slots=True)
class Phase:
    """MIGRATION, ROLLOUT or ROLLBACK. `to_ns` is None while it lasts."""

    name: str
    from_ns: int
    to_ns: int | None = None
    is_complete: bool = False


@dataclass(slots=True)
class InstanceRun:
    """An instance ran one version from its readiness, or the start of the deploy, until its exit (None: it had not)."""

    name: str
    is_new: bool
    from_ns: int
    to_ns: int | None = None
    #: When the deploy asked it to stop. A pod has none: nothing is observed about one that is terminating.
    stop_ns: int | None = None


@dataclass(slots=True)
class Deploy:
    """`changes` names what the new version has: "command", "env", "image". It is empty for a plain restart."""

    service: str
    changes: list[str] = field(default_factory=list)
    phases: list[Phase] = field(default_factory=list)
    instances: list[InstanceRun] = field(default_factory=list)

    @classmethod
    def from_json(cls, values: Any) -> Deploy:
        """Errors: TypeError or KeyError if it is damaged. Unknown keys are ignored."""
        return cls(
            _typed(values["service"], str),
            [_typed(one, str) for one in _typed(values["changes"], list)],
            [
                Phase(_typed(one["name"], str), *_times(one), _typed(one["is_complete"], bool))
                for one in _typed(values["phases"], list)
            ],
            [
                InstanceRun(_typed(one["name"], str), _typed(one["is_new"], bool), *_times(one), _stop_ns(one))
                for one in _typed(values["instances"], list)
            ],
        )

    def phase(self, name: str) -> Phase | None:
        return next((one for one in self.phases if one.name == name), None)

    def note_exit(self, name: str, at_ns: int) -> None:
        for run in self.instances:
            if run.name == name and run.to_ns is None and run.from_ns <= at_ns:
                run.to_ns = at_ns

    def side_by_side(self, end_ns: int) -> list[Period]:
        """The periods before `end_ns` in which both versions ran."""
        times = {time for one in self.instances for time in (one.from_ns, one.to_ns) if time is not None}
        periods: list[Period] = []
        for begin, end in pairwise(sorted({end_ns, *(time for time in times if time < end_ns)})):
            if len({one.is_new for one in self.running_at(begin)}) == 2:
                periods.append((begin, end))
        return joined(periods)

    def rolled_out(self, end_ns: int) -> Period | None:
        """From the end of the rollout until the rollback or `end_ns`; None if the rollout was not completed by then."""
        rollout, rollback = self.phase(ROLLOUT), self.phase(ROLLBACK)
        if rollout is None or rollout.to_ns is None or not rollout.is_complete or rollout.to_ns >= end_ns:
            return None
        return rollout.to_ns, min(rollback.from_ns, end_ns) if rollback else end_ns

    def running_at(self, at_ns: int) -> list[InstanceRun]:
        return [one for one in self.instances if one.from_ns <= at_ns and (one.to_ns is None or at_ns < one.to_ns)]

    def leaves_new_running(self, names: Collection[str], at_ns: int) -> bool:
        """Whether the service's instance with one of these names had the new version, and was not being stopped."""
        rollout = self.phase(ROLLOUT)
        if not self.changes or rollout is None or at_ns < rollout.from_ns:
            return False
        runs = (one for one in self.instances if one.name in names and one.from_ns <= at_ns)
        if (run := max(runs, key=lambda one: one.from_ns, default=None)) is None:
            return True  # a pod that has not been ready yet
        if run.is_new:
            return run.stop_ns is None or at_ns < run.stop_ns
        return run.to_ns is not None and at_ns > run.to_ns + _EXIT_SEEN_NS  # its successor has the same name

    def end_ns(self, others: Iterable[Deploy | None], load_end_ns: int) -> int:
        """Until when its record describes the service: the next deploy's rollout, or the end of the load."""
        begin_ns = self.phases[0].from_ns if self.phases else load_end_ns
        later = (one.phase(ROLLOUT) for one in others if one and one is not self and one.service == self.service)
        return min([load_end_ns, *(phase.from_ns for phase in later if phase and phase.from_ns > begin_ns)])


def _typed(value: Any, kind: type) -> Any:
    if not isinstance(value, kind):
        raise TypeError(f"expected {kind.__name__}")
    return value


def _stop_ns(values: Any) -> int | None:
    return None if values.get("stop_ns") is None else int(_typed(values["stop_ns"], int))


def _times(values: Any) -> tuple[int, int | None]:
    return _typed(values["from_ns"], int), None if values["to_ns"] is None else _typed(values["to_ns"], int)
