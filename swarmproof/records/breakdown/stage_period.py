"""The seconds that make up one stage's figures. The table by stage and the limits on a stage use the same."""

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple

from swarmproof.records.breakdown.steps import Step
from swarmproof.records.run.span import Span

#: The monotonic seconds that give a stage's means, each with its weight.
Weights = Mapping[int, float]
#: Two readings of one clock differ by less, so such seconds are the same.
_SAME_CLOCK_S: Final = 0.002


def seconds_around(edge_s: float, blur_s: float) -> tuple[int, int]:
    """Return the seconds [first, stop) that may have samples from both sides of a moment. There may be none."""
    blur_s = blur_s if blur_s > _SAME_CLOCK_S else 0.0
    return math.floor(round(edge_s - blur_s, 6)), math.ceil(round(edge_s + blur_s, 6))


def rate_of_users(ended: Mapping[int, int], seconds: tuple[int, int], gained: int, span: Span) -> float:
    """Return the rate of a stage of users. Unlike a mean of its whole seconds, it has the logins at its beginning."""
    stop = min(seconds[1], seconds_around(span.end_s, 0)[1])
    return round(max(sum(ended.get(second, 0) for second in range(seconds[0], stop)) + gained, 0) / span.length_s, 9)


def weighted_mean(by_second: Mapping[int, float], seconds: Weights) -> float:
    return round(math.fsum(by_second.get(second, 0) * weight for second, weight in seconds.items()), 9)


class SharedSecond(NamedTuple):
    """The second in which one stage ends and the next begins. The heavier has it, apart from some successes."""

    second: int
    #: The part of it that belongs to the lighter stage, and that stage's seconds.
    part_s: float
    lighter: Weights
    #: 1 if the lighter stage is the earlier one, and otherwise -1.
    sign: int

    @classmethod
    def of(cls, boundary_s: float, first: int, before: Weights, after: Weights) -> SharedSecond:
        """`first` is the first second of the later stage."""
        gap_s = boundary_s - first
        return cls(first, min(gap_s, 1), before, 1) if gap_s > 0 else cls(first - 1, min(-gap_s, 1), after, -1)

    def moved(self, succeeded: Mapping[int, int], available: int) -> int:
        """Return the successes that go from the later stage to the earlier one, or back if negative."""
        return self.sign * min(round(weighted_mean(succeeded, self.lighter) * self.part_s), max(available, 0))


@dataclass(frozen=True)
class StagePeriod:
    """One stage, as far as it lies in the measured period."""

    number: int
    #: The classes with this `Load`, or "" for those that follow `--rate` or a load shape.
    schedules: tuple[str, ...]
    #: Its times count from the start of the load, which is `start_s` on the monotonic clock.
    step: Step = field(hash=False)
    start_s: float
    #: The monotonic seconds [first, stop) whose samples it has.
    seconds: tuple[int, int]
    #: The classes of these schedules; none if they are all of the run.
    classes: tuple[str, ...] = ()
    #: Whether the load ended before the stage's planned end.
    is_cut: bool = False
    #: Empty while the stage is still running.
    weights: Weights = field(default_factory=dict, compare=False)
    #: The seconds that it shares with the stage before it, and with the one after it.
    shared: tuple[SharedSecond | None, SharedSecond | None] = field(default=(None, None), compare=False)
    #: The seconds [first, stop) that have no samples of another stage, and those that may have some of this one.
    #: None if both are its `seconds`.
    bounds: tuple[tuple[int, int], tuple[int, int]] | None = None
    is_of_users: bool = False
    #: Returns the arrivals that its rate asked for and those that were sent; None without a rate, or their records.
    arrivals: Callable[[], tuple[float, float] | None] = field(default=lambda: None, compare=False)

    def __str__(self) -> str:
        whose = " and ".join(filter(None, self.schedules))
        period = f"{round(self.step.begin_s, 1):.10g} to {round(self.step.end_s, 1):.10g} s"
        return f"stage {self.number}{f' of {whose}' if whose else ''}, {period}"

    @property
    def span(self) -> Span:
        return Span(self.start_s + self.step.begin_s, self.start_s + self.step.end_s)

    @property
    def own_seconds(self) -> tuple[int, int]:
        return self.bounds[0] if self.bounds else self.seconds

    @property
    def widest_seconds(self) -> tuple[int, int]:
        return self.bounds[1] if self.bounds else self.seconds

    def as_mere_period(self, blur_s: float) -> StagePeriod:
        """Return it for another class, whose requests before the first stage and after the last are not part of it."""
        earliest, first = seconds_around(self.span.begin_s, blur_s)
        stop, latest = seconds_around(self.span.end_s, blur_s)
        bounds = None if (first, stop) == (earliest, latest) else ((first, max(first, stop)), (earliest, latest))
        return replace(self, seconds=self.within((earliest, latest)), bounds=bounds)

    def rate(self, ended: Mapping[int, int], succeeded: Mapping[int, int]) -> float:
        if self.is_of_users:
            return rate_of_users(ended, self.seconds, self.gained(succeeded), self.span)
        return weighted_mean(ended, self.weights)

    def within(self, stretch: tuple[int, int]) -> tuple[int, int]:
        """Return the stage's part of these seconds, which may be empty."""
        return max(stretch[0], self.seconds[0]), min(stretch[1], self.seconds[1])

    def gained(self, succeeded: Mapping[int, int]) -> int:
        """Return the successes that it gets from the shared seconds, less those that it gives up."""
        entry, leaving = (one.moved(succeeded, succeeded.get(one.second, 0)) if one else 0 for one in self.shared)
        return leaving - entry

    def part_of_wait_s(self, waited_s: float, until_s: float) -> float:
        """Return the part of a wait that lies in this stage's seconds."""
        return max(min(until_s, self.seconds[1]) - max(until_s - waited_s, self.seconds[0]), 0.0)
