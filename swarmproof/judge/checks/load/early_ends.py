"""Observations on how much of the planned load ran: early ends, blocked users, and periods without responses."""

from collections.abc import Iterator
from typing import Final

from swarmproof.core.listing import name_some
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.case import Case
from swarmproof.judge.checks.delivery.untimed import describe_unconfirmed, longest_unconfirmed_s
from swarmproof.judge.checks.load.aborts import error_before_end
from swarmproof.judge.checks.performance.evidence import blocked_text
from swarmproof.judge.kinds import UNFINISHED_TOLERANCE, UNFINISHED_WORK
from swarmproof.judge.verdict import plural
from swarmproof.records.loads.outcome import Ending
from swarmproof.records.measurements.evidence import QUITS
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.load_kinds import ABORTED_LOAD, BLOCKED_USERS, EARLY_END, UNTIMED_EVENTS
from swarmproof.records.run.observations import Observation
from swarmproof.records.run.phases import BY_HAND, SCRIPT

#: Locust's timer starts before the load does, and the users are seen only once a second.
_EARLY_BY_S: Final = 2.0
_ENDED_BY: Final = {BY_HAND: "the run was stopped by hand", SCRIPT: "the script or its users ended the run"}


def observations_of_load(case: Case) -> Iterator[Observation]:
    """Derive them from run.json and the evidence of the load processes."""
    if case.info.load.ended_without_workers:
        yield from _of_empty_fleet(case)
    elif text := _abort(case):
        yield Observation(ABORTED_LOAD, "", text)
    elif text := _early_end(case) or _cut_stages(case):
        step = "for a result of the whole test, let it run to its end" if _was_stopped_by_hand(case) else ""
        yield Observation(EARLY_END, "", text, next_step=step)
    for feed in case.info.load.used_up_feeds:
        yield Observation(EARLY_END, feed.file, f"{feed.file} ran out after {plural(feed.rows, 'row')}")
    if case.latency is not None and (blocked := blocked_text(case.latency.evidence)):
        yield Observation(BLOCKED_USERS, "", blocked)
    if case.latency is not None and (period_s := longest_unconfirmed_s(case.latency)):
        span = case.latency.span()
        if period_s >= (span.end_s - span.begin_s) / 2:
            yield Observation(UNTIMED_EVENTS, "", describe_unconfirmed(period_s))


def _of_empty_fleet(case: Case) -> Iterator[Observation]:
    """Nobody has decided to end such a load, so it matters unless the test had no planned end."""
    load = case.info.load
    ran_s = case.seconds(load.end_ns or 0)
    is_over = load.is_complete or 0 < (load.run_time_s or 0) <= ran_s
    if is_over and not any(outcome.not_started for outcome in load.outcomes.values()):
        return
    has_end = load.run_time_s or load.stages_s or load.has_shape or case.info.ending.cap_s
    has_end = has_end or any(group.is_finite for group in load.profile.groups)
    text = f"the last worker left after a signal, and the load ended without one after {ran_s:.1f} s"
    if has_end:
        step = f"keep a worker running until the load ends, or add --tolerate {UNFINISHED_TOLERANCE}"
        yield Observation(UNFINISHED_WORK, "", text, next_step=step)
    else:
        yield Observation(EARLY_END, "", text)


def _was_stopped_by_hand(case: Case) -> bool:
    return case.info.interrupted or case.info.ending.cause == BY_HAND


def _abort(case: Case) -> str:
    """Describe how the script gave up, if it did."""
    load, is_by_hand = case.info.load, _was_stopped_by_hand(case)
    if case.latency and case.latency.evidence.load.classes and not _has_quit(case, case.latency):
        return ""  # the account shows why each user ended
    end = "" if is_by_hand else _early_end(case)
    if not end and case.latency is not None and (quits := case.latency.evidence.activity[QUITS]):
        # There is no run time, as with a load shape, or other workers went on.
        ran_s = case.seconds(min(quits) * NS_PER_S) + 1
        if not load.run_time_s or ran_s < load.run_time_s - _EARLY_BY_S:
            end = f"the script quit after {max(ran_s, 1):.0f} s"
    return f"{end}, right after {error}" if end and (error := error_before_end(case)) else ""


def _has_quit(case: Case, latency: LatencyStore) -> bool:
    """Whether the script ended the load, rather than each user ending by itself."""
    has_users = any(account.started > account.ends.total() for account in latency.evidence.load.classes.values())
    return has_users or case.info.load.ended_by_script or bool(latency.evidence.activity[QUITS])


def _cut_stages(case: Case) -> str:
    """Describe the stages of a rate, as of a `RateShape`, that were longer than the run time."""
    load = case.info.load
    if not load.run_time_s or load.aborted or load.is_complete:
        return ""
    if stages := load.stages:
        stages_s = round(sum(stage.duration_s or 0 for stage in stages), 3)
        has_open_end = stages[-1].duration_s is None and stages[-1].first_per_s > 0
        if stages_s > load.run_time_s or (stages_s == load.run_time_s and has_open_end):
            length = f"{'more than ' * has_open_end}{stages_s:g} s"
            return f"the run time of {load.run_time_s:g} s ended the load before the rate's stages, which take {length}"
    return ""


def _early_end(case: Case) -> str:
    """Describe why the load ended before its run time, its stages or its evidence. Without those, any end is right."""
    load, ending = case.info.load, case.info.ending
    if load.start_ns is None or load.end_ns is None:
        return ""
    ran_s = (load.end_ns - load.start_ns) / 1e9
    if load.profile.has_load_or_iterations and (outcomes := load.outcomes):
        if all(outcome.ending in (Ending.COMPLETE, Ending.RUN_TIME) for outcome in outcomes.values()):
            return ""
        if (cut := _stopped_groups(load)) and not load.aborted:
            who = _ENDED_BY.get(ending.cause, "the run was stopped")
            return f"{who} after {ran_s:.1f} s, before the end of {name_some(cut)}"
    if load.run_time_s:
        return _end_before_run_time(case, load.start_ns, ran_s, load.run_time_s)
    end = "its last stage was over" if load.stages_s else "its recovery was decided" if ending.cap_s else ""
    return f"{_ENDED_BY[ending.cause]} after {ran_s:.1f} s, before {end}" if ending.cause in _ENDED_BY and end else ""


def _stopped_groups(load: LoadInfo) -> list[str]:
    """Name the parts of the load that were stopped before their planned end."""
    stopped = {name for name, outcome in load.outcomes.items() if outcome.ending == Ending.STOPPED}
    cut = (group for group in load.profile.groups if group.is_finite and group.name in stopped)
    return [group.name or ("its iterations" if group.iterations else "its stages") for group in cut]


def _end_before_run_time(case: Case, start_ns: int, ran_s: float, run_time_s: float) -> str:
    if case.info.load.ended_by_script:
        return f"the script ended the run after {ran_s:.1f} s of {run_time_s:g} s"
    if case.info.interrupted and ran_s < run_time_s - _EARLY_BY_S:
        return f"the run was stopped by hand after {ran_s:.1f} s of {run_time_s:g} s"
    until_s = case.latency.evidence.users_until_s if case.latency is not None else None
    if until_s is not None and (active_s := until_s + 1 - start_ns / 1e9) < ran_s - _EARLY_BY_S:
        return f"all users had stopped after {max(active_s, 1):.0f} s of {run_time_s:g} s"
    return ""
