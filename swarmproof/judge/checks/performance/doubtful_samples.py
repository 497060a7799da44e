"""Limits on a class or task that depend on samples which may or may not belong to it."""

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import cached_property

from swarmproof.core.message import Message
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.verdict import plural
from swarmproof.records.measurements.histogram import Histogram, merge
from swarmproof.records.measurements.latency import LatencyStore


@dataclass(frozen=True)
class _WithDoubtful(Samples):
    """The samples together with all doubtful ones, or with only those that are slow or have failed."""

    doubtful: LatencyStore = field(kw_only=True)
    adds_all: bool = field(kw_only=True)

    @cached_property
    def times(self) -> Histogram:
        added = merge([self.doubtful.timed(None, *stretch) for stretch in self.stretches])
        return merge([super().times, added if self.adds_all else added.above(self.limit.value * 1e6)])

    @cached_property
    def outcomes(self) -> tuple[int, int, int]:
        ok, failed, unknown = super().outcomes
        added = self.viewed_as(Samples, store=self.doubtful, request=None).outcomes
        return ok + added[0] * (self.adds_all or self.limit.is_of_distribution), failed + added[1], unknown + added[2]


def why_doubtful_samples_may_decide(
    samples: Samples, measured: float | None, figure: Callable[[Samples], float | None]
) -> Message | None:
    """Return why a limit is unknown; None if it has the same answer whichever of them belong to it."""
    selection, limit = samples.selection, samples.limit
    if selection is None or (doubtful := selection.doubtful) is None:
        return None
    answer = None if measured is None else limit.holds(measured)
    for adds_all in (True, False):
        other = figure(samples.viewed_as(_WithDoubtful, doubtful=doubtful, adds_all=adds_all))
        # Some other choice of the doubtful samples may give a spread that lies beyond both of these.
        if other is not None and (limit.statistic.is_unordered or limit.holds(other) is not answer):
            count = sum(doubtful.outcomes()[:3])
            if selection.is_task:
                text = f"{plural(count, 'visit')} ended before a task was chosen, and could have changed the answer"
                return Message(text, f"limit all visits of the class, with {{task:{selection.classes[0]}}}")
            text = f"{plural(count, 'request')} that no user reported could have changed the answer"
            return Message(text, f"limit them by name, such as {{{doubtful.operations()[0]}}}")
    return None
