"""What the table of doubts means for a step. Each cause has its own effect, so `StepLimits` asks about each in turn."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from swarmproof.core.message import Message
from swarmproof.judge.checks.performance.doubts import Caller, Cause, OfSamples, Outcome, decide
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.checks.performance.stalled_limits import Delays
from swarmproof.judge.limit_language.limits import Limit
from swarmproof.judge.limit_language.selectors import expanded
from swarmproof.report.contents import Contents
from swarmproof.running.search.capacity.goal import Goal
from swarmproof.running.search.capacity.window import Breach, Window, name_of


@dataclass(frozen=True)
class StepLimits:
    """The limits of a search in the measured seconds of one step."""

    goal: Goal
    window: Window
    contents: Contents

    def unproven(self) -> Iterator[Breach]:
        """Yield the limits that were met only without what hung, or left no time. They fail the step."""
        times = [(limit, Cause.WAITS | Cause.UNRECORDED) for limit in self.goal.limits if limit.bounds_waits]
        failures = [limit for limit in self.goal.limits if limit.statistic.counts_failures]
        if not (failures or self.goal.tolerated):
            failures = [self.goal.failure_limit]
        for limit, causes in (*times, *((limit, Cause.WAITS) for limit in failures)):
            for one in expanded(self.window.store, limit):
                if why := self._why(one, Outcome.MET, causes):
                    yield Breach(name_of(limit), why.text if one == limit else f"{one.left}: {why.text}")

    def why_undecided(self, breaches: Sequence[Breach]) -> str:
        """Return why the step's samples leave it undecided; "" if they do not, or if it has failed anyway."""
        for doubts in (self._unassigned_samples, self._redirects):
            if (found := dict(doubts())) and all(breach.limit in found for breach in breaches):
                return next(iter(found.values()))
        return ""

    def excused(self, delays: Delays) -> set[str]:
        """Return the limits whose miss the generator's delays can explain; for `*`, that of every name."""
        found = set()
        for limit in self._with_failures:
            missed = [one for one, value in self.window.figures(limit) if not one.holds(value)] or [limit]
            if all(self._why(one, Outcome.MISSED, Cause.GENERATOR, delays) for one in missed):
                found.add(name_of(limit))
        return found

    @property
    def _with_failures(self) -> tuple[Limit, ...]:
        return (*self.goal.limits, self.goal.failure_limit)

    def _unassigned_samples(self) -> Iterator[tuple[str, str]]:
        """Of `*`, this looks at the worst name."""
        for limit in self.goal.limits:
            if why := self._why(limit, None, Cause.SAMPLES):
                yield name_of(limit), f"{limit.left} is unknown: {why.text}"

    def _redirects(self) -> Iterator[tuple[str, str]]:
        for limit in self._with_failures:
            for one in expanded(self.window.store, limit):
                if why := self._why(one, None, Cause.REDIRECTS):
                    yield from ((name_of(either), f"{one.left} is unknown: {why.text}") for either in (limit, one))

    def _why(
        self, limit: Limit, outcome: Outcome | None, causes: Cause, delays: Delays | None = None
    ) -> Message | None:
        """A step has its own rules for a miss, so their `outcome` may take the place of the figure's."""
        store = self.window.store
        if (samples := Samples.of(store, limit, [(self.window.start, self.window.until)], store.span())) is None:
            return None
        reading = OfSamples.of(samples, samples.figure(), self.contents, delays=delays)
        reading = replace(reading, faults=self.contents.faults, others=self.goal.limits)
        return decide(replace(reading, outcome=outcome or reading.outcome), Caller.CAPACITY, causes).why
