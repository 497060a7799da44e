"""The result line that says where requests waited, and which part of a run it is about."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Final

from swarmproof.core.listing import name_some
from swarmproof.core.units import NS_PER_S, US_PER_S
from swarmproof.judge.answers import Decision
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds import (
    LASTING_OUTAGE,
    LASTING_SLOWDOWN,
    LATE_RECOVERY,
    NO_RECOVERY,
    OPEN_OUTAGE,
    OPEN_SLOWDOWN,
    UNSERVED_USERS,
)
from swarmproof.judge.limit_language.limits import Limit, stored_limits
from swarmproof.judge.limit_language.phases import stretches_for
from swarmproof.judge.limit_language.stages import in_stage
from swarmproof.judge.questions import FAILING, LIMITS
from swarmproof.judge.questions import RECOVERY as RECOVERY_QUESTION
from swarmproof.records.derived.reach import Server
from swarmproof.records.hops import Hop, HopFigures, HopRecord, HopRow
from swarmproof.records.measurements.during import periods_of
from swarmproof.records.measurements.evidence import BLOCKED_AFTER_S
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.internal_errors import bug_text
from swarmproof.records.run.resources import ResourceReader
from swarmproof.records.run.traffic import LOAD, UNIDENTIFIED
from swarmproof.records.store_activity import DISK, LOCK, RUNNING, WAL, StoreActivity
from swarmproof.report.hops.figures import Period, confirmed, is_one_or_more
from swarmproof.report.hops.instances import UnevenService
from swarmproof.report.hops.state import CpuLimitKind, CpuUse, cpu_near_limit
from swarmproof.report.hops.waiting import OnwardCalls, TracingObstacle, WaitingPlace, WaitingQuestion, find_waiting
from swarmproof.report.numbers import count, in_words, some
from swarmproof.report.topics.servers import servers_of_findings, servers_of_limit

if TYPE_CHECKING:
    from swarmproof.report.contents import Contents

#: The findings that requests were still failing or slow when the load ended.
_AT_THE_END: Final = frozenset(
    {LASTING_OUTAGE, NO_RECOVERY, LASTING_SLOWDOWN, OPEN_OUTAGE, OPEN_SLOWDOWN, UNSERVED_USERS}
)
_AWAITED: Final = {
    RUNNING: "ran",
    DISK: "waited for the disk",
    WAL: "waited for the write-ahead log",
    LOCK: "waited for a lock",
}
_AWAITED_SHOWN: Final = 3
NOWHERE: Final = "at none of the services: their sockets showed no call that stayed unanswered for long"


def load_period(contents: Contents) -> Period:
    """Return when the users began tasks, including the warm-up. Queues drain while the last tasks end."""
    span, load = (contents.with_warm_up or contents.latency).span(), contents.info.load
    length_s = min(filter(None, (span.length_s, load.run_time_s, load.stages_s, load.profile.length_s)), default=0.0)
    end_ns = int((span.begin_s + length_s) * NS_PER_S)
    return int(span.begin_s * NS_PER_S), min(end_ns, load.due_until_ns or end_ns)


def fault_periods(contents: Contents) -> list[Period]:
    stop = load_period(contents)[1] // NS_PER_S + 1
    return [(period.effect_ns, period.end_ns) for period in periods_of(contents.faults, stop)]


def unconfirmed_periods(faults: Iterable[FaultRecord]) -> list[Period]:
    """Return for each fault the time from its request to its confirmation."""
    return [(period.begin_ns, period.effect_ns) for period in periods_of(faults, 0)]


def waiting_of(contents: Contents) -> WaitingPlace | None:
    """Return where requests waited, if a recovery or a time limit has failed and the run has recorded its hops.

    If none was seen to wait, that is only worth saying beside a missed time limit. A recovery also fails by errors.
    """
    return waiting_or_problem(partial(_first_waiting, contents))


def waiting_or_problem(find: Callable[[], WaitingPlace | None]) -> WaitingPlace | None:
    """Return what `find` does, or else its error: a failure must be shown even without its cause."""
    try:
        return find()
    except Exception as error:
        return WaitingPlace(problem=bug_text(error, "swarmproof"))


def _first_waiting(contents: Contents) -> WaitingPlace | None:
    if contents.hops is None or not contents.hops.rows:
        return None
    record = replace(contents.hops, rows=confirmed(contents.hops.rows, unconfirmed_periods(contents.faults)))
    for question, findings, is_missed_limit, servers in _questions(contents):
        services = {server.target.name for server in servers or () if server.target}
        if servers and not services:  # the sockets of a server outside the plan are not watched
            continue
        waiting = waiting_with_state(contents, record.into(services) if services else record, question)
        if waiting is not None and (waiting.path or is_missed_limit):
            return None if _awaited_no_reply(contents, question, waiting) else replace(waiting, findings=findings)
    return None


def waiting_with_state(contents: Contents, hops: HopRecord, question: WaitingQuestion) -> WaitingPlace | None:
    """Add the CPU use of the named service and the pauses, which are not in the record of the hops."""
    if (waiting := find_waiting(hops, question)) is None or not waiting.place:
        return waiting
    info = contents.info
    members = [member.name for target in info.targets if target.name == waiting.service for member in target.members]
    instances = members if waiting.place == waiting.service else [waiting.place]
    use = cpu_near_limit(ResourceReader(contents.run, 0).new_samples(), waiting.rows, instances)
    cpu = use and use._replace(instance=info.node_label(use.instance))
    return replace(waiting, cpu=cpu, is_in_pause=_is_in_pause(waiting.rows, contents.faults))


def _is_in_pause(rows: Sequence[HopRow], faults: Sequence[FaultRecord]) -> bool:
    stop_s = max((row.end_ns for row in rows), default=0) // NS_PER_S + 1
    pauses = periods_of([fault for fault in faults if fault.kind == "pause"], stop_s)
    paused = sum(any(row.begin_ns < pause.end_ns and pause.begin_ns < row.end_ns for pause in pauses) for row in rows)
    return 2 * paused > len(rows)


def _awaited_no_reply(contents: Contents, question: WaitingQuestion, waiting: WaitingPlace) -> bool:
    """Whether the load's own records show that its oldest unanswered call was no request.

    To a socket, a message that expects no reply looks like a call. So does a request that has timed out.
    """
    store, figures = contents.with_warm_up or contents.latency, waiting.figures
    evidence = store.evidence
    if len(waiting.path) != 1 or figures is None or round(figures.gone) or not evidence.one_way:
        return False
    names = [name for name in store.operations() if evidence.role_of(name) is not Role.PUSH]
    since_ns = min((begin_ns for begin_ns, _ in question.periods), default=question.load[1])
    if any(any(store.outcomes(name, int(since_ns / NS_PER_S - figures.oldest_s))[1:3]) for name in names):
        return False
    waits_us = [store.histogram(name).max_us for name in names] + [us for _, us in store.unanswered().values()]
    # Shorter waits that had not ended are not recorded.
    return max(max(waits_us, default=0) / US_PER_S, evidence.longest_blocked_s) + BLOCKED_AFTER_S < figures.oldest_s


def _questions(contents: Contents) -> Iterator[tuple[WaitingQuestion, list[Finding], bool, list[Server] | None]]:
    """Yield what has failed or is undecided, the most important first.

    Each comes with its findings, whether it is a missed time limit, and the only servers that it can concern, if known.
    """
    if (decision := contents.result.decision) is None:
        return
    load, faults = load_period(contents), fault_periods(contents)
    fault_ns = min((begin_ns for begin_ns, _ in faults), default=None)
    findings = [found for found in decision.answers[RECOVERY_QUESTION].findings if found.effect in FAILING]
    results = {result.limit: result for result in contents.stored.check("thresholds").limits.results}
    limits = [limit for limit in stored_limits(contents.info.all_thresholds) if isinstance(limit, Limit)]
    failed = [(limit, result) for limit in limits if (result := results.get(str(limit))) and not result.holds]
    if at_the_end := [found for found in findings if found.kind in _AT_THE_END]:
        yield WaitingQuestion(load, fault_ns=fault_ns), at_the_end, False, servers_of_findings(at_the_end, contents)
    long_outages = [result.text for limit, result in failed if limit.statistic.is_of_outages and result.holds is False]
    late = [found for found in findings if found.kind == LATE_RECOVERY]
    if late or long_outages:
        late += _findings_of_limits(decision, long_outages)
        yield WaitingQuestion(load, [(fault_ns or load[0], load[1])], fault_ns=fault_ns), late, False, None
    for limit, result in sorted(failed, key=lambda pair: pair[1].holds is None):
        is_time = limit.is_upper and limit.statistic.is_ordered and result.measured is not None
        if is_time and (question := _of_limit(contents, limit, load, fault_ns)):
            of_limit = _findings_of_limits(decision, [result.text])
            yield question, of_limit, result.holds is False, servers_of_limit(limit, contents)


def _findings_of_limits(decision: Decision, texts: Sequence[str]) -> list[Finding]:
    """`texts` are those of the limits' results, from which the check has made its findings."""
    findings = (*decision.answers[RECOVERY_QUESTION].findings, *decision.answers[LIMITS].findings)
    return [found for found in findings if any(text.startswith(found.sentence) for text in texts)]


def _of_limit(contents: Contents, limit: Limit, load: Period, fault_ns: int | None) -> WaitingQuestion | None:
    """Return None for a limit on a metric that is no time."""
    store = contents.latency
    span = store.span()
    limit = in_stage(store, contents.info.load, limit)
    stretches = stretches_for(contents.faults, limit, (int(span.begin_s), int(span.end_s) + 1))
    samples = Samples.of(store, limit, stretches, span)
    if samples is None or (samples.info is not None and not samples.info.is_time):
        return None
    periods = [(first * NS_PER_S, min(stop * NS_PER_S, load[1])) for first, stop in stretches]
    limit_s, share = time_and_share(store, limit, samples, stretches)
    return WaitingQuestion(load, periods, limit_s, fault_ns, share)


def time_and_share(
    store: LatencyStore, limit: Limit, samples: Samples, stretches: Sequence[tuple[int, int]]
) -> tuple[float, float]:
    """Return the time that a request may take, and the share of all waiting that belongs to the limit's requests."""
    times = [store.histogram(None, start_s=first, end_s=stop) for first, stop in stretches]
    if samples.info or samples.task:  # it consists of several requests, each of which is shorter
        percent = limit.statistic.sampled_percent
        slowest_us = max((one.percentile_us(percent) for one in times if one.total), default=inf)
        return min(limit.value, slowest_us / US_PER_S), 1.0
    return limit.value, min(samples.times.sum_us / (sum(one.sum_us for one in times) or 1), 1.0)


def caller_name(caller: str) -> str:
    return {LOAD: "the users", UNIDENTIFIED: "unidentified callers"}.get(caller, caller)


def waiting_text(waiting: WaitingPlace) -> str:
    """Return the text that follows the label `waiting`. Rates of calls are estimates, and say so."""
    if waiting.problem:
        return f"not available: {waiting.problem}"
    if waiting.obstacle is not None and waiting.obscure is not None:
        return f"sockets cannot tell where: {_obstacle_text(waiting, waiting.obscure)}"
    if waiting.unseen_s:
        return f"not seen: the sockets' figures are up to {waiting.unseen_s:.0f} s apart, and can miss a shorter wait"
    if waiting.figures is None:
        return NOWHERE
    clauses = [f"at {waiting.place}: {_calls_text(waiting, waiting.figures)}"]
    clauses += map(_uneven_text, waiting.uneven)
    clauses += [_cpu_text(waiting.cpu)] if waiting.cpu else []
    clauses += _query_clauses(waiting.active)
    clauses += _lock_clauses(waiting.store)
    if multiplied := waiting.multiplied:
        callee = "it" if multiplied.hop.callee == waiting.place else multiplied.hop.callee
        factor = multiplied.load_factor
        users = (
            "although the users sent as many"
            if 0.8 <= factor <= 1.25
            else f"while the users sent {factor:.1f} times as many"
        )
        rates = f"about {_rounded(multiplied.calls_per_s)} calls/s ({_rounded(multiplied.before_per_s)} before)"
        clauses.append(f"{caller_name(multiplied.hop.caller)} sent {callee} {rates}, {users} as before")
    if waiting.onward:
        clauses.append(_onward_text(waiting.onward, waiting.place))
    return "; ".join(clauses)


def _rounded(number: float) -> str:
    return count(round(number))


def _calls_were(number: float) -> str:
    return "1 call was" if round(number) <= 1 else f"{_rounded(number)} calls were"


def _calls_text(waiting: WaitingPlace, now: HopFigures) -> str:
    """A Unix socket shows only some of the calls and of their time, so the calls in front of it are quoted too."""
    if (in_front := waiting.in_front) is None:
        return _unanswered_text(now, waiting.before)
    is_quoted = round(in_front.unanswered) > 0
    if is_quoted and now.uncounted and not in_front.uncounted:
        now = replace(now, oldest_s=0.0)
    text = (_connections_text if round(now.unix_connections) else _unanswered_text)(now, waiting.before)
    if is_quoted:
        in_front = replace(in_front, oldest_s=0.0) if in_front.uncounted else in_front
        text += f"; in front of it, at {waiting.path[-1].caller}, {_unanswered_text(in_front, None)}"
    return text


def _connections_text(now: HopFigures, before: HopFigures | None) -> str:
    text = f"it had {some(round(now.uncounted), 'connection')} on its Unix socket on average"
    text += "" if before is None else f" ({_rounded(before.uncounted)} before)"
    if is_one_or_more(now.unaccepted) and 2 * now.unaccepted >= now.unread:
        return f"{text}, and had not accepted {_rounded(now.unaccepted)} of them"
    return (
        f"{text}, and had not read the call on {_rounded(now.unread)} of them" if is_one_or_more(now.unread) else text
    )


def _unanswered_text(now: HopFigures, before: HopFigures | None) -> str:
    text = f"{'at least ' * bool(round(now.unix_connections))}{_calls_were(now.unanswered)} unanswered on average"
    text += "" if before is None else f" ({_rounded(before.unanswered)} before)"
    if not now.uncounted:
        text += f", the oldest for {in_words(now.oldest_s)}"
    elif now.oldest_s:
        text += f", the oldest for at least {in_words(now.oldest_s)}"
    if is_one_or_more(now.unaccepted) and 2 * now.unaccepted >= now.unread:
        text += f", and it had not accepted {_rounded(now.unaccepted)} of their connections"
    elif is_one_or_more(now.unread):
        text += f", and it had not read {_rounded(now.unread)} of them"
    return text + (f"; the callers of {_rounded(now.gone)} had given up" if round(now.gone) else "")


def _uneven_text(uneven: UnevenService) -> str:
    calls = "unread calls" if uneven.is_partial else "unanswered calls"
    calls = "connections" if uneven.is_of_connections else calls
    text = f"{name_some(uneven.slow)} had {uneven.unanswered_share:.0%} of the {calls} to {uneven.service}"
    return text if uneven.call_share is None else f"{text}, but received about {uneven.call_share:.0%} of its calls"


def _cpu_text(use: CpuUse) -> str:
    demand = use.demand
    cores = some(round(demand.allowed), "core")
    limits = {
        CpuLimitKind.QUOTA: f"with a quota of {demand.quota:.0%}",
        CpuLimitKind.CORES: f"and may run on {cores}",
        CpuLimitKind.THREAD: f"and its busiest thread {min(demand.busiest_thread, use.cores):.0%}",
        CpuLimitKind.PROCESS: f"and its busiest process {min(demand.busiest_process, use.cores):.0%}",
        CpuLimitKind.MACHINE: f"while all programs kept its {cores} {min(demand.busy / demand.allowed, 1):.0%} busy",
    }
    return f"{use.instance} used {'at least ' * use.is_partial}{use.cores:.0%} of a core, {limits[use.limit]}"


def _query_clauses(active: Mapping[str, float]) -> Iterator[str]:
    shown = {awaited: round(number) for awaited, number in list(active.items())[:_AWAITED_SHOWN] if round(number)}
    if shown.keys() - {LOCK}:  # locks alone have their own clause
        parts = (f"{count(number)} {_AWAITED.get(what, f'waited for {what}')}" for what, number in shown.items())
        yield f"of {some(round(sum(active.values())), 'active query')} on average, {', '.join(parts)}"


def _lock_clauses(store: StoreActivity | None) -> Iterator[str]:
    if store and (waiting := store.waiting_for_locks):
        tables = sorted(filter(None, store.lock_waits), key=store.lock_waits.__getitem__, reverse=True)
        where = f" on {name_some(tables, 2)}" if tables else ""
        yield f"up to {some(waiting, 'query')} waited for a lock{where}"


def _onward_text(onward: OnwardCalls, service: str) -> str:
    (caller, callee), figures = onward.hop, onward.figures
    waiting = round(figures.unanswered - figures.gone)
    has_time = waiting and callee != service and not figures.uncounted
    longest = f", the oldest for {in_words(figures.oldest_s)}" if has_time else ""
    if not onward.constant:
        return f"{caller} itself awaited {some(max(waiting, 1), 'reply')} from {callee}{longest}"
    text = f"{caller} had a constant {some(onward.constant, 'connection')} to {callee}"
    if onward.store and onward.store.connections:
        states = sorted(onward.store.connections.items(), key=lambda state: state[1], reverse=True)
        return f"{text} ({callee} reported {', '.join(f'{count(number)} {state}' for state, number in states[:2])})"
    return text if callee == service else f"{text}, and {count(waiting)} of them awaited a reply{longest}"


def _obstacle_text(waiting: WaitingPlace, hop: Hop) -> str:
    caller, callee = caller_name(hop.caller), hop.callee
    if waiting.obstacle is TracingObstacle.MULTIPLEXED:
        return f"the connections from {caller} to {callee} seem to carry several calls at a time"
    if waiting.obstacle is TracingObstacle.UNIX_SOCKET:
        places = f"at {caller} or at {callee}" if waiting.path else f"perhaps at {callee}"
        return f"{places}, whose Unix socket does not show which connections carry a call; connect them by TCP to see"
    return f"calls wait at {caller} and at {callee}, and they do not show which of them belong to these requests"
