"""The map of the services and the figures of each hop, as text and numbers. `pages.hop_map` draws them."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from math import ceil
from typing import Any, Final, NamedTuple

from swarmproof.core.listing import name_some
from swarmproof.core.redaction import redact
from swarmproof.core.units import NS_PER_S
from swarmproof.records.hops import HOPS_JSONL, Hop, HopFigures, HopRecord, joined
from swarmproof.records.run.run_info import Machine
from swarmproof.records.run.traffic import LOAD, UNIDENTIFIED
from swarmproof.report.contents import Contents
from swarmproof.report.hops.figures import HopComparison, HopMeans, Period, is_large_change
from swarmproof.report.hops.instances import divisions, split
from swarmproof.report.numbers import count, in_words, rate, some
from swarmproof.report.topics.waiting import caller_name

#: The columns of the table, by the fields of `HopFigures`.
COLUMNS: Final = {
    "calls_per_s": "calls in per second",
    "replies_per_s": "replies out per second",
    "unanswered": "calls unanswered",
    "gone": "of these, caller gone",
    "oldest_s": "oldest wait",
    "connections": "open connections",
    "unaccepted": "not yet accepted",
}
#: More hops cannot be read on one map. Those with most unanswered calls, and then most calls, are shown.
MAX_HOPS: Final = 60
#: The charts of a longer run show means over several rows.
MAX_POINTS: Final = 400

_UNKNOWN: Final = "?"
_WHOLE: Final = "over the whole load"
_ESTIMATES: Final = ("calls_per_s", "replies_per_s")
#: These suppose one call at a time on a connection.
_OF_CALLS: Final = (*_ESTIMATES, "unanswered", "gone", "oldest_s")
#: The kinds of target whose sockets are not read.
_ELSEWHERE: Final = {"compose": "in containers", "kubernetes": "in Kubernetes", "external": "outside the run"}


class PeriodRow(NamedTuple):
    title: str
    #: By the keys of `COLUMNS`; None where sockets cannot tell.
    values: Mapping[str, float | None]
    is_thinned: bool
    #: What the called store reported; "" if nothing.
    store: str
    #: The columns whose values are lower bounds.
    at_least: Collection[str] = ()

    @property
    def cells(self) -> list[str]:
        return [_text(name, value, self.at_least) for name, value in self.values.items()]


@dataclass(frozen=True)
class HopView:
    hop: Hop
    periods: Sequence[PeriodRow]
    #: The lines on its arrow.
    label: Sequence[str]
    #: It leads to the place that the result names or, without one, it `has_changed_most`.
    is_marked: bool
    has_changed_most: bool
    is_inferred: bool
    is_multiplexed: bool
    has_unix_sockets: bool

    @property
    def name(self) -> str:
        return f"{caller_name(self.hop.caller)} → {self.hop.callee}"

    @property
    def notes(self) -> Iterator[str]:
        if self.is_inferred:
            yield "The caller is inferred for connections that closed before their process was seen."
        if self.is_multiplexed:
            yield "Its connections seem to carry several calls at a time, so sockets cannot count them."
        if self.has_unix_sockets:
            yield "A Unix socket does not count calls, and may show only those that are not accepted or read."


class ServiceView(NamedTuple):
    name: str
    #: The lines below its name.
    notes: Sequence[str]
    #: The result names it as the place where requests waited.
    is_waited_at: bool


@dataclass(frozen=True)
class HopMap:
    #: With the instances apart that differ.
    record: HopRecord
    services: Sequence[ServiceView]
    hops: Sequence[HopView]
    #: Says which periods the numbers on the arrows are of.
    caption: str
    #: Whether calls piled up, instances differ or a fault changed a hop. Other changes may only be those of the load.
    has_trouble: bool
    omitted: int
    #: Without one, no hop has changed most.
    has_baseline: bool

    #: The instances that are shown apart.
    slow: Sequence[str]

    @property
    def marked(self) -> HopView | None:
        return next((view for view in self.hops if view.is_marked), None)

    @property
    def headline(self) -> str:
        """Say what the map highlights."""
        facts = [f"requests waited at {service.name}" for service in self.services if service.is_waited_at]
        if self.slow and not facts:
            facts.append(f"more calls waited at {name_some(self.slow, 2)} than at other instances")
        if self.marked and self.marked.has_changed_most:
            facts.append(f"{self.marked.name} changed most")
        unmarked = "no hop changed much" if self.has_baseline else "there is no earlier time to compare with"
        return "; ".join(facts) or unmarked


def why_no_hops(contents: Contents) -> str:
    """Return why a run has no map; "" if it has recorded rows."""
    record, info = contents.hops, contents.info
    if record is not None:
        return record.layout.unavailable or ("" if record.rows else "the load was too short")
    kinds = {target.kind for target in info.targets}
    if not kinds:
        return "swarmproof did not start the services"
    if kinds <= _ELSEWHERE.keys():
        places = " and ".join(place for kind, place in _ELSEWHERE.items() if kind in kinds)
        return f"the services ran {places}, and it needs processes that the plan starts"
    if isinstance(info.host, Machine) and info.host.system and not info.host.system.startswith("Linux"):
        return "it needs Linux"
    if not contents.latency.seconds():
        return "no load was recorded"
    return f"the run has no {HOPS_JSONL}, which releases up to 0.5.0 did not write"


def hop_map(
    record: HopRecord,
    load: Period,
    faults: Sequence[Period],
    unconfirmed: Sequence[Period] = (),
    *,
    waited_at: str = "",
    is_running: bool = False,
) -> HopMap:
    """`waited_at` is the service or instance that the result names."""
    comparison = HopComparison.of(record, load, faults, unconfirmed)
    if apart := list(divisions((comparison.during, comparison.end), comparison.whole, waited_at)):
        record = split(record, apart)
        comparison = HopComparison.of(record, load, faults, unconfirmed)
    change, whole = comparison.largest_change, comparison.whole
    periods = _periods(comparison, is_running=is_running)
    shown = change.means if change else comparison.end if is_running else comparison.during
    shown = shown if shown.rows else whole
    earlier = comparison.before if comparison.before.rows and shown is not comparison.before else None
    changed_most = change.hop if change and not waited_at else None
    marked = changed_most or _hop_into(waited_at, whole)
    ranked = sorted(comparison.hops, key=lambda hop: (hop != marked, -whole[hop].unanswered, -whole[hop].calls_per_s))
    views = [
        HopView(
            hop,
            [
                PeriodRow(
                    title,
                    _values(comparison, means, hop),
                    means.is_thinned,
                    _store_text(means, hop.callee),
                    _lower_bounds(means[hop]),
                )
                for means, title in periods.items()
            ],
            _label(_comparable(comparison, earlier or shown, shown, hop), _values(comparison, shown, hop), shown[hop]),
            is_marked=hop == marked,
            has_changed_most=hop == changed_most,
            is_inferred=hop in record.inferred,
            is_multiplexed=any(comparison.is_multiplexed(hop, means) for means in periods),
            has_unix_sockets=bool(whole[hop].uncounted or whole[hop].unix_connections),
        )
        for hop in _from_the_load(sorted(ranked[:MAX_HOPS]))
    ]
    active = {name for hop in comparison.hops for name in hop}
    names = [name for view in views for name in view.hop] + [one for one in record.layout.services if one not in active]
    services = [
        ServiceView(name, list(_service_notes(record, shown, name, waited_at, name in active)), name == waited_at)
        for name in dict.fromkeys(names)
    ]
    caption = f"The arrows show the means {periods.get(shown, _WHOLE)}."
    caption += f" Where a figure changed much, its value {periods[earlier]} comes first." if earlier else ""
    slow, has_baseline = [name for division in apart for name in division.slow], bool(comparison.before.rows)
    has_trouble = bool(slow) or (change is not None and (comparison.has_faults or change.figure == "unanswered"))
    return HopMap(record, services, views, caption, has_trouble, len(ranked[MAX_HOPS:]), has_baseline, slow)


def _hop_into(service: str, means: HopMeans) -> Hop | None:
    """Return the one with most waiting calls. A caller that is not called itself, such as a job, comes last."""
    called = {LOAD, *(hop.callee for hop in means.hops)}
    hops = (hop for hop in means.hops if hop.callee == service)
    return max(hops, key=lambda hop: (hop.caller in called, means[hop].unanswered + means[hop].proxied), default=None)


def _periods(comparison: HopComparison, *, is_running: bool) -> dict[HopMeans, str]:
    first = ("before the faults", "during the faults") if comparison.has_faults else ("at the start", _WHOLE)
    titles = (*first, "in the last seconds" if is_running else "at the end")
    every = comparison.before, comparison.during, comparison.end
    return {means: title for means, title in zip(every, titles, strict=True) if means.rows}


def _from_the_load(hops: Sequence[Hop]) -> list[Hop]:
    """Return them in the order in which a request passes them."""
    ordered = [hop for hop in hops if hop.caller == LOAD]
    for reached in ordered:
        ordered += [hop for hop in hops if hop.caller == reached.callee and hop not in ordered]
    return ordered + [hop for hop in hops if hop not in ordered]


def _values(comparison: HopComparison, means: HopMeans, hop: Hop) -> dict[str, float | None]:
    return _known(means[hop], comparison.whole[hop], is_multiplexed=comparison.is_multiplexed(hop, means))


def _comparable(comparison: HopComparison, earlier: HopMeans, later: HopMeans, hop: Hop) -> dict[str, float | None]:
    """Return the earlier values, without a rate that calls of unknown origin could have changed."""
    values = _values(comparison, earlier, hop)
    return values if comparison.can_compare_rates(hop, later) else values | {"calls_per_s": None}


def _known(figures: HopFigures, whole: HopFigures, *, is_multiplexed: bool) -> dict[str, float | None]:
    unknown: Collection[str] = _OF_CALLS if is_multiplexed else ()
    if whole.uncounted and not whole.calls_per_s:
        unknown = _ESTIMATES
    elif whole.unix_connections and not (whole.connections or whole.calls_per_s):  # 0.6.0 recorded only their number
        unknown = tuple(COLUMNS)
    values = {name: None if name in unknown else getattr(figures, name) for name in COLUMNS}
    return values | {"connections": figures.connections + figures.unix_connections}


def _lower_bounds(figures: HopFigures) -> list[str]:
    of_unix = [*_ESTIMATES, "oldest_s"] if figures.uncounted else []
    return [*of_unix, "unanswered"] if figures.unix_connections else of_unix


def _number(value: float) -> str:
    return (
        count(round(value))
        if value >= 9.95
        else "<0.1"
        if 0 < value < 0.05
        else rate(round(value, 1)).removesuffix(".0")
    )


def _text(name: str, value: float | None, at_least: Collection[str] = ()) -> str:
    if value is None or (name in at_least and not value):
        return _UNKNOWN
    if name in at_least:
        return f"≥ {in_words(value) if name == 'oldest_s' else _number(value)}"
    if name == "oldest_s":
        return in_words(value) if value else "–"
    return f"≈ {_number(value)}" if name in _ESTIMATES and value else _number(value)


def _label(earlier: Mapping[str, float | None], later: Mapping[str, float | None], shown: HopFigures) -> list[str]:
    def figure(name: str) -> str:
        old, new = earlier[name], later[name]
        if new is None:
            return _UNKNOWN
        return f"{_number(old)} → {_number(new)}" if old is not None and is_large_change(old, new) else _number(new)

    if later["calls_per_s"] is None and later["unanswered"] is not None:
        lines = [f"{figure('connections')} Unix connections"]
        if not shown.unix_connections:
            return [*lines, f"{figure('unanswered')} unanswered"]
        return lines + [f"at least {figure('unanswered')} unanswered"] * bool(shown.unanswered)
    if later["calls_per_s"] is None:
        return ["sockets cannot tell", f"connections: {figure('connections')}"]
    lines = [f"≈ {figure('calls_per_s')} calls/s", f"{figure('unanswered')} unanswered"]
    has_changed = is_large_change(earlier["connections"] or 0, later["connections"] or 0)
    return lines + [f"{figure('connections')} connections"] * has_changed


def _service_notes(record: HopRecord, shown: HopMeans, name: str, waited_at: str, is_active: bool) -> Iterator[str]:
    kind = record.layout.services.get(name)
    if name == waited_at:
        yield "requests waited here"
    if (store := shown.stores.get(name)) and store.waiting_for_locks:
        yield f"up to {some(store.waiting_for_locks, 'lock wait')}"
    if kind in _ELSEWHERE:
        yield "its own calls are not seen"
    elif not is_active:
        yield "no calls were seen"
    elif kind is None and name not in (LOAD, UNIDENTIFIED):
        yield "not in the plan"


def _store_text(means: HopMeans, service: str) -> str:
    if (store := means.stores.get(service)) is None:
        return ""
    states = [f"{count(number)} {state}" for state, number in _most_first(store.connections)]
    tables = [f"{count(number)} on {table or 'an unknown table'}" for table, number in _most_first(store.lock_waits)]
    locks = f"waiting for a lock: {name_some(tables, 4)}" if tables else "none waiting for a lock"
    return redact(f"{', '.join(states) or 'no connections'}; {locks}")


def _most_first(counts: Mapping[str, int]) -> list[tuple[str, int]]:
    return sorted(((name, number) for name, number in counts.items() if number), key=lambda pair: -pair[1])


def hop_series(record: HopRecord, views: Sequence[HopView], zero_s: float) -> dict[str, Any]:
    """Return the `edges` between the points, the `thinned` periods, and the `COLUMNS` that sockets tell of each hop."""
    size = ceil(len(record.rows) / MAX_POINTS)
    rows = [joined(record.rows[first : first + size]) for first in range(0, len(record.rows), size)]
    spans = [[round(at_ns / NS_PER_S - zero_s, 2) for at_ns in (row.begin_ns, row.end_ns)] for row in rows]
    whole, hops = HopMeans(rows), []
    for view in views:
        is_multiplexed = view.is_multiplexed
        points = [
            _known(row.hops.get(view.hop) or HopFigures(), whole[view.hop], is_multiplexed=is_multiplexed)
            for row in rows
        ]
        known = [name for name, value in points[0].items() if value is not None]
        columns = {name: [round(point[name] or 0, 3) for point in points] for name in known}
        hops.append({"name": view.name, "is_marked": view.is_marked, **columns})
    thinned = [span for span, row in zip(spans, rows, strict=True) if row.is_thinned]
    return {"edges": [spans[0][0], *(end_s for _, end_s in spans)], "thinned": thinned, "hops": hops}
