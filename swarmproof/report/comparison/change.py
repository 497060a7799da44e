"""A limit of `compare --fail-if`, and its outcome."""

import math
import re
from dataclasses import asdict, dataclass
from typing import Any, Final

from swarmproof.judge.limit_language.limits import SUBJECT
from swarmproof.judge.limit_language.statistics import (
    ANY_PERCENTILE,
    STATISTICS,
    Statistic,
    find_statistic,
    statistic_named,
)

_FORM: Final = re.compile(rf"{SUBJECT}\s*(?P<sign>[<>])\s*(?P<number>[+-]\s*[0-9]+(?:\.[0-9]+)?)\s*%\s*")
EXAMPLE: Final = "'p99{GET /} > +10%'"

FAILED: Final = "FAILED"
KEPT: Final = "kept"
UNKNOWN: Final = "unknown"

_NOT_IN_JSON: Final = ("above", "is_awaited", "shortage", "tells_changed_ends")


class GateError(ValueError):
    """A limit that cannot be read, or is about nothing; one sentence."""


@dataclass(frozen=True, slots=True)
class Change:
    """How much a figure may change. `by` is a part of the base's, or, of a ratio, what is added to it."""

    text: str
    metric: str
    operation: str | None
    above: bool
    by: float
    #: The metric and the operation as they were written.
    subject: str

    @property
    def statistic(self) -> Statistic:
        """The row that `metric` names."""
        return statistic_named(self.metric)

    def limit(self, base: float) -> float:
        if self.statistic.is_ratio:
            return base + self.by
        return base * (1 + (self.by if base >= 0 else -self.by))

    def exceeded(self, base: float, measured: float) -> bool:
        return measured > self.limit(base) if self.above else measured < self.limit(base)

    def is_suspected(self, found: NameOutcome) -> bool:
        """Whether the whole runs or the paired change put a name beyond the limit, clearly or not."""
        paired = found.interval.paired if found.interval else None
        if paired is not None and (paired > self.by if self.above else paired < self.by):
            return True
        return found.base is not None and found.run is not None and self.exceeded(found.base, found.run)


@dataclass(frozen=True, slots=True)
class Interval:
    """A measured change and its ends, in the unit of `Change.by`. Each may be infinite."""

    #: Between the figures of the whole runs.
    change: float
    low: float
    high: float
    #: For a percentile of paired runs: the median change within the same period. The interval always includes it.
    paired: float | None = None

    @property
    def is_widened(self) -> bool:
        """Whether an end was moved out to the change of the whole runs."""
        return bool(self.change) and self.change in (self.low, self.high)


@dataclass(frozen=True, slots=True)
class Shortage:
    """A figure that more requests could decide: it needs about `factor` times its `count`, which may be infinite."""

    #: The request name, or "" for the subject of the limit.
    name: str
    count: int
    factor: float
    #: Whether its noise is not known yet, so that it may need much more.
    is_least: bool


@dataclass(frozen=True, slots=True)
class NameOutcome:
    """What became of a limit for one request name. `text` follows the name, and `count` is [base, run]."""

    name: str
    outcome: str
    text: str
    base: float | None
    run: float | None
    count: tuple[int, int]
    #: That of the limit: whether a rise is the worse direction.
    above: bool
    interval: Interval | None = None
    #: For a name of paired runs that was not compared: whether a longer load would change that.
    is_awaited: bool = False
    #: Whether `text` says that its requests now end elsewhere.
    tells_changed_ends: bool = False

    @property
    def worsening(self) -> float:
        """The change towards the limit, paired if it can be; 0 without an interval."""
        change = (self.interval.paired or self.interval.change) if self.interval else 0.0
        return change if self.above else -change


@dataclass(frozen=True, slots=True)
class Outcome:
    """What became of one limit: FAILED, KEPT or UNKNOWN, in words, and the figures if both runs have them."""

    limit: str
    outcome: str
    text: str
    base: float | None = None
    run: float | None = None
    #: For `*`, all names. For a limit without a name, those that got clearly worse.
    names: tuple[NameOutcome, ...] = ()
    interval: Interval | None = None
    #: The greatest, if the outcome is UNKNOWN for lack of data.
    shortage: Shortage | None = None
    #: Whether `text` says that some requests now end elsewhere.
    tells_changed_ends: bool = False

    @property
    def label(self) -> str:
        """For display; `outcome` is the value in JSON."""
        return "passed" if self.outcome == KEPT else self.outcome

    def worst_names(self) -> list[NameOutcome]:
        """Return the names that failed, the open ones and then the others, each with the worst change first."""

        def rank(found: NameOutcome) -> tuple[bool, bool, float]:
            return found.outcome == FAILED, found.outcome == UNKNOWN, found.worsening

        return sorted(self.names, key=rank, reverse=True)

    def to_json(self) -> dict[str, Any]:
        return asdict(self, dict_factory=_json_object)


def _json_object(fields: list[tuple[str, Any]]) -> dict[str, Any]:
    return {
        key: None if value in (math.inf, -math.inf) else value
        for key, value in fields
        if key not in _NOT_IN_JSON and (value or key not in ("names", "interval"))
    }


class Objection(Outcome):
    """What keeps paired runs from passing, apart from their figures. `limit` is a label; `text` quotes nothing."""


def read_change(text: str) -> Change:
    """`p99 > +10%`, `rate < -5%`, `fail_ratio{GET /} > +0.1%`. Errors: GateError."""
    match = _FORM.fullmatch(text)
    if match is None:
        raise GateError(f"cannot read {text!r}: expected a metric, > or <, and a signed change, such as {EXAMPLE}")
    metric, by = match["metric"].lower(), float(match["number"].replace(" ", "")) / 100
    if (statistic := find_statistic(metric)) is None or not statistic.is_comparable:
        choices = ", ".join(row.name for row in STATISTICS.values() if row.is_comparable)
        raise GateError(f"unknown metric {metric!r} in {text!r}; choose from {ANY_PERCENTILE}, {choices}")
    above = match["sign"] == ">"
    if above != (by >= 0) and by:
        raise GateError(f"{text!r} would fail runs that did not change; write > with + and < with -")
    if statistic.is_ratio and abs(by) >= 1:
        raise GateError(f"{text!r} can never fail: a ratio changes by percentage points, so write one such as +0.5%")
    if by <= -1:
        raise GateError(f"{text!r} can never fail: no figure falls by more than 100%")
    operation = match["operation"]
    if statistic.is_of_outages and operation is not None:
        raise GateError(f"{text!r}: {metric} applies to the whole run and takes no operation")
    subject = text[: match.start("sign")].strip()
    return Change(text.strip(), metric, operation.strip() if operation is not None else None, above, by, subject)
