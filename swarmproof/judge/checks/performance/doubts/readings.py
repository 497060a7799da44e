"""What a caller knows about a limit when it asks for a decision. Each row of the table needs one of these classes."""

from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from enum import Flag, auto
from typing import TYPE_CHECKING, NamedTuple, Self

from swarmproof.core.message import Message
from swarmproof.judge.checks.performance.evidence import Measured, tolerated_wait_s
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.checks.performance.stalled_limits import Delays
from swarmproof.judge.limit_language.limits import Limit, Result, Stretch
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.run_info import RunInfo

if TYPE_CHECKING:
    from swarmproof.judge.case import Case
    from swarmproof.judge.checks.delivery.undelivered import EmptyArrivals
    from swarmproof.judge.checks.performance.query_periods import Period
    from swarmproof.records.prometheus import QueryAnswer, Series
    from swarmproof.records.promql import Reach


class Outcome(Flag):
    """What became of a limit. Only the table combines them."""

    MET = auto()
    MISSED = auto()
    #: It has no figure. A threshold counts as missed then.
    UNMEASURED = auto()
    UNKNOWN = auto()

    @classmethod
    def of_figure(cls, limit: Limit, measured: float | None) -> Outcome:
        return cls.UNMEASURED if measured is None else cls.MET if limit.holds(measured) else cls.MISSED

    @classmethod
    def of(cls, result: Result) -> Outcome:
        if result.holds is False:
            return cls.UNMEASURED if result.measured is None else cls.MISSED
        return cls.MET if result.holds else cls.UNKNOWN


class RunSoFar(NamedTuple):
    """The records of a load that is still running."""

    latency: LatencyStore
    info: RunInfo


@dataclass(frozen=True)
class Reading:
    #: What the figure alone says.
    outcome: Outcome
    measured: float | None


@dataclass(frozen=True)
class OfLimit(Reading):
    """The limit itself, with its name and its stage."""

    limit: Limit


@dataclass(frozen=True)
class OfRun(Reading):
    limit: Limit
    run: Measured

    @property
    def store(self) -> LatencyStore:
        return self.run.latency or LatencyStore()


@dataclass(frozen=True)
class OfSamples(OfRun):
    """The samples of all requests, or of one name, class, task or metric."""

    samples: Samples
    #: Measures them, and what they might have been.
    figure: Callable[[Samples], float | None] = Samples.figure
    #: The delays of the generator that may excuse a miss. By default all do, and the message says which.
    delays: Delays | None = None
    #: The faults and spikes that explain long waits, and the limits of the test, which may bound those.
    faults: Sequence[FaultRecord] = ()
    others: Sequence[Limit] = ()

    @classmethod
    def of(
        cls,
        samples: Samples,
        measured: float | None,
        run: Measured,
        figure: Callable[[Samples], float | None] = Samples.figure,
        delays: Delays | None = None,
    ) -> Self:
        return cls(Outcome.of_figure(samples.limit, measured), measured, samples.limit, run, samples, figure, delays)

    def tolerated_s(self, period_s: float) -> float:
        return tolerated_wait_s(self.run, self.samples, period_s)


@dataclass(frozen=True)
class OfLoad(OfRun):
    """The load under which a limit of any kind was measured."""

    #: Says that the whole run did not send its rate.
    throttled: Message | None = None
    #: The classes whose arrivals without a request concern the limit.
    empty: Sequence[EmptyArrivals] = ()
    #: The measured seconds of a step of `capacity`.
    step: Stretch | None = None

    @property
    def seconds(self) -> Stretch | None:
        """None stands for the whole measured period."""
        return self.limit.stage.seconds if self.limit.stage else self.step


@dataclass(frozen=True)
class OfNames(Reading):
    """A limit on `*`: the same limit on each name that has a figure."""

    limits: Mapping[str, Limit]
    result_of: Callable[[Limit], Result]


@dataclass(frozen=True)
class OfRecovery(Reading):
    """A limit on the recovery time. `measured` is the upper bound of that."""

    limit: Limit
    case: Case
    at_least_s: float | None
    #: The request names whose failures a threshold limits. None stands for all.
    limited_failures: set[str | None]


@dataclass(frozen=True)
class OfResends(Reading):
    """A limit on the share of resends. `measured` has all `count` of them, and `least` only the certain ones."""

    limit: Limit
    least: float
    count: int
    #: The others, by why the limit may not apply to them.
    doubtful: Counter[str]


@dataclass(frozen=True)
class OfMemory(Reading):
    """A limit on the peak memory of a service."""

    limit: Limit
    #: By the name of each instance that lacks samples, the longest time without one. None if it has none at all.
    gaps_s: Mapping[str, float | None]
    #: Why the file of the samples cannot be trusted, or "".
    damage: str = ""


@dataclass(frozen=True)
class OfClasses(Reading):
    """A limit `without faults`: the same limit on each class whose server had none."""


@dataclass(frozen=True)
class OfAnswer(Reading):
    """What Prometheus answered to the query of a limit, before any series is measured."""

    #: None if the run has not stored one.
    answer: QueryAnswer | None
    period: Period


@dataclass(frozen=True)
class OfSeries(Reading):
    """One series of a Prometheus query. `measured` is the figure of the values whose whole reach lies in the period."""

    limit: Limit
    answer: QueryAnswer
    series: Series
    period: Period
    reach: Reach
    #: The same with the values that reach beyond it. They alone show its first seconds.
    figure_with_edges: float | None
    #: The number of values behind `measured`, and the largest of any series of the answer.
    scrapes: int
    most_scrapes: int

    @property
    def misses(self) -> bool:
        return self.outcome is Outcome.MISSED

    @property
    def is_missed_by_one(self) -> bool:
        """Whether further values could not undo its miss."""
        return self.misses and (
            self.limit.statistic.is_greatest if self.limit.is_upper else self.limit.statistic.is_least
        )


# A comparison belongs to the reports, which the judge cannot import. So `report.comparison.doubts` implements the
# finders of its rows. Each returns its reason, or "".


class OfTwoRuns(Reading, ABC):
    """A whole limit of `compare --fail-if`."""

    @abstractmethod
    def why_doubtful_samples_matter(self) -> str: ...

    @abstractmethod
    def why_tasks_matter(self) -> str: ...

    @abstractmethod
    def why_run_is_unproven(self) -> str: ...

    @property
    @abstractmethod
    def name(self) -> str | None:
        """What stands in the limit's braces."""


class OfTwoFigures(Reading, ABC):
    """One figure of both runs: that of a limit without `*`, or of one name of a limit with it."""

    @abstractmethod
    def why_stalls_matter(self) -> str: ...

    @abstractmethod
    def why_lateness_matters(self) -> str: ...

    @abstractmethod
    def why_machine_matters(self) -> str: ...

    @abstractmethod
    def why_redirects_matter(self) -> str: ...

    @abstractmethod
    def why_changed_ends_matter(self) -> str: ...

    @abstractmethod
    def why_open_waits_matter(self) -> str: ...

    @abstractmethod
    def why_untimed_calls_matter(self) -> str: ...


class OfComparedLimit(OfTwoRuns, OfTwoFigures):
    """A limit without `*`."""

    @abstractmethod
    def why_missing_values_matter(self) -> str: ...

    @abstractmethod
    def why_refused_calls_matter(self) -> str: ...

    @abstractmethod
    def why_failures_matter(self) -> str: ...


class OfComparedName(OfTwoFigures):
    """One name of a limit with `*`. If it is too rare to compare, it is UNMEASURED."""

    @abstractmethod
    def why_folded_names_matter(self) -> str: ...

    @abstractmethod
    def why_lost_requests_matter(self) -> str: ...
