"""The largest changes in words, for the lines `clients` and `next`. Each compares one request name with itself."""

from collections.abc import Iterator
from typing import Final

from swarmproof.judge.limit_language.limits import BEFORE, DURING
from swarmproof.report.changes.cells import failure_share, number_text, share_text, time_text
from swarmproof.report.changes.detection import Change, Measure
from swarmproof.report.changes.subjects import Kind
from swarmproof.report.changes.table import ChangeTable, Figures, Row
from swarmproof.report.numbers import count, some

_TIMES: Final = (Measure.MEDIAN, Measure.WAITS)


def changes_text(table: ChangeTable, faults: int, noun: str = "fault", *, has_end: bool = True) -> str:
    """Such as `PUT send was 14 times slower during the fault (p50 5.70 s, against 410 ms before)`."""
    return "; ".join(_clauses(table, f"the {noun}" if faults == 1 else f"the {noun}s", has_end))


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
    return [row for row in table.rows if row.is_reached and row.kind not in (Kind.TASK, Kind.CONNECTION)]


def _clauses(table: ChangeTable, fault: str, has_end: bool) -> Iterator[str]:
    rows = _requests(table)
    first = next((row for row in rows if row.major(*Measure)), None)
    if first and (change := first.major(*Measure)):
        change = first.major(Measure.REDIRECTS) or change  # the count of failures before it does not show these
        yield f"{first.name} {_described(first, change, fault, has_end)}"
        if (slowed := most_slowed(table)) and slowed[1] is not change:
            yield slowdown_text(*slowed, subject="it also" if slowed[0] is first else "")
        yield from _longer_wait(rows, [(first, change), *filter(None, [slowed])], fault)
    else:
        yield from _without_change(rows, fault)


def _longer_wait(rows: list[Row], stated: list[tuple[Row, Change]], fault: str) -> Iterator[str]:
    """A stated wait would be taken for the longest, although a name without a clear change may have a longer one."""
    waits_us = [row.phases[change.phase].max_us or 0 for row, change in stated if change.measure is Measure.WAITS]
    if waits_us and (row := _slowest(rows)) and _longest_us(row) > max(waits_us):
        yield _longest_text(row, fault)


def _described(row: Row, change: Change, fault: str, has_end: bool) -> str:
    before, later, when = row.phases[BEFORE], row.phases[change.phase], f"{change.phase} {fault}"
    is_interval = row.kind is Kind.INTERVALS
    match change.measure:
        case Measure.FAILURES:
            return _failures(row, fault, has_end)
        case Measure.REDIRECTS:
            return f"was redirected elsewhere in {count(later.redirected)} of {some(later.count, 'request')} {when}"
        case Measure.MEDIAN:
            factor = number_text(change.size)
            was = "were" if row.kind is Kind.COMBINED else "was"
            what = f"had intervals {factor} times as long" if is_interval else f"{was} {factor} times slower"
            return f"{what} {when} (p50 {time_text(later.p50_us)}, against {time_text(before.p50_us)} before)"
        case Measure.WAITS:
            what = "had gaps of" if is_interval else "took"
            return f"{what} up to {time_text(later.max_us)} {when} ({time_text(before.max_us)} before)"
        case Measure.RATE:
            verb = "arrived" if row.kind in (Kind.PUSH, Kind.INTERVALS) else "succeeded"
            return f"{verb} {number_text(later.ok_per_s)} times a second {when} ({number_text(before.ok_per_s)} before)"


def _failures(row: Row, fault: str, has_end: bool) -> str:
    """An unanswered request might still have succeeded, so it is named for what it is."""
    phases = {phase: figures for phase, figures in row.phases.items() if phase != BEFORE and figures.errors}
    unanswered = sum(figures.unanswered for figures in phases.values())
    stopped = f"{some(unanswered, 'request')} that had no reply yet when the users were stopped"
    if unanswered == sum(figures.errors for figures in phases.values()):
        return f"had {stopped}"
    return _ended_failures(row, phases, fault, has_end) + f", counting {stopped}" * bool(unanswered)


def _ended_failures(row: Row, phases: dict[str, Figures], fault: str, has_end: bool) -> str:
    """A request counts for the phase in which it ended, so the timeouts of a fault may all come after it."""
    phase, *others = phases
    verb = "did not succeed" if any(figures.unknown for figures in phases.values()) else "failed"
    if not has_end:  # its outage lies in both phases, so their shares would suggest one that lasts
        return f"{verb} {some(sum(figures.errors for figures in phases.values()), 'time')} during or after {fault}"
    whose = "their" if row.kind is Kind.COMBINED else "its"
    text = f"{verb} in {failure_share(row, phase, 'about ')} of {whose} requests that ended {phase} {fault}"
    text += "".join(f", and in {share_text(phases[later].error_ratio)} afterwards" for later in others)
    before = row.phases[BEFORE]
    return f"{text} ({share_text(before.error_ratio)} before)" if before.errors else text


def _without_change(rows: list[Row], fault: str) -> Iterator[str]:
    """Few requests prove no change, but must not hide a long wait either. So this states the longest."""
    if rows and not any(row.phases[DURING].ok_per_s for row in rows):
        yield f"no request succeeded during {fault}"
    if row := _slowest(rows):
        yield _longest_text(row, fault)


def _slowest(rows: list[Row]) -> Row | None:
    timed = (row for row in rows if row.kind in (Kind.REQUEST, Kind.PUSH) and _longest_us(row))
    return max(timed, key=_longest_us, default=None)


def _longest_text(row: Row, fault: str) -> str:
    before_us = row.phases[BEFORE].max_us if BEFORE in row.phases else None
    usual = f" ({time_text(before_us)} before)" if before_us else ""
    return f"{row.name} took up to {time_text(_longest_us(row))} during or after {fault}{usual}"


def _longest_us(row: Row) -> float:
    """What a fault has held up may end after it, and a command's effect may outlast the command."""
    return max(figures.max_us or 0 for phase, figures in row.phases.items() if phase != BEFORE)
