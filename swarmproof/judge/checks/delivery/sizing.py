"""Computes how many processes or users a load needs, as advice for a generator that fell behind.

The CPU time of the work that was done is extrapolated to the work that was asked for.
"""

import math
from typing import Final, NamedTuple

from swarmproof.judge.kinds.spelling import can_fork_workers, spell_option
from swarmproof.records.loads.demand import peak_rate
from swarmproof.records.measurements.latency import SERVICE, LatencyStore
from swarmproof.records.measurements.load_account import ClassAccount
from swarmproof.records.measurements.offered import TASKS
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.run_info import Machine, RunInfo

#: How busy the advised processes or users would be. The rest is for bursts, and for requests that cost more when the
#: process sleeps between them.
UTILIZATION: Final = 0.7
#: Users without think time keep any number of processes busy. The advised number leaves this event loop lag.
_FULL_THROTTLE_LAG_S: Final = 0.125
#: The most that a request costs with --fast-requests, relative to its cost without (docs/measurements.md).
_FAST_REQUESTS_COST: Final = 0.5


class Sizing(NamedTuple):
    """What the requested load needs. `processes` and `users` are 0 if the run had enough, or if that is unknown."""

    #: Infinite if users without think time decide the number of processes.
    cores: float = 0.0
    processes: int = 0
    users: int = 0
    #: Whether the run's processes could have been enough with --fast-requests.
    fits_with_fast_requests: bool = False


def size_load(load: LoadInfo, latency: LatencyStore | None, *, has_faults: bool = False) -> Sizing:
    """Runs of releases up to 0.3.0 lack the CPU time, and get an empty result."""
    if latency is None or not load.generator_cpu_s or not (requests := sum(latency.measured().outcomes())):
        return Sizing()
    if (rates := _request_rates(load, latency)) is None:
        return Sizing()
    had, users = max(1, load.generator_processes - len(load.lost_workers)), 0
    if load.rate and load.issued and not has_faults:  # an outage occupies any number of users
        users = math.ceil(_common_peak(load) * _arrival_s(load, latency) / UTILIZATION)
    rate, is_full_throttle = sum(filter(math.isfinite, rates)), math.inf in rates
    cores = rate * load.generator_cpu_s / requests
    processes = cores / UTILIZATION
    if is_full_throttle and processes <= had:
        cores = math.inf
        if (load.generator_cpu_share or 0.0) > UTILIZATION:
            processes = max(had + 1, had * (load.hub_lag_p99_s or 0.0) / _FULL_THROTTLE_LAG_S)
    if processes <= had:
        return Sizing(cores, users=users if users > load.target_users else 0)
    fits = load.fast_requests_would_help and processes * _FAST_REQUESTS_COST <= had
    return Sizing(cores, math.ceil(processes), fits_with_fast_requests=fits)


def _request_rates(load: LoadInfo, latency: LatencyStore) -> list[float] | None:
    """Return the requests a second that each part of the load asks for at its peak; None if that is unknown."""
    closed, rates = dict(latency.evidence.load.classes), []
    common_requests = sum(latency.outcomes())
    for group in load.profile.class_groups:
        account = closed.pop(group.name, ClassAccount())
        common_requests -= (sent := sum(map(sum, account.requests.values())))
        per_task = sent / max(account.task_starts.total(), 1)
        rates.append(peak_rate(group) * per_task if group.rate else _request_rate(account, latency))
    if not (load.rate and load.issued):
        return rates + [_request_rate(account, latency) for account in closed.values()]
    return [*rates, peak * common_requests / load.issued] if (peak := _common_peak(load)) else None


def _common_peak(load: LoadInfo) -> float:
    return sum(peak_rate(group) for group in load.rate_groups if group.is_common)


def _request_rate(account: ClassAccount, latency: LatencyStore) -> float:
    """Return the requests a second that the users of a closed load would send without waiting for the generator."""
    requests, tasks = sum(map(sum, account.requests.values())), account.tasks.total()
    if not (requests and tasks):
        return 0.0
    if not (account.pacing_s or account.think_s):
        return math.inf
    waiting_s = sum(sum(counts) * _quickest_s(latency, name) for name, counts in account.requests.items())
    user_s = max(waiting_s, tasks * account.pacing_s) if account.pacing_s else waiting_s + account.think_s
    return max(account.asked.values(), default=0) * requests / user_s


def _quickest_s(latency: LatencyStore, name: str) -> float:
    """Return the response time that has the least of the generator's delays in it."""
    times = latency.histogram(name, SERVICE)
    return times.min_us / 1e6 if times.total else 0.0


def _arrival_s(load: LoadInfo, latency: LatencyStore) -> float:
    """Return for how long an arrival occupies its user, on average."""
    if load.rate_counts == TASKS:
        return latency.evidence.mean_task_s()
    times = latency.histogram(kind=SERVICE)
    return times.sum_us / 1e6 / max(1, times.total)


def advice_on_processes(sizing: Sizing, info: RunInfo) -> str:
    """Return "" if the run had enough processes."""
    if not (count := sizing.processes):
        return ""
    planned = info.stored_plan.load
    is_remote = any(not clock.shared for clock in (info.load.clocks or {}).values())
    cpus = info.host.cpus if isinstance(info.host, Machine) else None
    step = f"use {spell_option('--workers', str(count), info)}"
    if not planned.kubernetes:
        if is_remote:
            step = step if info.invocation.expected_workers else f"run {count} workers"
        else:
            step += " on a larger machine" if cpus and count > cpus else ""
            if can_fork_workers(info) and (not cpus or cpus > max(1, info.load.generator_processes)):
                step += f", or {spell_option('--workers', 'auto', info)} for this machine's cores"
    if sizing.fits_with_fast_requests:
        step = f"add --fast-requests, or {step}"
    elif info.load.fast_requests_would_help:
        step += ", or fewer with --fast-requests"
    if math.isinf(sizing.cores):
        return f"{step}; users without a wait_time take all the CPU time that they get"
    share = max(0.01, UTILIZATION / sizing.cores)
    return f"{step}: this load needs about {sizing.cores:.1f} cores, and one process can send {share:.0%} of it"
