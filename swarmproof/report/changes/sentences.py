"""The largest changes in words, for the lines `clients` and `next`. Each compares one request name with itself."""

from collections.abc import Iterator
from typing import Final

from swarmproof.judge.checks.performance.limits import BEFORE, DURING
from swarmproof.report.changes.cells import number_text, share_text, time_text
from swarmproof.report.changes.detection import Change, Measure
from swarmproof.report.changes.subjects import Kind
from swarmproof.report.changes.table import ChangeTable, Row
from swarmproof.report.numbers import count

_TIMES: Final = (Measure.MEDIAN, Measure.WAITS)


def changes_text(table: ChangeTable, faults: int, noun: str = "fault") -> str:
    """Such as `PUT send suffered most: 14 times slower during the fault (p50 from 410 ms to 5.7 s)`."""
    return "; ".join(_clauses(table, f"the {noun}" if faults == 1 else f"the {noun}s"))


def most_slowed(table: ChangeTable) -> tuple[Row, Change] | None:
    """Return the request whose response times rose most, if any clearly did."""
    rows = (row for row in _requests(table) if row.kind is not Kind.INTERVALS)
    found = ((row, change) for row in rows if (change := row.major(*_TIMES)))
    return max(found, key=lambda pair: pair[1].size, default=None)


def slowdown_text(row: Row, change: Change, subject: str = "") -> str:
    """Such as `PUT send got 14 times slower`."""
    if change.measure is Measure.MEDIAN:
        return f"{subject or row.name} got {number_text(change.size)} times slower"
    return f"{subject or row.name} took up to {time_text(row.phases[change.phase].max_us)}"


def _requests(table: ChangeTable) -> list[Row]:
    return [row for row in table.rows if row.kind not in (Kind.TASK, Kind.CONNECTION)]


def _clauses(table: ChangeTable, fault: str) -> Iterator[str]:
    rows = _requests(table)
    first = next((row for row in rows if row.major(*Measure)), None)
    if first and (change := first.major(*Measure)):
        change = first.major(Measure.REDIRECTS) or change  # the count of failures before it does not show these
        is_worst = len(rows) > 1 and first is rows[0]
        yield f"{first.name}{' suffered most' * is_worst}: {_described(first, change, fault)}"
        if (slowed := most_slowed(table)) and slowed[1] is not change:
            yield slowdown_text(*slowed, subject="it also" if slowed[0] is first else "")
    else:
        yield from _without_change(rows, fault)
    if row := next((row for row in rows if row.final_p50_us and row.kind is not Kind.INTERVALS), None):
        before = time_text(row.phases[BEFORE].p50_us)
        yield f"p50 of {row.name} was still {time_text(row.final_p50_us)} at the end ({before} before)"


def _described(row: Row, change: Change, fault: str) -> str:
    before, later, when = row.phases[BEFORE], row.phases[change.phase], f"{change.phase} {fault}"
    is_interval = row.kind is Kind.INTERVALS
    match change.measure:
        case Measure.FAILURES:
            usual = f" ({share_text(before.error_ratio)} before)" if before.errors else ""
            return f"{share_text(later.error_ratio)} {'did not succeed' if later.unknown else 'failed'} {when}{usual}"
        case Measure.REDIRECTS:
            return f"{count(later.redirected)} of {count(later.count)} were redirected elsewhere {when}"
        case Measure.MEDIAN:
            factor = number_text(change.size)
            what = f"intervals {factor} times as long" if is_interval else f"{factor} times slower"
            return f"{what} {when} (p50 from {time_text(before.p50_us)} to {time_text(later.p50_us)})"
        case Measure.WAITS:
            what = "gaps" if is_interval else "waits"
            return f"{what} of up to {time_text(later.max_us)} {when} ({time_text(before.max_us)} before)"
        case Measure.RATE:
            return f"{number_text(later.ok_per_s)} successes a second {when} ({number_text(before.ok_per_s)} before)"


def _without_change(rows: list[Row], fault: str) -> Iterator[str]:
    """Few requests prove no change, but must not hide a long wait either. So this states the longest."""
    if rows and not any(row.phases[DURING].ok_per_s for row in rows):
        yield f"no success during {fault}"
    timed = [row for row in rows if row.kind in (Kind.REQUEST, Kind.PUSH) and row.phases[DURING].max_us]
    if timed:
        row = max(timed, key=lambda row: row.phases[DURING].max_us or 0)
        before_us = row.phases[BEFORE].max_us if BEFORE in row.phases else None
        usual = f", up to {time_text(before_us)} before" if before_us else ""
        yield f"the slowest during {fault} took {time_text(row.phases[DURING].max_us)} ({row.name}{usual})"
