"""The data of the report's charts, as plain lists ready for JSON. Times are seconds since the start of the load."""

import itertools
import math
from collections import Counter
from collections.abc import Iterator
from functools import partial
from typing import Any, Final

from swarmproof.core.listing import name_some
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.limit_language.limits import DURING, PHASES, Stretch
from swarmproof.judge.limit_language.phases import stretches_of
from swarmproof.judge.outages.charts import Chart, outage_bands, time_axis
from swarmproof.judge.outages.request_timeline import Timeline
from swarmproof.records.loads.demand import arrivals_until
from swarmproof.records.loads.outcome import Ending
from swarmproof.records.loads.profile import REQUESTS, TASKS, LoadGroup
from swarmproof.records.measurements.during import TimesDuring, periods_of, times_during
from swarmproof.records.measurements.histogram import Histogram, merge, supports
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.leadership import Leader
from swarmproof.records.run.progress import ProgressLine
from swarmproof.records.service.interruptions import InterruptionEnd, InterruptionKind
from swarmproof.records.steps import tracked
from swarmproof.report.contents import Contents
from swarmproof.report.names import node
from swarmproof.report.topics.recovery import users_of

#: More points than this on a time axis show nothing more; each point of a longer run covers several seconds.
MAX_POINTS = 600

#: The counts of arrivals reach the master at this interval.
_WORKER_REPORT_S: Final = 3

#: The leader ribbon ends after this many changes.
_MAX_RIBBON: Final = 500

#: The name of the series of all requests together.
ALL = "all operations"
_WHOLE_RUN: Final = "whole run"

#: Percentiles of the curve: evenly spread on the axis of "nines" that the tail needs.
_CURVE = (0, 10, 20, 30, 40, 50, 60, 70, 75, 80, 85, 90, 92.5, 95, 97, 98, 99, 99.5, 99.8, 99.9, 99.95, 99.99, 99.999)


def time_series(contents: Contents) -> dict[str, dict[str, list[float | None]]]:
    """Return the series of each request name and of all together, with the columns of `Chart.series`."""
    store, zero_s = contents.with_warm_up or contents.latency, zero_of(contents)
    axis = time_axis(Timeline(store, None), MAX_POINTS)
    names = tracked("charting response times", charted_names(store) if axis else [])
    return {name or ALL: Chart(only_supported=True).series(Timeline(store, name), axis, zero_s) for name in names}


def served_series(contents: Contents) -> dict[str, list[float]]:
    """Return the running users that were ``served`` and ``unserved`` at the times ``t``; {} if that is not known.

    A user is served unless it is in an interruption, so think times and long polls leave no gap.
    """
    load, zero_s, end_s = contents.latency.evidence.load, zero_of(contents), contents.latency.span().end_s
    running, unserved = Counter[int](), Counter[int]()
    for account in (account for name, account in load.classes.items() if load.is_attributed(name)):
        if not account.counts_failed_visits:  # the slots of visits are no users
            running += account.running
            unserved += account.unserved & account.running
    # Users are counted at the end of a second. One more shows it if they have all ended.
    seconds = range(min(running), min(max(running) + 2, int(end_s))) if running else range(0)
    if not seconds:
        return {}
    for at_s, most in _most_unserved(contents, seconds):
        unserved[at_s] = min(unserved[at_s], most)
    unserved |= _unrecovered(contents, seconds) & running
    step = math.ceil(len(seconds) / MAX_POINTS)
    worst = [max(seconds[first : first + step], key=unserved.__getitem__) for first in range(0, len(seconds), step)]
    return {
        "t": [round(at_s + 1 - zero_s, 3) for at_s in worst],
        "served": [running[at_s] - unserved[at_s] for at_s in worst],
        "unserved": [unserved[at_s] for at_s in worst],
    }


def _most_unserved(contents: Contents, seconds: range) -> Iterator[tuple[int, int]]:
    """Yield how many users the verdict allows to be unserved at the end of each second outside a recovery.

    The load counts a user until it retries a route, whereas the judge knows whether the route's outage was over.
    """
    changes, recoveries = Counter[int](), set[int]()
    for fault in contents.faults:
        if (users := users_of(contents, fault)) and users.after_s is not None:
            since_ns = (fault.traits.acts_in_turn and fault.healed_ns) or fault.requested_ns
            served = min(int(since_ns / NS_PER_S + users.after_s), seconds.stop)
            recoveries.update(range(max(fault.requested_ns // NS_PER_S, seconds.start), served))
            changes[served] += users.affected - users.served_again - users.reconnected
    if not recoveries:
        return
    for row in contents.latency.evidence.interruptions.rows():
        first = max(int(row.first_s), seconds.start)
        if row.kind is not InterruptionKind.GAP:
            is_judged = not recoveries.isdisjoint((int(row.last_s) - 1, int(row.last_s)))
            until_s = row.resumed_s if is_judged and row.resumed_s else row.end_s + 1
            changes[first] += row.users
            changes[max(first, int(until_s))] -= row.users
    totals = itertools.accumulate(changes[at_s] for at_s in seconds)
    yield from ((at_s, most) for at_s, most in zip(seconds, totals, strict=True) if at_s not in recoveries)


def _unrecovered(contents: Contents, seconds: range) -> Counter[int]:
    """Count, by second, the users that did not recover from a fault.

    The load misses one that fails on a single route, and had no success there before. The judge knows that others had.
    """
    found = Counter[int]()
    rows = [row for row in contents.latency.evidence.interruptions.rows() if row.is_primary and row.failures]
    for fault in contents.faults:
        if (users := users_of(contents, fault)) and users.unserved:
            first, changes = max(fault.requested_ns // NS_PER_S, seconds.start), Counter[int]()
            for row in (row for row in rows if row.last_s * NS_PER_S > (fault.healed_ns or fault.requested_ns)):
                changes[max(int(row.first_s), first)] += row.users
                changes[int(row.end_s) + (row.ending is InterruptionEnd.OPEN)] -= row.users
            totals = itertools.accumulate(changes[at_s] for at_s in range(first, seconds.stop))
            found |= Counter({at_s: min(total, users.unserved) for at_s, total in enumerate(totals, first)})
    return found


def charted_names(store: LatencyStore) -> list[str | None]:
    return [None, *store.operations()] if len(store.operations()) > 1 else [*store.operations()]


def zero_of(contents: Contents) -> float:
    """Return the time of the monotonic clock, in seconds, that the charts count from."""
    seconds = contents.latency.seconds()
    return (contents.start_ns or (seconds[0] if seconds else 0) * NS_PER_S) / NS_PER_S


#: A time, and a count up to then.
_Total = tuple[float, int]


def rate_series(contents: Contents) -> list[dict[str, Any]]:
    """Return what each schedule ``asked`` for and ``sent`` per second at the times ``t``.

    A rate of requests that is the only schedule is left out, since the timeline has its `arrivals` beside its requests.
    """
    profile, series = contents.info.load.profile, []
    for group in (group for group in profile.groups if group.rate or not group.is_common):
        if group.rate_counts != REQUESTS or profile.class_groups:
            totals = _issued_requests(contents) if group.rate_counts == REQUESTS else _started_tasks(contents, group)
            columns = dict(zip(("t", "asked", "sent"), _per_second(contents, group, totals), strict=True))
            series.append({"name": name_some(group.classes), "unit": group.rate_counts or TASKS, **columns})
    return series


def arrivals(contents: Contents) -> dict[str, list[float]]:
    """Return what `--rate` ``offered`` and ``dropped`` a second at times ``t`` if it is the only schedule; else {}."""
    load, lines = contents.info.load, map(ProgressLine.from_json, contents.progress)
    if load.profile.class_groups or not load.rate_groups:
        return {}
    totals = [(line.elapsed_s, line.dropped) for line in lines if line.elapsed_s and line.dropped is not None]
    times, offered, dropped = _per_second(contents, load.rate_groups[0], totals)
    return {"t": times, "offered": offered, "dropped": dropped} if times else {}


def _per_second(contents: Contents, group: LoadGroup, totals: list[_Total]) -> tuple[list[float], ...]:
    """Return the middle of each interval, the rate that the group asked for if it has one, and that of `totals`."""
    load = contents.info.load
    outcome = load.outcomes.get(group.name)
    until_s = load.run_time_s or (outcome.done_s if outcome and outcome.ending == Ending.RUN_TIME else 0) or math.inf
    times, asked, counted = [], [], []
    totals = [(0.0, 0), *totals[: -1 : max(1, math.ceil(len(totals) / MAX_POINTS))], *totals[-1:]]
    for (begin_s, earlier), (end_s, later) in itertools.pairwise(totals):
        if end_s > begin_s:
            due = arrivals_until(group, min(end_s, until_s)) - arrivals_until(group, begin_s)
            times.append(round((begin_s + end_s) / 2, 3))
            asked.append(round(max(due, 0) / (end_s - begin_s), 2))
            counted.append(round(max(later - earlier, 0) / (end_s - begin_s), 2))
    return times, asked if group.rate else [], counted


def _issued_requests(contents: Contents) -> list[_Total]:
    """The last interval, which may be very short, is joined with the one before."""
    lines = list(map(ProgressLine.from_json, contents.progress))
    step = _WORKER_REPORT_S if any(line.workers for line in lines) else 1
    return [(line.elapsed_s or 0.0, line.issued or 0) for line in (*lines[step : -step - 1 : step], *lines[-1:])]


def _started_tasks(contents: Contents, group: LoadGroup) -> list[_Total]:
    """The partial first and last seconds are joined with their neighbours."""
    store, zero_s = contents.with_warm_up or contents.latency, zero_of(contents)
    accounts, end_s = store.evidence.load.classes, store.span().end_s
    starts = sum((accounts[name].task_starts for name in group.classes if name in accounts), Counter[int]())
    seconds = range(int(zero_s), int(end_s) - 1)
    sent = itertools.accumulate(starts[second] for second in seconds)
    totals = [(second + 1 - zero_s, count) for second, count in zip(seconds, sent, strict=True)]
    return [*totals[1:], (end_s - zero_s, starts.total())]


def percentile_curves(contents: Contents) -> dict[str, dict[str, dict[str, list[float]]]]:
    """Return the `curve_of` each request name, and of all together, in each of the `phases_of` the run."""
    store = contents.latency
    phases = phases_of(contents)
    curves: dict[str, dict[str, dict[str, list[float]]]] = {}
    for name in tracked("charting percentiles", charted_names(store)):
        found, whole = {}, store.waited(name)
        for phase, stretches in phases.items():
            ended_in = partial(store.waited, name)
            histogram: Histogram | TimesDuring
            if phase == _WHOLE_RUN:
                histogram = whole
            elif phase == f"{DURING} faults":
                first, stop = phases[_WHOLE_RUN][0]
                histogram = times_during(ended_in, periods_of(contents.faults, stop), first, stop, whole=whole)
            else:
                histogram = merge([ended_in(*stretch) for stretch in stretches])
            if supports(histogram.total, 50):
                found[phase] = curve_of(histogram)
        if found:
            curves[name or ALL] = found
    return curves


def phases_of(contents: Contents) -> dict[str, list[Stretch]]:
    """Return the seconds of the whole run, and those before, during and after faults as thresholds define them."""
    seconds = contents.latency.seconds()
    if not seconds:
        return {}
    whole = (seconds[0], seconds[-1] + 1)
    found = {_WHOLE_RUN: [whole]}
    for phase in PHASES:
        stretches = stretches_of(contents.faults, phase, whole)
        if stretches:
            found[f"{phase} faults"] = stretches
    return found


def curve_of(histogram: Histogram | TimesDuring) -> dict[str, list[float]]:
    """Return a histogram's percentiles: ``x`` is 1 / (1 - p), for a logarithmic axis, and ``ms`` the time.

    The curve ends where less than one sample would lie above it.
    """
    reached = [percent for percent in _CURVE if supports(histogram.total, max(percent, 50))]
    return {
        "x": [1 / (1 - percent / 100) for percent in reached],
        "ms": [time_us / 1000 for time_us in histogram.percentiles_us(reached)],
    }


def leader_ribbon(contents: Contents) -> list[dict[str, Any]]:
    """Return each period of leadership: ``from``, ``to``, ``leader`` (None if nobody led), ``term`` and ``cluster``.

    A run that recorded no changes of leader is drawn from the leaders before and after each fault.
    """
    seconds = contents.latency.seconds()
    if not seconds:
        return []
    changes = contents.leaders or _leaders_from_faults(contents)
    end_s = seconds[-1] + 1 - zero_of(contents)
    first_s = min(0.0, seconds[0] - zero_of(contents))
    stretches: list[dict[str, Any]] = []
    lone = {target.name for target in contents.info.targets if len(target.members) == 1}  # their node leads nobody
    for cluster in dict.fromkeys(change.cluster for change in changes if change.cluster not in lone):
        of_cluster = [change for change in changes if change.cluster == cluster]
        for change, following in zip(of_cluster, [*of_cluster[1:], None], strict=True):
            begin = max(contents.elapsed_s(change.at_ns), first_s)
            end = min(contents.elapsed_s(following.at_ns), end_s) if following is not None else end_s
            if end > begin:
                stretches.append(
                    {
                        "from": round(begin, 3),
                        "to": round(end, 3),
                        "leader": change.leader,
                        "term": change.term,
                        "cluster": cluster,
                    }
                )
    return stretches[:_MAX_RIBBON]


def _leaders_from_faults(contents: Contents) -> list[Leader]:
    changes: list[Leader] = []
    for fault in contents.faults:
        before, after = fault.before.get("leader"), fault.after.get("leader")
        if not changes and before:
            changes.append(Leader(contents.start_ns or 0, "", node(before), _term(fault.before)))
        new_leader_s = fault.figures.get("new_leader_s")
        if new_leader_s is not None and after:
            changes.append(Leader(fault.requested_ns, "", None, _term(fault.before)))
            changes.append(
                Leader(fault.requested_ns + int(new_leader_s * NS_PER_S), "", node(after), _term(fault.after))
            )
    return changes


def _term(state: dict[str, Any]) -> int:
    term = state.get("term")
    return term if isinstance(term, int) else 0


def fault_bands(contents: Contents) -> list[dict[str, Any]]:
    """Return a band for each fault, ``from`` its effect ``to`` its heal or the end of the run, and its ``outages``."""
    seconds = contents.latency.seconds()
    end_s = seconds[-1] + 1 - zero_of(contents) if seconds else 0.0
    rows = {row.get("id"): row for row in contents.outages}
    bands = []
    for fault in contents.faults:
        at_s = contents.fault_at_s(fault)
        healed_s = contents.elapsed_s(fault.healed_ns) if fault.healed_ns is not None else None
        until_s = end_s if healed_s is None else healed_s
        bands.append(
            {
                "from": round(at_s, 3),
                "to": round(max(at_s, until_s) if fault.took_effect else at_s, 3),
                "healed": round(healed_s, 3) if healed_s is not None and fault.took_effect else None,
                "outages": outage_bands(
                    fault, rows.get(str(fault.id), {}), contents.elapsed_s(fault.requested_ns), end_s
                ),
                "text": f"{fault.kind} {fault.victims}",
                "kind": fault.kind,
                "took_effect": fault.took_effect,
            }
        )
    return bands
