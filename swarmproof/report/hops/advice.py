"""The next step that follows from where calls wait. Each rests on a fact that the line `waiting` states."""

from collections.abc import Iterator
from typing import Final

from swarmproof.core.listing import name_some
from swarmproof.records.hops import HopFigures
from swarmproof.records.store_activity import DISK, LOCK, RUNNING, WAL
from swarmproof.report.hops.figures import is_one_or_more
from swarmproof.report.hops.state import CpuLimitKind
from swarmproof.report.hops.waiting import WaitingPlace

#: A fact explains the waiting if it concerns this share of the calls or queries.
_LARGE_SHARE: Final = 0.25

_FOR_CPU: Final = {
    CpuLimitKind.QUOTA: "profile the CPU use of {}, or raise its CPU quota",
    CpuLimitKind.CORES: "profile the CPU use of {}, or give it more cores",
    CpuLimitKind.THREAD: "profile the CPU use of {}, or spread its work over more processes",
    CpuLimitKind.PROCESS: "profile the CPU use of {}, or spread its work over more processes",
    CpuLimitKind.MACHINE: "profile the CPU use of {}, or give it cores that other programs do not use",
}
_FOR_QUERIES: Final = {
    LOCK: "find the transactions that hold those locks in {}, and shorten them",
    WAL: "commit less often in {}, or put its write-ahead log on a faster disk",
    DISK: "find the queries that read or write most in {}, and check their indexes, its memory and its disk",
    RUNNING: "find the slowest queries in {}, and check their plans and indexes",
}


def advice_for(waiting: WaitingPlace) -> str:
    """Return "" if the line names no service, or nothing but its log can say more."""
    if not waiting.service or waiting.figures is None:
        return ""
    steps = []
    if multiplied := waiting.multiplied:
        caller, callee = multiplied.hop
        steps.append(f"see why {caller} calls {callee} more often, and if those are retries, limit them")
    steps += [f"compare {name_some(one.slow)} with the other instances of {one.service}" for one in waiting.uneven]
    causes = list(_for_causes(waiting, waiting.figures))
    # A full machine slows down a service that also has another limit.
    has_other_limit = waiting.cpu is not None and waiting.cpu.limit is CpuLimitKind.MACHINE
    return "; ".join([*steps, *causes[: 2 if has_other_limit else 1]])


def _for_causes(waiting: WaitingPlace, calls: HopFigures) -> Iterator[str]:
    """Yield the deepest first: calls stay unread, and pools fill up, when a service is slow for any other reason."""
    service, onward = waiting.place, waiting.onward
    awaited, queries = next(iter(waiting.active.items()), ("", 0.0))
    if round(queries) and queries >= _LARGE_SHARE * (calls.unanswered - calls.unread):
        step = _FOR_QUERIES.get(awaited, "find the queries that wait for {1} in {0}")
        yield step.format(service, awaited)
    if waiting.cpu:
        yield _FOR_CPU[waiting.cpu.limit].format(service)
    owed = calls.unanswered + calls.unix_connections  # any of these may carry a call
    has_queue = is_one_or_more(calls.unread) and calls.unread >= _LARGE_SHARE * owed
    if onward and onward.constant:
        caller, callee = onward.hop
        # With one connection for each worker, the further calls wait for a worker, and not for a connection.
        is_per_worker = owed - calls.unread < onward.constant + 1
        if not (has_queue and (is_per_worker or callee == service)):
            yield f"enlarge the pool of connections from {caller} to {callee}, or shorten the calls that use it"
    if has_queue and not (waiting.is_in_pause or _has_hung(waiting)):
        work = f"their calls to {onward.hop.callee}" if onward and onward.hop.caller == service else "each call"
        yield f"give {service} more workers, or shorten the time that they spend on {work}"


def _has_hung(waiting: WaitingPlace) -> bool:
    """Whether most of the seconds had no reply, as in a deadlock. Behind a Unix socket, the hop in front shows that."""
    for hop in reversed(waiting.path):
        by_second = [row.hops[hop] for row in waiting.rows if hop in row.hops]
        if not any(figures.uncounted for figures in by_second):
            return 2 * sum(not figures.replies_per_s for figures in by_second) > len(by_second)
    return False
