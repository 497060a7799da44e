"""What a threshold says, and what it measures: one line of text, read once, the same live and at the end.

    p99{envelope echo} < 5ms                     the whole run
    p99{kv append} during faults < 500ms         before | during | after faults: a phase of the run
    fail_ratio over 10s < 1%                     every sliding window of ten seconds; the worst one counts
    fail_ratio over 10s < 5% abort               and end the run as soon as it is missed
    mean{tokens per second} > 20                 a metric or group, in place of a request name
    recovery < 3s · rate > 1000 · memory{app} < 50MB

Left of the sign stands what is measured, right of it the limit. `Plan.thresholds` and run.json store the list of limits
as a table of these two parts (`limit_table`), which every release reads in full.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from swarmproof.core.redaction import HIDDEN
from swarmproof.judge.checks.performance.limit_names import find_metric, name_note, why_ambiguous, why_unusable
from swarmproof.judge.checks.performance.limit_names import find_operation as find_operation  # noqa: PLC0414  (a released name)
from swarmproof.records.durations import UNITS_S, parse_duration_s
from swarmproof.records.measurements.during import (
    Period,
    filled_seconds,
    joined,
    times_during,
    touched_seconds,
    values_during,
)
from swarmproof.records.measurements.histogram import Histogram, merge
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.metric_store import MetricInfo, Values
from swarmproof.records.run.span import Span

#: Seconds [start, end) of the monotonic clock.
Stretch = tuple[int, int]

BEFORE: Final = "before"
DURING: Final = "during"
AFTER: Final = "after"
PHASES: Final = (BEFORE, DURING, AFTER)

#: Histograms are kept by the second; a window of an hour is the run.
MAX_WINDOW_S: Final = 3600

PERCENTILES: Final = {
    "p50": 50.0,
    "p90": 90.0,
    "p95": 95.0,
    "p99": 99.0,
    "p99.9": 99.9,
    "p999": 99.9,
    "p99.99": 99.99,
    "p9999": 99.99,
    # For figures of which a small value is bad.
    "p1": 1.0,
    "p5": 5.0,
    "p10": 10.0,
}
RECOVERY: Final = "recovery"
MEMORY: Final = "memory"
RATIOS: Final = ("fail_ratio", "unknown_ratio")
#: These grow with the length of the load.
TOTALS: Final = ("count", "sum")
METRICS: Final = (*PERCENTILES, "mean", "max", "min", "rate", *TOTALS, *RATIOS, RECOVERY, MEMORY)
NOT_TIMES: Final = ("rate", "count", *RATIOS)

#: A metric and a request name. The name may contain anything and ends at the last brace, unless a second limit follows.
SUBJECT: Final = (
    r"\s*(?P<metric>[a-z_]+[0-9.]*)\s*"
    rf"(?:\{{(?P<operation>(?s:(?!\}}[^{{}}]*[\s,;](?:{'|'.join(METRICS)})\s*\{{).)*)\}})?"
)
_LEFT = re.compile(rf"{SUBJECT}(?:\s+(?P<phase>before|during|after)\s+faults)?(?:\s+over\s+(?P<window>[^{{}}]+))?\s*")
_RIGHT = re.compile(r"\s*(?P<sign>[<>]=?)\s*(?P<amount>[-+0-9.].*?)(?P<abort>\s+abort)?\s*")
_AMOUNT = re.compile(r"(?P<number>-?[0-9.]+(?:e[-+]?[0-9]{1,2})?)\s*(?P<unit>us|ms|s|min|%|/s)?")
_WHOLE = re.compile(r"\s*(\S.*?)\s*([<>]=?)\s*([^<>\s][^<>]*?)\s*", re.DOTALL)
# After this, a semicolon is no longer part of a request name.
_AFTER_NAME = re.compile(r"\}[^{}<>]*[<>]=?\s*[-+0-9.][^{}<>]*$")
_UNITS: Final[dict[str | None, float]] = {None: 1.0, "%": 0.01, "/s": 1.0}
_UNITS.update(UNITS_S.items())
_UNITS_BYTES: Final = {"B": 1, "kB": 1e3, "KB": 1e3, "MB": 1e6, "GB": 1e9, "KiB": 2**10, "MiB": 2**20, "GiB": 2**30}
_UNITS.update(_UNITS_BYTES.items())
_SIZE = re.compile(rf"(?P<number>[0-9]{{1,15}}(?:\.[0-9]+)?)\s*(?P<unit>{'|'.join(_UNITS_BYTES)})")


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

    @property
    def needs_a_fault(self) -> bool:
        return self.metric == RECOVERY or self.phase is not None

    @property
    def is_upper(self) -> bool:
        return self.sign in ("<", "<=")

    @property
    def awaits_total(self) -> bool:
        """Whether it demands a total that only the whole run can reach."""
        return self.metric in TOTALS and not self.is_upper and self.window_s is None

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

    def show(self, measured: float, store: LatencyStore | None = None) -> str:
        """Describe the measured value beside the limit. `store` shows what its name refers to."""
        value = f"{self._rounded(measured)}{self.unit or ''}"
        is_time = self.metric not in NOT_TIMES and not (store and find_metric(store, self.operation))
        seconds = " (in seconds)" if self.unit is None and is_time else ""
        note = name_note(store, self.operation) if store else ""
        return f"{self.left} is {value}, the limit is {self.right}{seconds}{note}"

    def _rounded(self, measured: float) -> str:
        """Return four digits in the limit's unit, or as many as show on which side of the limit the value is."""
        number, bound = (float(f"{one / _UNITS[self.unit]:.15g}") for one in (measured, self.value))
        candidates = (float(f"{number:.{digits}g}") for digits in range(4, 16))
        shown = next(
            (one for one in candidates if (one < bound, one > bound) == (number < bound, number > bound)), number
        )
        return f"{shown:.15g}"

    def __str__(self) -> str:
        return f"{self.left} {self.right}"


def read_limit(left: str, right: str) -> Limit:
    """Parse a limit that a user has written. Errors: ThresholdError."""
    limit = parse(left, right)
    if why := misfit(limit):
        raise ThresholdError(f"{limit}: {why}")
    return limit


def misfit(limit: Limit) -> str:
    """Return why the limit's unit or size does not fit its figure, with a remedy; "" if it fits."""
    number = limit.value / _UNITS[limit.unit]
    if limit.metric in RATIOS:
        if limit.unit not in (None, "%"):
            return f"{limit.metric} is a share of the requests; write it as 1% or 0.01"
        if limit.value > 1:
            meant = f"; for {number:g} per cent write {number:g}%" if limit.unit is None and number <= 100 else ""
            return f"a ratio is at most 1, or 100%{meant}"
    elif limit.metric == "rate":
        if limit.unit not in (None, "/s"):
            share = "'fail_ratio < 5%' limits a share, as does the mean of a metric of 0 and 1"
            other = share if limit.unit == "%" else "'p99 < 100ms' limits a time"
            return f"rate is in requests per second; write it as {number:g}/s ({other})"
    elif limit.metric == "count" and limit.unit is not None:
        return f"count has no unit; write it as {number:g}"
    elif limit.metric == "sum" and not limit.operation:
        return "sum needs the name of a Metric, such as 'sum{tokens} > 1000'"
    elif limit.awaits_total and limit.aborts:
        return f"a {limit.metric} begins at 0, so a lower limit can only abort with a window, such as 'over 10s'"
    elif limit.unit in ("%", "/s"):
        if limit.operation:
            return (
                f"this limit cannot be in {limit.unit}; write {number:g} for a metric, whatever its unit's label, "
                f"or {number:g}ms or {number:g}s for a time"
            )
        return f"{limit.metric} is a time; write it as {number:g}ms or {number:g}s"
    return ""


def why_inapplicable(store: LatencyStore, limit: Limit) -> str:
    """Return why a limit does not fit what its name turned out to be in this run, with a remedy; "" if it fits."""
    if limit.operation is None or limit.metric == MEMORY:
        return ""
    if (info := find_metric(store, limit.operation)) is None:
        is_request = find_operation(store.operations(), limit.operation) is not None
        if is_request and limit.value < 0:
            return "a response time is never negative"
        if is_request and limit.metric == "sum":
            return "only a Metric has a sum; count gives the number of requests"
        return why_ambiguous(store.operations(), limit.operation)
    if (why := why_unusable(store, limit.operation, info, limit.metric)) or limit.metric in NOT_TIMES:
        return why or _why_rate_is_ambiguous(limit, info)
    if info.is_time and limit.unit not in UNITS_S:
        return f"{info.name} is a time; give the limit a unit, such as {limit.value:g}ms or {limit.value:g}s"
    if not info.is_time and limit.unit is not None:
        return f'{info.name} is not a time; write the limit without a unit, or give the Metric one, such as unit="ms"'
    return ""


def _why_rate_is_ambiguous(limit: Limit, info: MetricInfo) -> str:
    """Ask for a unit if the limit could mean the share of ones among zeros and ones, as `rate` does in k6."""
    if limit.metric != "rate" or limit.unit is not None or limit.value > 1 or info.is_time:
        return ""
    values = info.values().complete
    if values.minimum < 0 or values.maximum > 1 or values.sum != values.above(0).count:
        return ""
    if values.count and limit.holds(values.mean) and (values.minimum == 1 or limit.value == 0):
        return ""  # a counter, or a test for any value at all, that would also pass as a share
    bound = f"{{{limit.operation}}} {limit.sign} {limit.value:g}"
    return f"write 'mean{bound}' for the share of ones, or 'rate{bound}/s' for the values per second"


def parse(left: str, right: str) -> Limit:
    """As `read_limit`, but with any unit, as earlier releases stored them. Errors: ThresholdError."""
    if re.match(r"\s*[0-9.][^<>{}]*[<>]", left):
        raise ThresholdError("write a range as two limits, such as 'rate > 1000' and 'rate < 5000'")
    subject, bound = _LEFT.fullmatch(left), _RIGHT.fullmatch(right)
    if subject is None:
        raise ThresholdError(f'cannot read "{left}": write a metric and an operation, such as "p99{{kv append}}"')
    if bound is None:
        raise ThresholdError(
            f'cannot read the limit "{right}" of {left}: write an operator and a number, such as "< 50ms"'
        )
    metric = subject["metric"]
    if metric not in METRICS:
        raise ThresholdError(f"there is no metric {metric}; there are {', '.join(METRICS)}")
    if metric == MEMORY:
        return _memory_limit(subject, bound)
    value, unit = _amount(bound["amount"], left, is_time=metric not in NOT_TIMES)
    if value < 0 and (metric in NOT_TIMES or not subject["operation"]):
        raise ThresholdError(f'cannot read the limit "{right}" of {left}: only that of a metric can be negative')
    window_s = _window_s(subject["window"], left) if subject["window"] else None
    if metric == RECOVERY and (subject["operation"] or subject["phase"] or window_s or bound["abort"]):
        raise ThresholdError(
            "recovery applies to the whole run: it has no operation, phase or window, and cannot abort"
        )
    if bound["abort"] and subject["phase"]:
        raise ThresholdError(f"{left.strip()}: a phase is evaluated after the run, so it cannot abort the run")
    operation = subject["operation"].strip() if subject["operation"] is not None else None
    return Limit(
        left.strip(),
        right.strip(),
        metric,
        operation,
        subject["phase"],
        window_s,
        bound["sign"],
        value,
        unit,
        bool(bound["abort"]),
    )


def _memory_limit(subject: re.Match[str], bound: re.Match[str]) -> Limit:
    """The limit's `operation` is the name of a service. Errors: ThresholdError."""
    left, right, service = subject[0].strip(), bound[0].strip(), (subject["operation"] or "").strip()
    if not service:
        raise ThresholdError("memory needs the name of a service, such as 'memory{app} < 50MB'")
    if subject["phase"] or subject["window"] or bound["abort"]:
        raise ThresholdError("memory is the peak of the whole load: it has no phase or window, and cannot abort")
    if not (size := _SIZE.fullmatch(bound["amount"])):
        units = ", ".join(_UNITS_BYTES)
        raise ThresholdError(f'cannot read the limit "{right}" of {left}: write a size such as "< 50MB", in {units}')
    size_bytes = float(size["number"]) * _UNITS[size["unit"]]
    return Limit(left, right, MEMORY, service, None, None, bound["sign"], size_bytes, size["unit"], aborts=False)


def _amount(text: str, left: str, *, is_time: bool) -> tuple[float, str | None]:
    """The value of a limit, and the unit in which measurements are shown beside it."""
    if plain := _AMOUNT.fullmatch(text):
        try:
            return float(plain["number"]) * _UNITS[plain["unit"]], plain["unit"]
        except ValueError as error:
            raise ThresholdError(f'"{plain["number"]}" in the limit of {left} is not a number') from error
    if is_time:
        with suppress(ValueError):
            return parse_duration_s(text), next(filter(text.endswith, UNITS_S), None)
    example = '"< 50ms" or "< 1m30s"' if is_time else '"< 1%" or "> 100/s"'
    if re.search("[<>]", text):
        raise ThresholdError(f'a range is a list of two limits, such as {left.strip()} = ["> 1000", "< 5000"]')
    raise ThresholdError(f'cannot read the limit "{text}" of {left}: write an operator and a number, such as {example}')


def _window_s(text: str, left: str) -> int:
    try:
        window_s = round(parse_duration_s(text), 9)
    except ValueError as error:
        raise ThresholdError(f'cannot read "{left}": {error}') from None
    if not (1 <= window_s <= MAX_WINDOW_S and window_s.is_integer()):
        raise ThresholdError(f"the window of {left.strip()} must be from 1s to {MAX_WINDOW_S}s, in whole seconds")
    return int(window_s)


def split_limit(text: str) -> tuple[str, str]:
    """What is measured and its limit, of one text such as `p99{envelope echo}<5ms`. Errors: ThresholdError."""
    match = _WHOLE.fullmatch(text)
    if match is None:
        raise ThresholdError(f"{text!r} is not a limit; write it like 'p99{{kv append}}<50ms' or 'recovery<3s'")
    left, right = match[1], f"{match[2]} {match[3]}"
    try:
        read_limit(left, right)
    except ThresholdError as error:
        raise ThresholdError(f"{text!r}: {error}") from None
    return left, right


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


def untimed_names(store: LatencyStore) -> list[str]:
    """Return the names that have successes without a response time, such as received messages or tokens."""
    return [name for name in store.operations() if store.untimed(name)]


def times_in(store: LatencyStore, name: str | None, stretches: Sequence[Stretch]) -> Histogram:
    return merge([store.timed(name, start, end) for start, end in stretches])


def left_out_of_ratios(store: LatencyStore, name: str | None, stretches: Sequence[Stretch]) -> int:
    """Count the untimed successes that would lower a ratio. A name that is never timed has no other requests."""
    return sum(store.untimed(name, start, end) for start, end in stretches) if store.timed(name).total else 0


def measure(store: LatencyStore, limit: Limit, stretches: Sequence[Stretch], load: Span | None = None) -> float | None:
    """What a limit measures in these stretches of a run (the worst of its windows); None: nothing was.

    With `load`, of seconds that the load did not fill only its part counts for a rate; without, all are filled. Events
    without a response time do not lower a time or a ratio.
    """
    if not stretches or why_inapplicable(store, limit):
        return None
    windows = [stretches] if limit.window_s is None else [[one] for one in sliding_windows(stretches, limit, load)]
    if info := find_metric(store, limit.operation):
        values = (
            _measure_metric(store.metrics.values(info.name, window), limit, total_length_s(window, load))
            for window in windows
        )
    else:
        name = None if limit.operation is None else find_operation(store.operations(), limit.operation)
        if name is None and limit.operation is not None:
            return None
        # Users that only listen, or are still dialling, have no failed request to show that the server is gone.
        refusals = store.final_refusals() if name is None and limit.metric in ("rate", "count", "fail_ratio") else {}
        values = (
            _measure(store, limit.metric, name, stretches=window, load=load, refused=refusals_in(refusals, window))
            for window in windows
        )
    found = [value for value in values if value is not None]
    return limit.worst(found) if found else None


def refusals_in(refusals: Mapping[int, int], stretches: Sequence[Stretch]) -> int:
    """Count those of `LatencyStore.final_refusals` that lie in these stretches."""
    return sum(refusals.get(at_s, 0) for start, end in stretches for at_s in range(start, end)) if refusals else 0


def total_length_s(stretches: Sequence[Stretch], load: Span | None) -> float:
    return sum((end - start) if load is None else load.overlap_s(start, end) for start, end in stretches)


def metric_figure(values: Values, figure: str, length_s: float, *, is_upper_limit: bool) -> float | None:
    """Return a figure of a metric or group that was measured for `length_s`; None without values."""
    count = values.complete.count
    if figure == "rate":
        return count / length_s if length_s > 0 else None
    if figure in TOTALS:
        return count if figure == "count" else values.complete.sum
    if figure in RATIOS:
        return values.failed / (count + values.failed) if count or values.failed else None
    return values.figure(PERCENTILES.get(figure, figure), is_upper_limit=is_upper_limit)


def _measure_metric(values: Values, limit: Limit, length_s: float) -> float | None:
    found = metric_figure(values, limit.metric, length_s, is_upper_limit=limit.is_upper)
    if found is None and limit.is_upper and limit.metric not in NOT_TIMES:
        # Without a complete block, the others can still miss a limit, but they cannot meet it.
        slow = values.incomplete.above(limit.value)
        return slow.figure(PERCENTILES.get(limit.metric, limit.metric)) if slow.count else None
    return found


def sliding_windows(stretches: Sequence[Stretch], limit: Limit, load: Span | None) -> Iterator[Stretch]:
    """Yield the sliding windows of each stretch, or the stretch itself if it has no room for one.

    The load fills its first and last second only in part. Each gets a window that is as near to the wanted length as
    possible, so every request is in one. A rate gets none: over part of a second it depends on the users' rhythm.
    """
    window_s = limit.window_s or 0
    for start, end in stretches:
        first, last = start, end
        if load is not None:
            whole_from, whole_to = load.whole_seconds()
            first, last = max(start, whole_from), min(end, whole_to)
        if last - first < window_s:
            yield start, end
            continue
        for at in range(first, last - window_s + 1):
            yield at, at + window_s
        if load is not None and limit.metric != "rate" and (limit.is_upper or limit.metric not in TOTALS):
            yield start, first + window_s - min(1, round(load.overlap_s(start, first)))
            yield last - window_s + min(1, round(load.overlap_s(last, end))), end


def _measure(
    store: LatencyStore,
    metric: str,
    name: str | None,
    *,
    stretches: Sequence[Stretch],
    load: Span | None,
    refused: int = 0,
) -> float | None:
    rows = [store.outcomes(name, start, end) for start, end in stretches]
    ok, failed, unknown = (sum(row[column] for row in rows) for column in range(3))
    if metric in ("rate", "count"):
        length_s = total_length_s(stretches, load) if metric == "rate" else 1
        sent = 0 if refused and not ok else ok + failed + unknown
        return sent / length_s if length_s else None
    failed += refused
    if not ok + failed + unknown:
        return None
    if metric in RATIOS:
        # Scripts report errors with a response time of 0 too, so those count.
        total = ok + failed + unknown - left_out_of_ratios(store, name, stretches)
        return (failed if metric == "fail_ratio" else unknown) / total if total else None
    histogram = times_in(store, name, stretches)
    return _time_s(histogram, metric) if histogram.total else None


def measure_during(store: LatencyStore, limit: Limit, periods: Sequence[Period], whole: Stretch) -> float | None:
    """What a limit measures during faults. Requests just before and after a fault must not dilute it."""
    info = find_metric(store, limit.operation)
    is_time = limit.metric not in (*NOT_TIMES, *TOTALS) and (info is None or info.is_time)
    if is_time and limit.window_s is None and not why_inapplicable(store, limit):
        if info is not None:
            figures = (_measure_metric(one, limit, 0) for one in values_during(store.metrics, info, periods, whole))
            return limit.worst(known) if (known := [one for one in figures if one is not None]) else None
        name = None if limit.operation is None else find_operation(store.operations(), limit.operation)
        if name is None and limit.operation is not None:
            return None
        times = times_during(lambda first, stop: times_in(store, name, [(first, stop)]), periods, *whole)
        return times.figure(lambda histogram: _time_s(histogram, limit.metric))
    choices = (touched_seconds(periods, *whole), filled_seconds(periods, *whole))
    values = (measure(store, limit, joined(seconds), store.span()) for seconds in choices if seconds)
    found = [value for value in values if value is not None]
    return limit.worst(found) if found else None


def _time_s(histogram: Histogram, metric: str) -> float:
    if metric == "mean":
        return histogram.sum_us / histogram.total / 1e6
    if metric in PERCENTILES:
        return histogram.percentile_us(PERCENTILES[metric]) / 1e6
    return (histogram.max_us if metric == "max" else histogram.min_us) / 1e6
