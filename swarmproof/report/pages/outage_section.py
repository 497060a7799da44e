"""The report section on faults: a summary of each, its impact, and the distribution by kind of fault."""

import statistics
from collections import defaultdict
from collections.abc import Sequence
from typing import Final

from swarmproof.judge.outages.recovery import SECONDS, WORDS, bound_of, length_text, seconds_text
from swarmproof.records.run.faults import FaultRecord
from swarmproof.report.contents import Contents
from swarmproof.report.numbers import count
from swarmproof.report.stored_verdict import UnplannedOutage
from swarmproof.report.templating import element, render, svg
from swarmproof.report.topics.deploys import deploy_lines, deploy_timeline
from swarmproof.report.topics.recovery import recovery_time, users_text
from swarmproof.report.wording import fault_summary, recovery_of_fault

#: Columns of outages.csv that the table shows: name, heading, unit.
_TABLE: Final = (
    ("recovery_s", "recovery time", "s"),
    ("outage_s", "longest outage", "s"),
    *((name, words, "s") for name, words in WORDS.items() if name != "recovery_s"),
    ("failed", "failed", ""),
    ("unknown", "unknown", ""),
    ("delayed", "delayed", ""),
    ("lost_operations", "missed operations", ""),
)
#: Figures whose spread over the faults of a kind is drawn.
_SPREAD: Final = tuple((name, words) for name, words, unit in _TABLE if unit == "s")

_STRIP_WIDTH: Final = 320
_STRIP_HEIGHT: Final = 18
_STRIP_EDGE: Final = 5


def faults_section(contents: Contents) -> str:
    """Return the HTML of the section on faults, or "" if the run had none."""
    if not contents.faults:
        return ""
    faults = [
        (fault, fault_summary(contents, fault), users_text(contents, fault), _end(contents, fault))
        for fault in contents.faults
    ]
    deploys = {one.id: (deploy_lines(contents, one), deploy_timeline(contents, one)) for one in contents.faults}
    tables = {"unrecovered": _unrecovered(contents), "outages": _outages(contents), "spread": _spread(contents)}
    return render("faults.html", faults=faults, deploys=deploys, **tables)


def unplanned_outages(contents: Contents) -> list[UnplannedOutage]:
    """Return the outages without a fault from the liveness check's evidence, except for doubtful silences."""
    outages = contents.stored.check("liveness").facts.unplanned_outages
    return [outage for outage in outages if not outage.is_doubtful and not outage.damaged]


def _unrecovered(contents: Contents) -> list[str]:
    """Return the request names that did not recover in time."""
    return [row.name for row in contents.stored.check("liveness").facts.requests if row.recovered is False]


def _end(contents: Contents, fault: FaultRecord) -> str:
    if not fault.took_effect:
        return ""  # it never began
    if fault.healed_ns is None:
        return "; it lasted until the end" if contents.verdict else "; it has not ended yet"
    return f"; it ended at {contents.elapsed_s(fault.healed_ns):.1f} s"


def _rows(contents: Contents) -> list[dict[str, str]]:
    """Return the rows of outages.csv with the verdict's recovery times, of which the file lacks some."""
    time = recovery_time(contents)
    times_s = {str(fault.id): recovery_of_fault(fault, time).after_s for fault in contents.faults if time.faults}
    return [
        row | {"recovery_s": str(times_s[row["id"]])} if times_s.get(row.get("id", "")) is not None else row
        for row in contents.outages
    ]


def _outages(contents: Contents) -> dict[str, object]:
    """Return the table of outages.csv, without the columns that are empty for every fault."""
    rows = _rows(contents)
    columns = [column for column in _TABLE if any(row.get(column[0]) for row in rows)]
    rounded = any(row.get("source") == SECONDS for row in rows)
    if not columns:
        return {}
    cells = [[_fault_name(contents, row), *(_cell(row, name, unit) for name, _, unit in columns)] for row in rows]
    return {"columns": ["fault", *(words for _, words, _ in columns)], "rows": cells, "rounded": rounded}


def _fault_name(contents: Contents, row: dict[str, str]) -> str:
    """Name the fault of a row, with the same time as in the list of faults."""
    if fault := next((fault for fault in contents.faults if str(fault.id) == row.get("id")), None):
        return f"{fault.kind} {fault.victims} at {contents.fault_at_s(fault):.1f} s"
    at_s = _number(row.get("elapsed_s", ""))
    return f"{row.get('kind', '?')} {row.get('chosen', '')}" + (f" at {at_s:.1f} s" if at_s is not None else "")


def _cell(row: dict[str, str], name: str, unit: str) -> str:
    value = _number(row.get(name, ""))
    if value is None:
        return "–"
    if name == "recovery_s":
        return seconds_text(value)
    if name == "outage_s" and value and "outage_at_least_s" in row:
        return length_text(_number(row["outage_at_least_s"]), value)
    return f"{bound_of(name, row.get('source'))}{value:.2f} s" if unit == "s" else count(round(value))


def _number(text: str) -> float | None:
    try:
        value = float(text)
    except TypeError, ValueError:
        return None
    return value if abs(value) < 1e15 else None


def _spread(contents: Contents) -> dict[str, object]:
    """Return a table with the count, min, median and max of each figure, by kind of fault."""
    gathered: dict[tuple[str, str], list[float]] = defaultdict(list)
    for row in _rows(contents):
        for name, words in _SPREAD:
            value = _number(row.get(name, ""))
            if value is not None and value >= 0:
                # Bounds and exact figures get separate rows.
                bound = "" if name == "recovery_s" else bound_of(name, row.get("source")).strip()
                gathered[row.get("kind", "?"), f"{words} ({bound})" if bound else words].append(value)
    values = {key: found for key, found in gathered.items() if len(found) > 1}  # one fault alone has no spread
    if not values:
        return {}
    longest = max(max(found) for found in values.values())
    rows = [
        [
            kind,
            words,
            str(len(found)),
            *(f"{figure:.2f} s" for figure in (min(found), statistics.median(found), max(found))),
            _strip(found, longest),
        ]
        for (kind, words), found in sorted(values.items())
    ]
    columns = ["kind", "metric", "faults", "min", "median", "max", f"0 to {longest:.2f} s"]
    return {"columns": columns, "rows": rows}


def _strip(values: Sequence[float], longest: float) -> str:
    """Draw the values as dots on an SVG line from 0 to `longest`, with their range and median."""
    room = _STRIP_WIDTH - 2 * _STRIP_EDGE

    def x(value: float) -> float:
        return _STRIP_EDGE + room * value / (longest or 1.0)

    middle = _STRIP_HEIGHT / 2
    median = x(statistics.median(values))
    parts = [
        element("line", "axis", x1=_STRIP_EDGE, x2=_STRIP_WIDTH - _STRIP_EDGE, y1=middle, y2=middle),
        element("line", "range", x1=x(min(values)), x2=x(max(values)), y1=middle, y2=middle),
        element("line", "median", x1=median, x2=median, y1=2, y2=_STRIP_HEIGHT - 2),
        *(element("circle", cx=x(value), cy=middle, r=3.5) for value in values),
    ]
    return svg("strip", "One dot per fault", _STRIP_WIDTH, _STRIP_HEIGHT, *parts)
