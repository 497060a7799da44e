"""What the table of doubts means for a step: by their cause, doubts fail it, leave it undecided, or excuse a miss."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Final

from swarmproof.core.message import Message
from swarmproof.judge.checks.delivery.undelivered import EmptyArrivals, empty_arrivals
from swarmproof.judge.checks.performance.doubts import Caller, Cause, OfLoad, OfNames, OfSamples, Outcome, decide
from swarmproof.judge.checks.performance.doubts.decision import ANY_CAUSE
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.checks.performance.stalled_limits import Delays
from swarmproof.judge.kinds.spelling import spell_for_search
from swarmproof.judge.limit_language.limits import Limit, Result
from swarmproof.judge.limit_language.selectors import expanded, is_each, limit_on, limits_by_name
from swarmproof.records.breakdown.stage_period import StagePeriod
from swarmproof.report.contents import Contents
from swarmproof.supervisor.search.capacity.goal import DEFAULT_FAILURES, Goal
from swarmproof.supervisor.search.capacity.window import Breach, MeasuredWindow, name_of

#: Of the doubts about a figure's samples, those that fail a step, and those that leave it undecided.
FAILING: Final = Cause.WAITS | Cause.UNRECORDED
UNDECIDED: Final = ~(FAILING | Cause.GENERATOR)


@dataclass(frozen=True)
class StepLimits:
    """The limits of a search in the measured seconds of one step."""

    goal: Goal
    window: MeasuredWindow
    contents: Contents
    #: The same seconds, if the run has others. Only what hung or was missing in them then counts.
    period: StagePeriod | None = None
    _readings: dict[Limit, OfSamples | None] = field(default_factory=dict, init=False)

    def unproven(self) -> Iterator[Breach]:
        """Yield the limits that were met only without what hung, or left no time. They fail the step."""
        for limit in self.goal.limits:
            for one in self._parts(limit):
                if why := self._why(one, FAILING, Outcome.MET):
                    yield Breach(name_of(limit), why.text if one == limit else f"{one.left}: {why.text}")
        if rest := self.window.default_samples(self.goal):
            reading = replace(self._read(rest), outcome=Outcome.MET)
            if why := _doubt_on(reading, FAILING):
                yield Breach(name_of(DEFAULT_FAILURES), why.text)

    def why_undecided(self, breaches: Sequence[Breach]) -> str:
        """Return why the step is undecided; "" if it is not, or if it has failed anyway."""
        found = dict(self._of_samples())
        if breaches:
            return found[breaches[0].limit] if all(breach.limit in found for breach in breaches) else ""
        return next(iter(found.values()), "") or next(self._of_whole_limits(), "")

    def excused(self, delays: Delays) -> set[str]:
        """Return the limits whose miss the generator's delays can explain; for `*`, that of every name."""
        return {
            name_of(limit)
            for limit in self._limits
            if all(self._why(one, Cause.GENERATOR, Outcome.MISSED, delays) for one in self._missed(limit) or [limit])
        }

    @cached_property
    def empty(self) -> list[EmptyArrivals]:
        """The classes whose tasks sent nothing. The result is a rate of all, whichever the limits name."""
        seconds = self.period.seconds if self.period else None
        return list(empty_arrivals(self.contents.latency, self.contents.info, seconds))

    @cached_property
    def _limits(self) -> list[Limit]:
        return list(dict.fromkeys((*self.goal.limits, self.goal.failure_limit)))

    def _parts(self, limit: Limit) -> list[Limit]:
        """Some failures and waits have no name, so `*` also stands for all requests together."""
        store = self.window.store
        return [*expanded(store, limit), limit_on(store, limit, "")] if is_each(store, limit) else [limit]

    def _missed(self, limit: Limit) -> list[Limit]:
        return [one for one in expanded(self.window.store, limit) if self._result_of(one).holds is False]

    def _of_samples(self) -> Iterator[tuple[str, str]]:
        """Yield the name of each limit in doubt, with the reason. One name of `*` can miss it for certain."""
        for limit in self._limits:
            doubts = {one: why for one in self._parts(limit) if (why := self._why(one, UNDECIDED))}
            if doubts and doubts.keys() >= set(self._missed(limit)):
                one, why = next(iter(doubts.items()))
                yield name_of(limit), f"{one.left} is unknown: {why.text}"

    def _of_whole_limits(self) -> Iterator[str]:
        """Yield the doubts about the names and the load of the limits, all of which were met."""
        store, seconds = self.window.store, (self.window.start, self.window.end)
        for limit in self._limits:
            names = limits_by_name(store, limit) if is_each(store, limit) else {}
            of_names = OfNames(Outcome.MET, None, names, self._result_of)
            of_load = OfLoad(
                Outcome.MET, None, replace(limit, stage=self.period), self.contents, empty=self.empty, step=seconds
            )
            for reading in (of_names, of_load):
                if why := _doubt_on(reading):
                    yield f"{limit.left} is unknown: {why.text}"

    def _reading(self, limit: Limit) -> OfSamples | None:
        if limit not in self._readings:
            samples = self.window.samples(limit)
            self._readings[limit] = self._read(samples) if samples else None
        return self._readings[limit]

    def _read(self, samples: Samples) -> OfSamples:
        samples = replace(samples, limit=replace(samples.limit, stage=self.period))
        reading = OfSamples.of(samples, samples.figure(), self.contents)
        return replace(reading, faults=self.contents.faults, others=self.goal.limits)

    def _result_of(self, limit: Limit) -> Result:
        measured = reading.measured if (reading := self._reading(limit)) else None
        return Result(measured, None if measured is None else limit.holds(measured), Message(limit.left))

    def _why(
        self, limit: Limit, causes: Cause, outcome: Outcome | None = None, delays: Delays | None = None
    ) -> Message | None:
        """A step has its own rules for a miss, so their `outcome` may take the place of the figure's."""
        if (reading := self._reading(limit)) is None:
            return None
        return _doubt_on(replace(reading, outcome=outcome or reading.outcome, delays=delays), causes)


def _doubt_on(reading: OfSamples | OfNames | OfLoad, causes: Cause = ANY_CAUSE) -> Message | None:
    """Return the doubt, with the options of a search in its advice."""
    why = decide(reading, Caller.CAPACITY, causes).why
    if why is None or not why.next_step:
        return why
    step = spell_for_search(why.next_step)
    return Message(why.sentence, step, why.details.replace(why.next_step, step))
