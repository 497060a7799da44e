"""The load profile: the one description into which `-u`, `--rate`, `RateShape`, `--iterations` and `Load` resolve.

It has a group for each class with a `Load`, and the *common* group for all other classes. The scheduler runs it, and
run.json stores it. Times are seconds from the start of the load.

A group that starts after others is *waiting* until then, and asks for nothing. Once it has started, the stored profile
has its actual times, so that it reads like any other group.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from typing import Final

from swarmproof.records.rates import Stage, Stages, rate_at
from swarmproof.records.storage.json_record import JsonRecord

#: The name of the common group, which no class can have.
COMMON: Final = ""
#: What a rate counts.
REQUESTS: Final = "requests"
TASKS: Final = "tasks"

#: Stages as they are stored: the first value, the last value, and the duration or 0.
StoredStages = Sequence[tuple[float, float, float]]


class LoadGroup(JsonRecord):
    """User classes that follow one schedule."""

    #: The name of its only class, or `COMMON`.
    name: str = COMMON
    classes: Sequence[str] = ()
    #: The class whose end it starts at, if any, or several. `awaited` reads both forms.
    after: str | Sequence[str] = ""
    #: Whether that start is still to come, or never came. `start_s` and `end_s` are then the earliest to expect.
    is_waiting: bool = False
    start_s: float = 0.0
    #: When its stages end; None if they go on. The run time is not considered.
    end_s: float | None = None
    #: Empty in a closed load.
    rate: StoredStages = ()
    #: `REQUESTS` or `TASKS`; "" without a rate.
    rate_counts: str = ""
    #: Those of `classes` that ignore the rate.
    unscheduled: Sequence[str] = ()
    #: Empty with a rate, and in the common group, whose users come from `-u` or a load shape.
    users: StoredStages = ()
    #: The peak of `users`, or the limit of a rate; 0 in the common group.
    max_users: int = 0
    has_default_limit: bool = False
    #: The total, also with `iterations_per_user`; 0 if tasks are not counted.
    iterations: int = 0
    iterations_per_user: int = 0
    #: 0 in the common group, to which Locust applies `--stop-timeout`.
    stop_timeout_s: float = 0.0

    @property
    def is_common(self) -> bool:
        return self.name == COMMON

    @property
    def awaited(self) -> Sequence[str]:
        """The classes that must all have ended before it starts."""
        return tuple(filter(None, [self.after])) if isinstance(self.after, str) else self.after

    @property
    def is_finite(self) -> bool:
        """Whether it ends without a run time."""
        return self.end_s is not None or self.iterations > 0

    @cached_property
    def rate_stages(self) -> Stages:
        return _restored(self.rate)

    @cached_property
    def user_stages(self) -> Stages:
        return _restored(self.users)

    def moved_to(self, start_s: float) -> LoadGroup:
        """Return it with another start."""
        end_s = None if self.end_s is None else start_s + (self.end_s - self.start_s)
        return self | LoadGroup(start_s=start_s, end_s=end_s)

    def started_at(self, start_s: float) -> LoadGroup:
        """Return it as it is once its wait has ended."""
        return self.moved_to(start_s) | LoadGroup(is_waiting=False)

    def rate_at(self, at_s: float) -> float:
        """Return the rate that the stages ask for at a moment."""
        is_over = self.end_s is not None and at_s >= self.end_s
        if not self.rate_stages or self.is_waiting or at_s < self.start_s or is_over:
            return 0.0
        held = self.rate_stages[-1].last_per_s
        return rate_at((*self.rate_stages, Stage(held, held, None)), at_s - self.start_s)

    def users_at(self, at_s: float) -> int:
        """Return the number of users that the stages ask for at a moment."""
        if self.is_waiting or (at_s := at_s - self.start_s) < 0:
            return 0
        for first, last, duration_s in self.user_stages:
            if duration_s is None or at_s < duration_s:
                return int(first) + math.trunc((last - first) * at_s / (duration_s or 1))
            at_s -= duration_s
        return 0

    def user_steps(self) -> Iterator[tuple[float, int]]:
        """Yield each moment at which `users_at` may change, with its new value.

        As in k6, a ramp changes the number when its line reaches the next whole user: `0..2 in 10s` at 5 s and 10 s.
        """
        if self.is_waiting:
            return
        at_s = self.start_s
        for first, last, duration_s in self.user_stages:
            yield at_s, int(first)
            if duration_s is None:
                return
            steps = int(abs(last - first))
            for step in range(1, steps):
                yield at_s + duration_s * step / steps, int(first + math.copysign(step, last - first))
            at_s += duration_s
        yield at_s, 0


class LoadProfile(JsonRecord):
    """The load of a whole test. It is empty in the runs of releases up to 0.4.0."""

    groups: Sequence[LoadGroup] = ()
    #: The classes with `fresh_session`, in any group.
    fresh_classes: Sequence[str] = ()

    @cached_property
    def common(self) -> LoadGroup | None:
        """None if every class has a `Load`."""
        return next((group for group in self.groups if group.is_common), None)

    @cached_property
    def class_groups(self) -> Sequence[LoadGroup]:
        """The groups of the classes with a `Load`."""
        return [group for group in self.groups if not group.is_common]

    def group_of(self, class_name: str) -> LoadGroup | None:
        return self._by_class.get(class_name)

    @cached_property
    def _by_class(self) -> dict[str, LoadGroup]:
        return {name: group for group in self.groups for name in group.classes}

    @property
    def is_scheduled(self) -> bool:
        """False for a plain closed load, which Locust runs without the scheduler."""
        return any(group.rate or group.iterations or not group.is_common for group in self.groups)

    @cached_property
    def has_load_or_iterations(self) -> bool:
        """Whether more than `-u`, `--rate`, `-t` and a load shape decide when the classes work."""
        return any(group.iterations or not group.is_common for group in self.groups)

    @property
    def schedules_tasks(self) -> bool:
        """Whether any user must ask the scheduler before each task."""
        return any(group.rate_counts == TASKS or group.iterations or not group.is_common for group in self.groups)

    @property
    def is_finite(self) -> bool:
        """Whether the test ends without a run time."""
        return bool(self.groups) and all(group.is_finite for group in self.groups)

    @property
    def stop_timeout_s(self) -> float:
        """For how long begun tasks can prolong the load."""
        return max((group.stop_timeout_s for group in self.groups), default=0.0)

    @property
    def length_s(self) -> float | None:
        """When the last stage ends; None if a group has no such time. Iterations can end sooner, begun tasks later."""
        ends = [None if group.is_waiting else group.end_s for group in self.groups]
        return None if None in ends else max(filter(None, ends), default=None)

    def with_starts(self, starts_s: Mapping[str, float]) -> LoadProfile:
        """Return it with the actual starts of these waiting groups."""
        groups = [group.started_at(starts_s[group.name]) if group.name in starts_s else group for group in self.groups]
        return self | LoadProfile(groups=groups) if starts_s else self

    def at_earliest(self) -> LoadProfile:
        """Return it as if no group had to wait longer than the stages show, for estimates before a run."""
        return self.with_starts({group.name: group.start_s for group in self.groups if group.is_waiting})


def stored(stages: Stages) -> StoredStages:
    return [(first, last, duration_s or 0.0) for first, last, duration_s in stages]


def _restored(stages: StoredStages) -> Stages:
    return tuple(Stage(first, last, duration_s or None) for first, last, duration_s in stages)
