"""How a threshold is written, parsed and stored.

    p99{envelope echo} < 5ms                     the whole run
    p99{kv append} during faults < 500ms         before | during | after faults: a phase of the run
    fail_ratio without faults <= 0               each user class whose server had no fault
    fail_ratio over 10s < 1%                     every sliding window of ten seconds; the worst one counts
    fail_ratio over 10s < 5% abort               and end the run as soon as it is missed
    mean{tokens per second} > 20                 a metric or group, in place of a request name
    p95{class:Shopper} < 300ms                   or a task, a stage, {*} or several: see `selector_syntax`
    recovery < 3s · rate > 1000 · memory{app} < 50MB

Left of the sign stands what is measured, right of it the limit. `Plan.thresholds` and run.json store the list of limits
as a table of these two parts (`limit_table`), which every release reads in full.
"""

import math
import re
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, NamedTuple

from swarmproof.core.message import Message
from swarmproof.core.redaction import HIDDEN
from swarmproof.judge.limit_language.limit_names import REQUEST_PREFIX, find_metric, name_note
from swarmproof.judge.limit_language.selector_syntax import parse_selector
from swarmproof.judge.limit_language.statistics import (
    ANY_PERCENTILE,
    MAX,
    MIN,
    STATISTICS,
    Better,
    Statistic,
    Unit,
    find_statistic,
    statistic_named,
)
from swarmproof.judge.wording import lasting_s
from swarmproof.records.durations import UNITS_S, parse_duration_s
from swarmproof.records.measurements.latency import LatencyStore

if TYPE_CHECKING:
    from swarmproof.records.breakdown.stage_period import StagePeriod

#: Seconds [start, end) of the monotonic clock.
Stretch = tuple[int, int]

BEFORE: Final = "before"
DURING: Final = "during"
AFTER: Final = "after"
PHASES: Final = (BEFORE, DURING, AFTER)

#: For the requests that no limit of the user covers, and its name in results.
DEFAULT_LIMIT: Final = "fail_ratio < 1%"
DEFAULT_NAME: Final = f"{DEFAULT_LIMIT} (default)"

#: Histograms are kept by the second; a window of an hour is the run.
MAX_WINDOW_S: Final = 3600

#: From here on, a response time without a unit is more likely meant in milliseconds, as in Locust and k6.
_LEAST_UNCLEAR_S: Final = 10
#: The usual name of an HTTP request: a path, with or without its method.
_PATH: Final = re.compile(r"(?:[A-Z]+ )?/")

_EXTREMES: Final = {"p0": MIN.name, "p100": MAX.name}

#: A metric and a request name. The name may contain anything and ends at the last brace, unless a second limit follows.
SUBJECT: Final = (
    r"\s*(?P<metric>[a-zA-Z_]+[0-9.]*)\s*"
    rf"(?:\{{(?P<operation>(?s:(?!\}}[^{{}}]*[\s,;](?:p[0-9.]+|{'|'.join(STATISTICS)})\s*\{{).)*)\}})?"
)
_GAP: Final = r"(?:\s+|(?<=\}))"
_LEFT = re.compile(
    rf"{SUBJECT}(?:{_GAP}(?ai:(?P<phase>before|during|after)|(?P<without>without))\s+(?ai:faults))?"
    rf"(?:{_GAP}(?ai:over)\s*(?P<window>[^{{}}]+))?\s*"
)
_RIGHT = re.compile(r"\s*(?P<sign>[<>]=?)\s*(?P<amount>[-+0-9.].*?)(?P<abort>\s+(?ai:abort))?\s*")
_AMOUNT = re.compile(r"(?P<number>-?[0-9.]+(?:e[-+]?[0-9]{1,2})?)\s*(?P<unit>us|ms|s|min|%|/\s*s)?")
_BARE = re.compile(r"[<>]=?\s*[-+0-9._eE]+(?:\s+abort)?")
_WHOLE = re.compile(r"\s*(\S.*?)\s*([<>]=?)\s*([^<>\s][^<>]*?)\s*", re.DOTALL)
# After this, a semicolon is no longer part of a request name.
_AFTER_NAME = re.compile(r"\}[^{}<>]*[<>]=?\s*[-+0-9.][^{}<>]*$")
_UNITS: Final[dict[str | None, float]] = {None: 1.0, "%": 0.01, "/s": 1.0}
_UNITS.update(UNITS_S.items())
_UNITS_BYTES: Final = {"B": 1, "kB": 1e3, "KB": 1e3, "MB": 1e6, "GB": 1e9, "KiB": 2**10, "MiB": 2**20, "GiB": 2**30}
_UNITS.update(_UNITS_BYTES.items())
#: By spelling. `Mb` is left out, because it means megabits.
_SIZE_UNITS: Final = {spelling: unit for unit in _UNITS_BYTES for spelling in (unit.lower(), unit.upper(), unit)}
_SIZE = re.compile(rf"(?P<number>[0-9]{{1,15}}(?:\.[0-9]+)?)\s*(?P<unit>{'|'.join(_SIZE_UNITS)})")
_MINUTES_OR_MILLIONS = re.compile(r"(?P<number>[-+0-9._]+)\s*M")


class ThresholdError(ValueError):
    """A limit that cannot be read; one sentence."""


@dataclass(frozen=True, slots=True)
class Limit:
    """One threshold. `value` in seconds or bytes, a share of 1 or a number per second; `unit` as it was written."""

    left: str
    right: str
    metric: str
    operation: str | None
    phase: str | None
    window_s: int | None
    sign: str
    value: float
    unit: str | None
    aborts: bool
    #: Whether it applies to each user class whose server had no fault, and to no other request.
    is_without_faults: bool = False
    #: Once `stages.locate` has found it in a run. `operation` then has only the other parts of the selector.
    stage: StagePeriod | None = None

    @property
    def statistic(self) -> Statistic:
        """The row that `metric` names."""
        return statistic_named(self.metric)

    @property
    def needs_a_fault(self) -> bool:
        return self.statistic.is_of_outages or self.phase is not None

    @property
    def is_upper(self) -> bool:
        return self.sign in ("<", "<=")

    @property
    def percent(self) -> float | None:
        return self.statistic.percent

    @property
    def is_of_distribution(self) -> bool:
        return self.statistic.is_of_distribution

    @property
    def bounds_waits(self) -> bool:
        """Whether one more long wait could bring it nearer to being missed."""
        return self.is_upper and self.is_of_distribution and not self.statistic.is_least

    @property
    def accepts_times(self) -> bool:
        """Whether it `bounds_waits`, and its value is a time that a request may take. That of a spread is none."""
        return self.bounds_waits and self.statistic.is_ordered

    @property
    def awaits_total(self) -> bool:
        """Whether it demands a total that only the whole run can reach."""
        return self.statistic.is_total and not self.is_upper and self.window_s is None

    def holds(self, measured: float) -> bool:
        return {
            "<": measured < self.value,
            "<=": measured <= self.value,
            ">": measured > self.value,
            ">=": measured >= self.value,
        }[self.sign]

    def worst(self, measured: Sequence[float]) -> float:
        """The one of several that is nearest to missing the limit, or furthest beyond it."""
        return max(measured) if self.is_upper else min(measured)

    def show(self, measured: float, store: LatencyStore | None = None, *, remark: str = "") -> str:
        """Describe the measured value, with its `remark`, beside the limit. `store` shows what its name refers to."""
        is_time = self.statistic.can_be_time and not (store and find_metric(store, self.operation))
        seconds = " (in seconds)" if self.unit is None and is_time else ""
        note = name_note(store, self.operation) if store else ""
        note += f" ({self.stage})" if self.stage else ""
        return f"{self.left} is {self.in_unit(measured)}{remark}, the limit is {self.right}{seconds}{note}"

    def explain_direction(self, measured: float) -> str:
        """Return the next step if a rate was too high, or a time or ratio too low, and otherwise "".

        It is not for a script's metric, whose good direction is unknown.
        """
        forbidden = Better.HIGHER if self.is_upper else Better.LOWER
        if self.statistic.better is not forbidden:
            return ""
        bound, sign = ("a lower", ">") if self.is_upper else ("an upper", "<")
        return (
            f"a threshold states what must hold: this one requires {self}, and the value was "
            f"{self.in_unit(measured)}; for {bound} limit, write {sign}"
        )

    def in_unit(self, measured: float) -> str:
        """Return a time as all others are written, and otherwise four digits in the limit's unit.

        There are more digits if they are needed to show on which side of the limit the value is.
        """
        if self.unit in UNITS_S and self.statistic.can_be_time and 1e-6 <= measured < math.inf:
            time = f"{measured:.2f} s" if self.statistic.is_of_outages else lasting_s(measured)
            digits, unit = time.split()
            rounded = round(float(digits) * UNITS_S[unit], 9)
            if rounded != round(self.value, 9) and self.holds(rounded) == self.holds(measured):
                return time
        number, bound = (float(f"{one / _UNITS[self.unit]:.15g}") for one in (measured, self.value))
        candidates = (float(f"{number:.{digits}g}") for digits in range(4, 16))
        shown = next(
            (one for one in candidates if (one < bound, one > bound) == (number < bound, number > bound)), number
        )
        return f"{shown:.15g}{' ' * (self.unit in UNITS_S)}{self.unit or ''}"

    def __str__(self) -> str:
        return f"{self.left} {self.right}"


class Result(NamedTuple):
    """What became of one limit. `holds` is None if the run cannot decide it."""

    measured: float | None
    holds: bool | None
    message: Message
    #: For a limit that holds: why that shows little, as the rest of a sentence, and a line for `not_checked`.
    weakness: str = ""
    omission: str = ""
    #: For a limit on `*`: the requests that miss it, the worst first.
    requests: tuple[str, ...] = ()

    @classmethod
    def unknown(cls, limit: Limit, why: Message, measured: float | None = None) -> Result:
        return cls(measured, None, why.with_prefix(f"{limit.left} is unknown: "))


def read_limit(left: str, right: str) -> Limit:
    """Parse a limit that a user has written. Errors: ThresholdError."""
    limit = parse(left, right)
    if why := misfit(limit):
        raise ThresholdError(f"{limit}: {why}")
    if (unclear := unclear_time(limit)) and _is_on_requests(limit):
        raise ThresholdError(f"{limit}: {unclear.text}")
    return limit


def unclear_time(limit: Limit) -> Message | None:
    """Ask for a unit that the limit needs if it is on response times; None if it needs none."""
    if not limit.is_of_distribution or not _BARE.fullmatch(limit.right) or limit.value < _LEAST_UNCLEAR_S:
        return None
    number = f"{limit.value:.15g}"
    return Message("a response time needs a unit", f"write {number}ms for milliseconds, or {number}s for seconds")


def _is_on_requests(limit: Limit) -> bool:
    """Whether its braces alone show that. Any other name may be that of a metric or a query."""
    selector = parse_selector(limit.operation)
    name = selector.name if selector else limit.operation
    return (
        not name or bool(selector and selector.user_class) or name.startswith(REQUEST_PREFIX) or bool(_PATH.match(name))
    )


def misfit(limit: Limit) -> str:
    """Return why the limit's unit or size does not fit its figure, with a remedy; "" if it fits."""
    number, statistic = limit.value / _UNITS[limit.unit], limit.statistic
    if statistic.unit is Unit.SHARE:
        if limit.unit not in (None, "%"):
            return f"{limit.metric} is a share of the requests; write it as 1% or 0.01"
        if limit.value > 1:
            meant = f"; for {number:g} per cent write {number:g}%" if limit.unit is None and number <= 100 else ""
            return f"a ratio is at most 1, or 100%{meant}"
    elif statistic.is_rate:
        if limit.unit not in (None, "/s"):
            share = "'fail_ratio < 5%' limits a share, as does the mean of a Metric of booleans"
            other = share if limit.unit == "%" else "'p99 < 100ms' limits a time"
            return f"{limit.metric} is in requests per second; write it as {number:g}/s ({other})"
    elif statistic.counts_samples and limit.unit is not None:
        return f"{limit.metric} has no unit; write it as {number:g}"
    elif statistic.needs_metric and not limit.operation:
        return f"{limit.metric} needs the name of a Metric, such as '{limit.metric}{{tokens}} > 1000'"
    elif limit.awaits_total and limit.aborts:
        return f"a {limit.metric} begins at 0, so a lower limit can only abort with a window, such as 'over 10s'"
    elif statistic.is_average and limit.operation and limit.unit == "%":
        return ""  # only the run shows whether the name is that of a share
    elif limit.unit in ("%", "/s"):
        if limit.operation:
            return (
                f"this limit cannot be in {limit.unit}; write {number:g} for a metric, whatever its unit's label, "
                f"or {number:g}ms or {number:g}s for a time"
            )
        return f"{limit.metric} is a time; write it as {number:g}ms or {number:g}s"
    return ""


def parse(left: str, right: str) -> Limit:
    """As `read_limit`, but with any unit, as earlier releases stored them. Errors: ThresholdError."""
    subject, bound = _matches(left, right)
    left, metric, aborts = left.strip(), subject["metric"].lower(), bool(bound["abort"])
    phase = subject["phase"] and subject["phase"].lower()
    if aborts:
        right = right[: bound.start("abort")] + bound["abort"].lower()
    operation = subject["operation"] and subject["operation"].strip()
    metric = _EXTREMES.get(metric, metric)
    if (statistic := find_statistic(metric)) is None:
        raise ThresholdError(f"there is no metric {metric}; there are {ANY_PERCENTILE}, {', '.join(STATISTICS)}")
    _check_scope(statistic, operation, is_of_a_period=bool(phase or subject["window"] or aborts))
    _check_phase(left, statistic, phase, aborts=aborts)
    is_without_faults = bool(subject["without"])
    if is_without_faults and (operation or aborts or statistic.unit is not Unit.SHARE):
        raise ThresholdError(
            f"{left}: `without faults` is for a ratio without a name, and cannot abort; "
            "write it like 'fail_ratio without faults <= 0%'"
        )
    value, unit = _amount(bound["amount"], left, statistic)
    if value < 0 and not (statistic.can_be_time and operation):
        raise ThresholdError(f'cannot read the limit "{right}" of {left}: only that of a metric can be negative')
    window_s = _window_s(subject["window"], left) if subject["window"] else None
    sign = bound["sign"]
    return Limit(left, right.strip(), metric, operation, phase, window_s, sign, value, unit, aborts, is_without_faults)


def _matches(left: str, right: str) -> tuple[re.Match[str], re.Match[str]]:
    """Split both sides into their parts."""
    if re.match(r"\s*[0-9.][^<>{}]*[<>]", left):
        raise ThresholdError("write a range as two limits, such as 'rate > 1000' and 'rate < 5000'")
    subject, bound = _LEFT.fullmatch(left), _RIGHT.fullmatch(right)
    if subject is None and re.search(r"[<>][^{}]*,", left):
        raise ThresholdError("separate limits with a semicolon; a comma separates the parts of a selector")
    if subject is None:
        raise ThresholdError(f'cannot read "{left}": write a metric and an operation, such as "p99{{kv append}}"')
    if bound is None:
        raise ThresholdError(
            f'cannot read the limit "{right}" of {left}: write an operator and a number, such as "< 50ms"'
        )
    return subject, bound


def _check_scope(statistic: Statistic, operation: str | None, *, is_of_a_period: bool) -> None:
    """Refuse a name or a period for a statistic that only a service, or the whole run, has."""
    metric = statistic.name
    if statistic.is_of_service and not operation:
        raise ThresholdError(f"{metric} needs the name of a service, such as '{metric}{{app}} < 50MB'")
    if (statistic.is_of_outages or statistic.is_of_resends) and operation:
        raise ThresholdError(f"{metric} applies to the whole run: it has no operation")
    if is_of_a_period and not statistic.is_of_samples:
        raise ThresholdError(f"{metric} applies to the whole run: it has no phase or window, and cannot abort")


def _check_phase(left: str, statistic: Statistic, phase: str | None, *, aborts: bool) -> None:
    if statistic.is_unordered and phase == DURING:
        raise ThresholdError(
            f"{left}: {statistic.name} needs to know exactly which requests met a fault, and the records do not; "
            "limit a percentile during faults"
        )
    if aborts and phase:
        raise ThresholdError(f"{left}: a phase is evaluated after the run, so it cannot abort the run")


def _amount(text: str, left: str, statistic: Statistic) -> tuple[float, str | None]:
    """The value of a limit, and the unit in which measurements are shown beside it."""
    is_size = statistic.unit is Unit.BYTES
    if plain := _SIZE.fullmatch(text) if is_size else _AMOUNT.fullmatch(text.lower()):
        unit = _SIZE_UNITS[plain["unit"]] if is_size else plain["unit"] and "".join(plain["unit"].split())
        try:
            return float(plain["number"]) * _UNITS[unit], unit
        except ValueError as error:
            raise ThresholdError(f'"{plain["number"]}" in the limit of {left} is not a number') from error
    if is_size:
        units = ", ".join(_UNITS_BYTES)
        raise ThresholdError(f'cannot read the limit "{text}" of {left}: write a size such as "< 50MB", in {units}')
    if statistic.can_be_time and (unclear := _MINUTES_OR_MILLIONS.fullmatch(text)):
        number = unclear["number"]
        raise ThresholdError(
            f'the limit "{text}" of {left} is ambiguous; write {number}min for minutes, or {number}e6 for millions'
        )
    if is_time := statistic.can_be_time:
        with suppress(ValueError):
            return parse_duration_s(text), next(filter(text.lower().endswith, UNITS_S), None)
    example = '"< 50ms" or "< 1m30s"' if is_time else '"< 1%" or "> 100/s"'
    if re.search("[<>]", text):
        raise ThresholdError(f'a range is a list of two limits, such as {left} = ["> 1000", "< 5000"]')
    raise ThresholdError(f'cannot read the limit "{text}" of {left}: write an operator and a number, such as {example}')


def _window_s(text: str, left: str) -> int:
    try:
        window_s = round(parse_duration_s(text), 9)
    except ValueError as error:
        raise ThresholdError(f'cannot read "{left}": {error}') from None
    if not (1 <= window_s <= MAX_WINDOW_S and window_s.is_integer()):
        raise ThresholdError(f"the window of {left} must be from 1s to {MAX_WINDOW_S}s, in whole seconds")
    return int(window_s)


def split_limit(text: str) -> tuple[str, str]:
    """What is measured and its limit, of one text such as `p99{envelope echo}<5ms`. Errors: ThresholdError."""
    left, right = sides_of(text)
    try:
        read_limit(left, right)
    except ThresholdError as error:
        raise ThresholdError(f"{text!r}: {error}") from None
    return left, right


def sides_of(text: str) -> tuple[str, str]:
    """As `split_limit`, without reading the two sides. Errors: ThresholdError."""
    if (match := _WHOLE.fullmatch(text)) is None:
        raise ThresholdError(f"{text!r} is not a limit; write it like 'p99{{kv append}}<50ms' or 'recovery<3s'")
    return match[1], f"{match[2]} {match[3]}"


def split_limits(text: str) -> dict[str, str]:
    """The table of several limits between `;` or in lines of their own. Errors: ThresholdError."""
    parts = [""]
    for piece in re.split(r"([;\n])", text):
        if piece in (";", "\n") and ("{" not in parts[-1] or _AFTER_NAME.search(parts[-1])):
            parts.append("")
        else:
            parts[-1] += piece
    return limit_table(split_limit(part.strip()) for part in parts if part.strip())


def limit_table(limits: Iterable[tuple[str, str]]) -> dict[str, str]:
    """Return the stored form of limits, given as figure and bound. Every merge of thresholds goes through here.

    A further limit on a figure gets a key with trailing spaces, which all releases ignore when they parse it. A
    repeated limit is stored once, unless its name is redacted: the names may have been different.
    """
    table: dict[str, str] = {}
    for left, right in limits:
        key = left.strip()
        while key in table and (table[key] != right or HIDDEN in key):
            key += " "
        table[key] = right
    return table


def as_written(table: Mapping[str, str]) -> dict[str, str | list[str]]:
    """Return a stored table as the `[thresholds]` of a plan, with a list where a figure has several limits."""
    bounds: dict[str, list[str]] = {}
    for left, right in table.items():
        bounds.setdefault(left.strip(), []).append(right)
    return {left: rights if len(rights) > 1 else rights[0] for left, rights in bounds.items()}


def stored_limits(table: Mapping[str, str]) -> list[Limit | ThresholdError]:
    """Parse the table of run.json. An entry that cannot be read is returned as its error."""
    found: list[Limit | ThresholdError] = []
    for left, right in table.items():
        try:
            found.append(parse(left, right))
        except ThresholdError as error:
            found.append(error)
    return found
