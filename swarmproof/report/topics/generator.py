"""Sentences on whether the load generator kept up, and what to do if it did not."""

from collections.abc import Callable
from typing import Any

from swarmproof.judge.checks.delivery.cross_check import cross_check_text
from swarmproof.judge.checks.delivery.lag import MAX_THROTTLED_SHARE, long_stalls, was_bottleneck, was_held_up
from swarmproof.judge.checks.delivery.late_waking import lost_tasks
from swarmproof.judge.checks.delivery.lateness import LargeLateness, large_lateness
from swarmproof.judge.checks.delivery.sizing import UTILIZATION
from swarmproof.judge.stall_discount import possible_timeouts
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.offered import TASKS
from swarmproof.records.run.load_info import LoadInfo, Unanswered
from swarmproof.records.run.progress import ProgressLine
from swarmproof.report.json_values import mapping
from swarmproof.report.names import short_name
from swarmproof.report.numbers import count, in_words, some

#: How many of the seconds in which the generator was overloaded are listed.
_SECONDS_NAMED = 5
#: A generator that was late in a smaller share of the seconds, as at the start, has kept up.
_OFTEN = 0.1


def keeping_up_text(load: LoadInfo, latency: LatencyStore, *, has_sent_all: bool, has_late_limit: bool = False) -> str:
    """Say for the line `test` how the generator fell short; "" if it kept up, or that was not measured.

    Arrivals are also missed when every user waits for the server. Without `has_sent_all`, it therefore gives figures.
    `has_late_limit` says that the lateness has left a limit undecided.
    """
    share = load.generator_cpu_share
    used = "" if share is None else f"{share:.0%} of a core"
    if lost := lost_tasks(latency, load):
        return f"the load generator {lost.text}"
    if was_often_late(load, latency):
        return busy_seconds_text(load)
    if was_bottleneck(load) or (load.generator_throttled_share or 0.0) > MAX_THROTTLED_SHARE:
        return "the load generator did not keep up"
    if stalls := stalls_text(load, latency):
        return stalls
    if load.hub_lag_p99_s is None:
        return ""
    if (late := large_lateness(latency.measured())) or has_late_limit:
        effect = (
            f"which accounts for {_share_text(late, short_name)}" if late else "and the response times include that"
        )
        return f"the load generator was late, {effect}" + (f" (it used {used})" * bool(used))
    is_busy = (share or 0.0) > UTILIZATION
    if not has_sent_all:
        return used and f"the load generator {f'used {used}' if is_busy else f'was not overloaded ({used})'}"
    late_s = len(load.measured_lagged_seconds)
    text = "the load generator kept up" + (f" in all but {some(late_s, 'second')}" if late_s else "")
    return f"{text}, but used {used}" if is_busy else text * bool(late_s)


def lateness_text(latency: LatencyStore, shown: Callable[[str], str] = short_name) -> str:
    """Return the line under a table of response times; "" unless the generator's lateness is a large part of them."""
    if not (late := large_lateness(latency)):
        return ""
    return (
        f"the load generator's own lateness is {_share_text(late, shown)}, "
        f"which would be about {in_words(late.on_time_us / 1e6)} without it"
    )


def _share_text(late: LargeLateness, shown: Callable[[str], str]) -> str:
    return f"{late.share:.0%} of the p{late.percent} of {shown(late.name) if late.name else 'all requests'}"


def was_often_late(load: LoadInfo, latency: LatencyStore) -> bool:
    """Whether the generator was, apart from the brief stalls that `stalls_text` names."""
    span, stalls = latency.measured().span(), latency.evidence.stalls
    lagged = [at_s for at_s in load.measured_lagged_seconds if was_bottleneck(load) or not stalls.long(at_s, at_s + 1)]
    return len(lagged) > max(1, _OFTEN * (span.end_s - span.begin_s))


def generator_lines(load: dict[str, Any]) -> list[str]:
    """Return all sentences about the generator. `load` is that part of run.json, here and below."""
    info = LoadInfo.from_json(load)
    if info.damaged:
        return ["the load generator's statistics cannot be read"]
    lines = [_early_end(info), _own_delay(info), busy_seconds_text(info), arrivals_text(load), clock_text(load)]
    if info.fast_requests:
        lines.append("the load ran with --fast-requests")
    if info.kernel_times is False:
        lines.append("--receive-times kernel is unavailable, so response times end when the generator read the reply")
    lines.append(unanswered_text(info.unanswered.to_json()))
    lines += [
        f"{feed.file} ran out after {some(feed.rows, 'row')}; further reads got no data" for feed in info.used_up_feeds
    ]
    lines.append(cross_check_text(info.little) if info.little else "")
    lines.append(lost_text(load))
    lines.append(info.generator_advice or "")
    return [line for line in lines if line]


def _early_end(load: LoadInfo) -> str:
    if not load.ended_by_script or load.start_ns is None or load.end_ns is None or load.run_time_s is None:
        return ""
    return f"the script ended the run after {(load.end_ns - load.start_ns) / 1e9:.1f} s of {load.run_time_s:g} s"


def _own_delay(load: LoadInfo) -> str:
    """Say how much the generator added to the response times, and how busy it was."""
    parts = []
    if load.hub_lag_p99_s is not None:
        parts.append(f"added up to {in_words(load.hub_lag_p99_s)} to 99 % of the requests{_worst(load.hub_lag_max_s)}")
    if load.unread_p99_s is not None:
        parts.append(
            f"read 99 % of the sampled replies within {in_words(load.unread_p99_s)}{_worst(load.unread_max_s)}"
        )
    if load.generator_cpu_share is not None:
        parts.append(f"used {load.generator_cpu_share:.0%} of a core")
    return f"the load generator {', '.join(parts)}" if parts else ""


def _worst(max_s: float | None) -> str:
    return f" (worst: {in_words(max_s)})" if max_s is not None else ""


def busy_seconds_text(load: LoadInfo) -> str:
    """Name the seconds in which the generator was later than the inaccuracy of timers explains."""
    lagged, start_ns = load.measured_lagged_seconds, load.start_ns
    if not lagged:
        return ""
    which, length_s = "", len(lagged)
    if start_ns is not None:
        if load.end_ns:  # the load covers only a part of its first and its last second
            length_s = min(length_s, max(1, round((load.end_ns - start_ns) / 1e9)))
            lagged = lagged[:length_s]
        named = ", ".join(f"{max(0, second - start_ns // 1_000_000_000)} s" for second in lagged[:_SECONDS_NAMED])
        which = f" (at {named}{', ...' if len(lagged) > _SECONDS_NAMED else ''})"
    whose = "that second" if len(lagged) == 1 else "those seconds"
    state = "held up" if was_held_up(load) else "overloaded"
    text = (
        f"the load generator was {state} in {some(length_s, 'different second') if length_s > 1 else '1 second'}{which}"
    )
    if load.stalls and (percent := round(100 * load.stalls.share)):
        text += f", for {percent}% of the time in all"
    return f"{text}, and the response times of {whose} may include its delay"


def stalls_text(load: LoadInfo, latency: LatencyStore) -> str:
    """Say when the generator stalled for long, and how many requests failed meanwhile; "" if it did not."""
    if not (stalls := long_stalls(latency)):
        return ""
    begin_s = latency.span().begin_s
    times = [f"{max(stall.begin_s - begin_s, 0):.0f} s" for stall in stalls[:_SECONDS_NAMED]]
    when = ", ".join([*dict.fromkeys(times), *["..."] * (len(stalls) > _SECONDS_NAMED)])
    total_s = sum(stall.length_s for stall in stalls)
    text = f"the load generator stalled for {total_s:.1f} s{' in all' * (len(stalls) > 1)}"
    where = f", blocked in {load.stalls.blocking_call}" if load.stalls and load.stalls.blocking_call else ""
    text += f" (at {when}){where}, and the response times may include that"
    if timeouts := possible_timeouts(latency).total():
        text += f"; {some(timeouts, 'request')} pending at that time did not succeed"
    return text


def arrivals_text(load: dict[str, Any]) -> str:
    """Say what became of the requests or tasks that were due in an open load; "" in a closed one."""
    info = LoadInfo.from_json(load)
    if not info.rate:
        return ""
    issued, dropped, unissued = info.issued, info.dropped, info.unissued
    parts = [f"{count(issued)} issued"] if issued is not None else []
    parts += [f"{count(dropped)} dropped" if dropped else "none dropped"] if dropped is not None else []
    parts += [f"{count(unissued)} due when the run ended"] if unissued else []
    parts += [f"{count(empty)} reported no request"] if (empty := info.tasks_without_request) else []
    text = f"arrivals at {info.rate} {info.rate_counts} per second: {', '.join(parts) or 'no counts were recorded'}"
    if dropped:
        text += " (no user was free in time)"
    if info.rate_counts == TASKS:
        text += "; all other rates count requests"
    if info.unscheduled_classes:
        text += f"; the rate does not apply to {', '.join(info.unscheduled_classes)}"
    return text


def unanswered_text(unanswered: Any) -> str:
    """Say how many requests had no reply when the users were stopped, given `load.unanswered`; "" for none."""
    waiting = Unanswered.from_json(mapping(unanswered))
    if not (number := waiting.count):
        return ""
    were = "one request was" if number == 1 else f"{count(number)} requests were"
    longest = in_words(waiting.longest_s)
    return f"{were} unanswered when the users were stopped, after up to {longest}"


def clock_text(load: dict[str, Any]) -> str:
    """Say how well the clocks of the workers' machines are known; "" when all share the master's."""
    known = (LoadInfo.from_json(load).clocks or {}).values()
    apart = [clock for clock in known if not clock.shared]
    if not apart:
        return ""
    error_s = max(clock.error_s for clock in apart)
    return f"{len(apart)} of {len(known)} workers have separate clocks, with offsets known to ±{in_words(error_s)}"


def lost_text(load: dict[str, Any]) -> str:
    """Say which requests are missing because workers were lost; "" when no worker was."""
    info = LoadInfo.from_json(load)
    if not (lost := info.lost_workers):
        return ""
    parts = []
    unreported, about = info.unreported_requests, info.unsalvaged_requests_about
    if unreported:
        parts.append(f"{unreported} requests recorded but not reported are missing from Locust's table only")
    if about:
        parts.append(f"about {about} requests are missing from all results")
    if arrivals := info.lost_arrivals_about:
        parts.append(f"about {arrivals} arrivals were not issued or not reported")
    who = f"{len(lost)} workers were" if len(lost) > 1 else "one worker was"
    return f"{who} lost: {'; '.join(parts) or 'no recorded data is missing'}"


def backlog_text(progress: dict[str, Any]) -> str:
    """Describe the workers whose records are behind in a line of progress; "" if there are none."""
    line = ProgressLine.from_json(progress)
    if not line.workers_behind:
        return ""
    size = f"{max(line.backlog_bytes / 1e6, 0.1):.1f} MB"
    return f"{some(line.workers_behind, 'worker')} BEHIND with records ({size} at {line.furthest_behind})"
