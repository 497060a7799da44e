"""Decides whether arrivals that had not started are more than usual, and explains why arrivals were missed."""

from swarmproof.core.message import Message
from swarmproof.judge.case import Case
from swarmproof.judge.checks.delivery.empty_feeds import empty_feeds
from swarmproof.judge.checks.delivery.sizing import Sizing, advice_on_processes
from swarmproof.judge.verdict import lasting, plural
from swarmproof.records.measurements.latency import SERVICE

#: Tasks that never started are in no percentile. At the end, those of this many seconds may still be waiting, or two.
_MAX_BACKLOG_S = 0.5


def missed_arrivals(case: Case, sizing: Sizing, text: str) -> Message:
    """Arrivals are missed for lack of rows, CPU time or users. If none explains it, the kind's remedy applies."""
    common = case.info.load.profile.common
    feeds = empty_feeds(case.info.load, case.latency, common.classes if common else ())
    if feeds.is_major:
        return feeds.explain(Message(text, details=text))
    step = advice_on_processes(sizing, case.info)
    if sizing.users and case.latency:
        times = case.latency.histogram(kind=SERVICE)
        text += f": all {plural(case.info.load.target_users, 'user')} were busy"
        text += f", and the server's replies took {lasting(times.sum_us * 1000 // max(times.total, 1))} on average"
        step = f"use -u {sizing.users}, which this rate needs at these response times, or lower the rate"
    elif step:
        text += ": the load generator lacked CPU time"
    return feeds.explain(Message(text, step, details=text))


def is_backlog(case: Case, waiting: int, per_s: float, end_s: float) -> bool:
    """Whether more tasks were waiting than is usual when a rate ended, `end_s` seconds into the load."""
    at_s = (case.info.load.start_ns or 0) / 1e9 + end_s
    stalled_s = case.latency.evidence.stalls.lateness_s(at_s, _MAX_BACKLOG_S) if case.latency else 0
    return waiting > max(2, per_s * (_MAX_BACKLOG_S + stalled_s))
