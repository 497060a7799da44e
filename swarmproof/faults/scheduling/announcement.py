"""Describes a schedule before it runs, for the start form of the web UI."""

from collections import defaultdict
from collections.abc import Sequence

from swarmproof.core.redaction import redact_data
from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.faults.schedule import FaultSpec, ScheduledFault
from swarmproof.records.periods import show_s


def announce(schedule: Sequence[ScheduledFault], run_time_s: float | None) -> list[str]:
    """Return a line for each fault of the plan, such as `kill leader at 10 s, restart after 2 s`, without secrets."""
    due_times: dict[FaultSpec, list[float]] = defaultdict(list)
    for fault in schedule:
        due_times[fault.spec].append(fault.due_s)
    lines: list[str] = redact_data([_line(spec, times_s, run_time_s) for spec, times_s in due_times.items()])
    return lines


def _line(spec: FaultSpec, times_s: list[float], run_time_s: float | None) -> str:
    reached = [time_s for time_s in times_s if run_time_s is None or time_s < run_time_s]
    if not reached:
        return f"{spec.what} is due at {show_s(times_s[0])}, which this run time does not reach"
    first, last = show_s(reached[0]), show_s(reached[-1])
    if reached[1:]:
        when = f" {len(reached)} times from {first} to {last}"
    elif spec.is_conditional:
        when = f" from {first}" if reached[0] else ""
    else:
        when = f" at {first}"
    text = f"{spec.what}{when}{spec.condition}"
    if spec.heal_after_s is None:
        return text
    heal = "restart after" if CATALOGUE[spec.kind].heal_word == "restart" else "for"
    return f"{text}, {heal} {show_s(spec.heal_after_s)}"
