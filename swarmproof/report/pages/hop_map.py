"""Draws the map of the services, for the report and for the live page."""

import threading
import time
from collections.abc import Sequence
from typing import Any, Final, NamedTuple
from unicodedata import east_asian_width

from swarmproof.core.exit_codes import EXIT_VALID
from swarmproof.core.units import NS_PER_S
from swarmproof.records.hops import read_hops
from swarmproof.records.measurements.during import periods_of
from swarmproof.records.run.faults import read_faults_and_spikes
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.contents import Contents
from swarmproof.report.hops.figures import Period
from swarmproof.report.hops.placing import MapPoint, MapSize, place
from swarmproof.report.pages.series import zero_of
from swarmproof.report.summary import Summary
from swarmproof.report.templating import render
from swarmproof.report.topics.hops import COLUMNS, HopMap, hop_map, hop_series, why_no_hops
from swarmproof.report.topics.waiting import caller_name, fault_periods, load_period, unconfirmed_periods

#: Upper estimates in pixels for the fonts of hops.css: a character of a name, one of a note, and a line.
_NAME_CHAR, _NOTE_CHAR, _LINE = 8.0, 7.0, 15
_PADDING: Final = MapSize(18, 14)
#: A longer name loses its middle on the map. The table has it in full.
_NAME_CHARS: Final = 24
#: The share of a core that the live map may take while someone watches, and how long it stays fresh in any case.
_LIVE_SHARE, _LIVE_FRESH_S = 0.05, 0.9


class HopSection(NamedTuple):
    html: str
    #: What hops.js draws; None without a map.
    series: dict[str, Any] | None = None


def hop_section(contents: Contents, summary: Summary) -> HopSection:
    """Return the report's section, which is one line if there is no map."""
    why = why_no_hops(contents)
    if contents.hops is not None and not why:
        load, faults = load_period(contents), fault_periods(contents)
        found = hop_map(
            contents.hops, load, faults, unconfirmed_periods(contents.faults), waited_at=summary.waiting_place
        )
        if found.hops:
            is_open = bool(summary.waiting) or contents.result.exit_code != EXIT_VALID
            html = render("hops.html", why="", is_open=is_open, **map_parts(found))
            return HopSection(html, hop_series(found.record, found.hops, zero_of(contents)))
    return HopSection(render("hops.html", why=why or "no calls to a service were seen during the load"))


def map_parts(found: HopMap) -> dict[str, str]:
    """Return the `drawing`, the `table` and the `legend` as HTML, and the `headline` as text."""
    names = {service.name: _shortened(caller_name(service.name)) for service in found.services}
    boxes = {one.name: _size(one.notes, names[one.name]) for one in found.services}
    lines = {view.hop: ["changed most"] * view.has_changed_most + list(view.label) for view in found.hops}
    labels = {hop: _size(label) for hop, label in lines.items()}
    placement = place(boxes, labels)
    paths = {hop: _path(points) for hop, points in placement.arrows.items()}
    drawing = render(
        "hop_drawing.html",
        map=found,
        names=names,
        boxes=boxes,
        lines=lines,
        labels=labels,
        placement=placement,
        paths=paths,
        line_px=_LINE,
        full_name=caller_name,
    )
    return {
        "headline": found.headline,
        "drawing": drawing,
        "table": render("hop_table.html", map=found, columns=COLUMNS.values()),
        "legend": render("hop_legend.html", map=found),
    }


def _columns(text: str) -> int:
    return sum(2 if east_asian_width(char) in "WF" else 1 for char in text)


def _shortened(name: str) -> str:
    half = _NAME_CHARS // 2
    return name if len(name) <= _NAME_CHARS else f"{name[:half]}…{name[1 - half :]}"


def _size(notes: Sequence[str], name: str | None = None) -> MapSize:
    width = max([_NAME_CHAR * max(_columns(name or ""), 6), *(_NOTE_CHAR * len(note) for note in notes)])
    height = _LINE * len(notes) + (8 if name is None else _LINE + _PADDING.height)
    return MapSize(round(width + (14 if name is None else _PADDING.width)), height)


def _path(points: Sequence[MapPoint]) -> str:
    first, *others = (f"{x:.0f},{y:.0f}" for x, y in points)
    return f"M{first}C{' '.join(others)}"


class LiveHopMap:
    """The live page's map. The supervisor draws it, because Locust's process would keep the users waiting."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._key: object = None
        self._parts: dict[str, Any] = {}
        self._fresh_until_s = 0.0

    def parts(self, run: RunDirectory, begin_ns: int, end_ns: int | None, waited_at: str) -> dict[str, Any]:
        """Return `map_parts` and `has_trouble`, or {} if there is no map. `end_ns` is None while the load runs."""
        with self._lock:
            key = run.path, begin_ns, end_ns, waited_at
            if key != self._key or (end_ns is None and time.monotonic() >= self._fresh_until_s):
                began_s = time.thread_time()
                load = begin_ns, end_ns or time.monotonic_ns()
                self._parts, self._key = _live_parts(run, load, waited_at, is_running=end_ns is None), key
                cost_s = time.thread_time() - began_s
                self._fresh_until_s = time.monotonic() + max(cost_s / _LIVE_SHARE, _LIVE_FRESH_S)
            return self._parts


def _live_parts(run: RunDirectory, load: Period, waited_at: str, *, is_running: bool) -> dict[str, Any]:
    if (record := read_hops(run)) is None:
        return {}
    recorded = read_faults_and_spikes(run)
    periods = periods_of(recorded, load[1] // NS_PER_S + 1)
    faults = [(period.effect_ns, period.end_ns) for period in periods]
    found = hop_map(record, load, faults, unconfirmed_periods(recorded), waited_at=waited_at, is_running=is_running)
    if not found.hops:
        return {}
    parts = map_parts(found)
    if is_running:  # the map of a long run is renewed less often than the page
        parts["headline"] += f", as of {(record.rows[-1].end_ns - load[0]) / NS_PER_S:.0f} s"
    return {**parts, "has_trouble": found.has_trouble}
