"""Tells a script that gave up from one that had done its work: it ended the load right after an unexplained error."""

import math
from collections.abc import Iterator

from swarmproof.core.listing import name_some
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.case import Case
from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.performance.thresholds import limited_failures
from swarmproof.judge.kinds import FAILED_REQUESTS
from swarmproof.judge.outages.detection import ON_START_REQUESTS, RELAPSE_S
from swarmproof.records.measurements.evidence import ITERATIONS_DONE, QUITS
from swarmproof.records.measurements.latency import FAILED, OK, UNKNOWN, LatencyStore
from swarmproof.records.run.observations import Observation


def error_before_end(case: Case) -> str:
    """Describe what went wrong just before the script or its users ended the load; "" if nothing did."""
    latency, load = case.latency, case.info.load
    if latency is None or latency.evidence.activity[ITERATIONS_DONE]:
        return ""
    quits = latency.evidence.activity[QUITS]
    has_ended_queue = any(account.queue_stops for account in latency.evidence.load.classes.values())
    if (load.used_up_feeds or has_ended_queue) and not quits:
        return ""
    first, last = min(quits, default=int(latency.span().end_s)) - RELAPSE_S, max(quits, default=math.inf)
    if names := list(_failed_names(case, latency, first, last)):
        return f"{name_some(names)} failed"
    accounting = Accounting(case)
    for second, message in sorted(latency.evidence.script_errors.items(), reverse=True):
        if first <= second <= last and not accounting.fault_behind(_failure("", second)):
            return f'the error "{message}"'
    return ""


def _failed_names(case: Case, latency: LatencyStore, first: int, last: float) -> Iterator[str]:
    accounting, limited, load = Accounting(case), limited_failures(case), case.info.load
    has_quit = load.ended_by_script or bool(latency.evidence.activity[QUITS])
    is_past_start = latency.outcomes()[OK] > ON_START_REQUESTS * (load.all_users or math.inf)
    unanswered = latency.unanswered()
    for name in latency.operations():
        if not latency.outcomes(name)[OK]:
            if has_quit and is_past_start:
                continue  # a script may finish with a request that is meant to be refused
        elif not limited.isdisjoint((name, None)) and latency.outcomes(name, None, first)[FAILED]:
            continue  # the script went on after such failures, and a threshold judges them
        # The end of the load itself leaves requests unanswered.
        has_timed_out = latency.outcomes(name, first)[UNKNOWN] > unanswered.get(name, (0, 0))[0]
        seconds = (
            second
            for second, _, outcomes in latency.counts_by_second(name, first)
            if second <= last and (outcomes[FAILED] or (outcomes[UNKNOWN] and has_timed_out))
        )
        if not all(accounting.explanation(_failure(name, second)) for second in seconds):
            yield name


def _failure(name: str, second: int) -> Observation:
    return Observation(FAILED_REQUESTS, name, "", second * NS_PER_S)
