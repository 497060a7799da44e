"""Follows the unanswered calls from the load to the last service at which they wait.

It compares the seconds in which the load's calls waited with the others. From a service, it goes on to one that this
service calls if nearly all of its waiting calls wait there too. It also goes on if fewer calls keep the service busy,
and these are long, unread or wait for a lock. It stops where sockets cannot show the next step.

The calls on a Unix socket are partly inferred from the hops around it. That steers the search, and is never quoted.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from math import inf
from statistics import fmean, median
from typing import Final, NamedTuple

from swarmproof.judge.finding import Finding
from swarmproof.records.hops import FIRST_AGE_MS, HANDSHAKE_SEGMENTS, Hop, HopFigures, HopRecord, HopRow
from swarmproof.records.run.traffic import LOAD
from swarmproof.records.store_activity import StoreActivity
from swarmproof.report.hops.figures import HopMeans, Period, before, end_of, is_large_change, last_seconds, rows_in
from swarmproof.report.hops.instances import UnevenService, find_uneven, split
from swarmproof.report.hops.state import CpuUse, active_queries

#: Without a limit, a call waits if it is older than this, and there are more such calls than usual.
_LONG_S: Final = 0.1
#: The same for a hop whose usual times are not known.
_LONG_WITHOUT_BASELINE_S: Final = 1.0
#: A hop's usual times are known after so many calls, and a call is long at this multiple of them.
_BASELINE_CALLS, _LONGER = 30, 2.5
#: Fewer seconds are no baseline to quote.
_BASELINE_S: Final = 2.5
#: The services may still have been starting before these last seconds without load.
_IDLE_S: Final = 1.5
#: A row of this length has only one reading, or is the mean of many seconds.
_LONG_ROW_S: Final = 2.0
#: A figure is there if its mean is at least this: one call, half of the time.
_PRESENT: Final = 0.5
#: A service passes the waiting on if its outgoing calls are this share of the incoming ones.
_PASSES_ON: Final = 0.75
#: Calls can keep a service busy if they are this share of those that it has read.
_KEEPS_BUSY: Final = 0.25
#: Calls are multiplied if they rose by this factor more than the load's, and by so many a second.
_MULTIPLIED, _MORE_PER_S = 1.5, 2


@dataclass(frozen=True)
class WaitingQuestion:
    """The part of a run to explain."""

    load: Period
    #: Empty for the end of the load.
    periods: Sequence[Period] = ()
    #: The time limit that was missed; None for a recovery.
    limit_s: float | None = None
    #: When the first fault began; None without any.
    fault_ns: int | None = None
    #: The share of the users' waiting that belongs to the requests which missed the limit.
    share: float = 1.0


class TracingObstacle(StrEnum):
    """Why sockets cannot tell."""

    MULTIPLEXED = "multiplexed"
    UNIX_SOCKET = "unix socket"
    #: Calls wait at two services, and the limit concerns only some requests.
    OTHER_REQUESTS = "other requests"


class MultipliedCalls(NamedTuple):
    hop: Hop
    calls_per_s: float
    before_per_s: float
    #: The load's calls, relative to before.
    load_factor: float


class OnwardCalls(NamedTuple):
    """The pool through which the named service is called, or the calls that it has itself made."""

    hop: Hop
    figures: HopFigures
    #: Its connections were busy, and stood at this number while more calls waited at the caller; 0 if they varied.
    constant: int = 0
    store: StoreActivity | None = None


@dataclass(frozen=True)
class WaitingPlace:
    """Without a service and an obstacle, no calls were seen to wait."""

    #: The hops from the load to the last service that was reached.
    path: Sequence[Hop] = ()
    #: The calls to that service, and the same before they waited, if the run has such a time.
    figures: HopFigures | None = None
    before: HopFigures | None = None
    store: StoreActivity | None = None
    multiplied: MultipliedCalls | None = None
    onward: OnwardCalls | None = None
    obstacle: TracingObstacle | None = None
    #: The hop that sockets cannot see through.
    obscure: Hop | None = None
    #: An error of ours that kept the search from ending.
    problem: str = ""
    #: If no calls were seen to wait: the longest row, when rows were long enough to miss a wait; otherwise 0.
    unseen_s: float = 0.0
    #: The services on the way whose instances differ. The hops above may name their slow instances.
    uneven: Sequence[UnevenService] = ()
    #: The calls to the service's caller, if they queue there, or a Unix socket between them hides calls or times.
    in_front: HopFigures | None = None
    #: The seconds of the figures, and the state of `place` in them; see `report.hops.state`.
    rows: Sequence[HopRow] = field(default=(), repr=False)
    cpu: CpuUse | None = None
    active: Mapping[str, float] = field(default_factory=dict)
    #: Whether one of the run's faults paused a process in most of those seconds.
    is_in_pause: bool = False
    #: Those of the run's findings that this explains.
    findings: Sequence[Finding] = ()

    @property
    def place(self) -> str:
        """The last service or instance at which calls wait; "" if there is none, or sockets cannot tell."""
        return self.path[-1].callee if self.path and self.obstacle is None else ""

    @property
    def service(self) -> str:
        """The service of `place`."""
        return next((found.service for found in self.uneven if self.place in found.slow), self.place)


def find_waiting(record: HopRecord, question: WaitingQuestion) -> WaitingPlace | None:
    """Return None if the record has no rows of that part of the run."""
    if not (rows := _asked(record, question)):
        return None
    search = _WaitingSearch(record, question, rows)
    waiting, uneven = search.result(), list[UnevenService]()
    while found := search.first_uneven(waiting.path):
        uneven.append(found)
        if found.service in search.stores:  # it reports its locks for all of its instances
            break
        apart = split(record, uneven)
        search = _WaitingSearch(apart, question, _asked(apart, question))
        narrowed = search.result()
        if not all(any(hop.callee in one.slow for hop in narrowed.path) for one in uneven):
            break  # more calls wait at the other instances together
        waiting = narrowed
    return replace(waiting, uneven=uneven)


def _asked(record: HopRecord, question: WaitingQuestion) -> list[HopRow]:
    return rows_in(record.rows, question.periods) if question.periods else end_of(record.rows, question.load)


class _WaitingSearch:
    def __init__(self, record: HopRecord, question: WaitingQuestion, asked: Sequence[HopRow]) -> None:
        self._record, self._question = record, question
        idle = last_seconds([row for row in record.rows if row.end_ns <= question.load[0]], _IDLE_S)
        loaded = rows_in(record.rows, [question.load])
        early = before(record.rows, question.load, question.fault_ns) if question.fault_ns else []
        # A call of the limit's length is seen at half of that age, on average.
        self._long_s = _LONG_S if question.limit_s is None else question.limit_s / 2
        is_usual_too = question.limit_s is not None and self._long_calls(HopMeans(early)) >= _PRESENT
        background = self._long_calls(HopMeans(idle if is_usual_too else early))
        excess = [self._long_calls(HopMeans([row])) - 2 * background for row in asked]
        least = max(max(excess) / 4, _PRESENT / 2)
        waiting = [row for row, calls in zip(asked, excess, strict=True) if calls >= least]
        self._has_waiting_users = bool(waiting)
        self._now = HopMeans(waiting or asked)
        if question.fault_ns is None or is_usual_too:
            early = before(record.rows, question.load, self._now.rows[0].begin_ns)
            early = [row for row in early if self._long_calls(HopMeans([row])) < _PRESENT / 2]
        self._before = HopMeans(early) if sum(row.length_s for row in early) >= _BASELINE_S else None
        calm = [row for row in loaded if not self._long_calls(HopMeans([row]))]
        self._usual = self._before or HopMeans(calm if sum(row.length_s for row in calm) >= _BASELINE_S else idle)
        self._whole, self._idle = HopMeans(loaded), HopMeans(idle)
        self.stores = self._whole.stores.keys()

    def first_uneven(self, path: Sequence[Hop]) -> UnevenService | None:
        return next(filter(None, (find_uneven(hop.callee, self._now, self._whole) for hop in path)), None)

    def _long_calls(self, means: HopMeans) -> float:
        return means.out_of(LOAD).older_than(self._long_s)

    def result(self) -> WaitingPlace:
        path = self._entry()
        if not path:
            kind, obscure = self._obscure_entry() or (None, None)
            longest_s = max(row.length_s for row in self._now.rows)
            return WaitingPlace(obstacle=kind, obscure=obscure, unseen_s=longest_s if longest_s >= _LONG_ROW_S else 0.0)
        obstacle: tuple[TracingObstacle, Hop] | None = None
        while obstacle is None and (hop := self._next_hop(path)):
            if self._may_be_of_other_requests(path[-1].callee, hop):
                obstacle = TracingObstacle.OTHER_REQUESTS, hop
            else:
                path.append(hop)
        service = path[-1].callee
        kind, obscure = obstacle or self._obstacle(path) or (None, None)
        old = self._before.into(service) if self._before else None
        multiplied = _origin(filter(None, map(self._multiplied, path)))
        store, onward = self._now.stores.get(service), self._onward(path)
        last = self._now[path[-1]]
        is_partial = last.unix_connections >= _PRESENT or last.uncounted
        has_queue_in_front = len(path) > 1 and self._has_queue(path[-2])
        in_front = self._now.into(path[-1].caller) if is_partial or has_queue_in_front else None
        waiting = WaitingPlace(
            path, self._now.into(service), old, store, multiplied, onward, kind, obscure, in_front=in_front
        )
        return replace(waiting, rows=self._now.rows, active=active_queries(self._now.rows, service))

    def _excess(self, hop: Hop) -> float:
        return self._seen_excess(hop) + self._unseen_excess(hop)

    def _seen_excess(self, hop: Hop) -> float:
        return max(self._now[hop].unanswered - self._usual[hop].unanswered, 0.0)

    def _unseen_excess(self, hop: Hop, visited: Collection[str] = ()) -> float:
        """Return how many further calls there are on the Unix connections that do not show theirs.

        A proxy opens one only for a call. And a service that awaits replies works for a caller.
        """
        now, visited = self._now[hop], {*visited, hop.caller}
        if not now.unix_connections:
            return 0.0
        onward = [one for one in self._now.hops if one.caller == hop.callee and one.callee not in visited]
        others = [one for one in self._now.hops if one.callee == hop.callee and one != hop]
        behind = sum(self._seen_excess(one) + self._unseen_excess(one, visited) for one in onward)
        behind -= sum(map(self._seen_excess, others)) + max(self._seen_excess(hop) - now.unread, 0.0)
        return min(max(now.proxied - self._usual[hop].proxied, behind, 0.0), now.unix_connections)

    def _hops_from(self, caller: str, path: Sequence[Hop] = ()) -> list[Hop]:
        """Return them with most further unanswered calls first."""
        visited = {hop.callee for hop in path}
        hops = (hop for hop in self._now.hops if hop.caller == caller and hop.callee not in visited)
        return sorted(hops, key=self._excess, reverse=True)

    def _entry(self) -> list[Hop]:
        """Return the way to the first service at which calls wait."""
        if self._has_waiting_users:
            hops = self._hops_from(LOAD)
            return [max(hops, key=lambda hop: self._older(hop, self._long_s))]
        if self._question.limit_s is not None:
            return []
        # A service that gives up early answers its callers, although its own calls pile up.
        paths = [[hop] for hop in self._hops_from(LOAD)]
        for path in paths:
            if self._older(path[-1], _LONG_S) >= 2 and not self._may_be_multiplexed(path[-1]):
                return path
            reached = {known[-1].callee for known in paths}
            paths += [[*path, hop] for hop in self._hops_from(path[-1].callee, path) if hop.callee not in reached]
        return []

    def _obscure_entry(self) -> tuple[TracingObstacle, Hop] | None:
        for hop in self._hops_from(LOAD):
            if self._now[hop].unix_connections:
                return TracingObstacle.UNIX_SOCKET, hop
            if self._may_be_multiplexed(hop):
                return TracingObstacle.MULTIPLEXED, hop
        return None

    def _older(self, hop: Hop, age_s: float) -> float:
        """Return how many of a hop's calls are older than this, beyond twice the usual number."""
        return self._now[hop].older_than(age_s) - 2 * self._usual[hop].older_than(age_s)

    def _next_hop(self, path: Sequence[Hop]) -> Hop | None:
        service, hops = path[-1].callee, self._hops_from(path[-1].callee, path)
        incoming = self._incoming(service)
        if hops and sum(map(self._excess, hops)) >= _PASSES_ON * incoming > 0:
            return hops[0]
        read = incoming - (self._now.into(service).unread - self._usual.into(service).unread)
        is_limited = any(self._constant(hop) for hop in hops)
        for hop in hops:
            keeps_busy = is_limited or self._excess(hop) >= _KEEPS_BUSY * read
            is_long = self._older(hop, self._long_on(hop)) >= _PRESENT and not self._may_be_multiplexed(hop)
            if keeps_busy and (
                is_long or self._holds_requests(hop) or self._has_queue(hop) or self._has_lock_waits(hop.callee)
            ):
                return hop
        return None

    def _incoming(self, service: str) -> float:
        seen = self._now.into(service).unanswered - self._usual.into(service).unanswered
        return max(seen, 0.0) + self._unseen_into(service)

    def _unseen_into(self, service: str) -> float:
        return sum(self._unseen_excess(hop) for hop in self._now.hops if hop.callee == service)

    def _holds_requests(self, hop: Hop) -> bool:
        """Whether requests spend long on a Unix socket, whose calls have no exact ages. This is Little's law."""
        if not self._now[hop].uncounted or self._seen_excess(hop) < _PRESENT:
            return False
        long_s, usual_per_s = self._question.limit_s, self._usual.out_of(LOAD).replies_per_s
        if usual_per_s * self._usual.length_s >= _BASELINE_CALLS:
            long_s = min(max(_LONGER * self._usual[hop].unanswered / usual_per_s, _LONG_S), long_s or inf)
        return self._now[hop].unanswered >= (long_s or _LONG_WITHOUT_BASELINE_S) * self._now.out_of(LOAD).replies_per_s

    def _long_on(self, hop: Hop) -> float:
        """Return the age at which a call on this hop is long: beyond the limit by itself, or far beyond the usual."""
        limit_s, usual = self._question.limit_s, self._usual
        if usual[hop].calls_per_s * usual.length_s < _BASELINE_CALLS:
            return limit_s or _LONG_WITHOUT_BASELINE_S
        ages_s = sorted(row.hops[hop].oldest_s if hop in row.hops else 0.0 for row in usual.rows)
        unusual_s = max(_LONGER * ages_s[len(ages_s) * 9 // 10], _LONG_S)
        return min(unusual_s, limit_s or unusual_s)

    def _has_queue(self, hop: Hop) -> bool:
        """Whether the service leaves calls unread. One that only waits for a processor reads them within moments."""
        unread = self._now.into(hop.callee).unread - self._usual.into(hop.callee).unread
        waits = self._older(hop, FIRST_AGE_MS / 1000) >= _PRESENT or self._now[hop].uncounted > 0
        return waits and unread >= max(_PRESENT, _KEEPS_BUSY * self._now[hop].unanswered)

    def _has_lock_waits(self, service: str) -> bool:
        waits = [row.stores[service].waiting_for_locks for row in self._now.rows if service in row.stores]
        return bool(waits) and median(waits) >= 1

    def _may_be_multiplexed(self, hop: Hop) -> bool:
        return self._now.may_be_multiplexed(hop, self._whole.stores)

    def _constant(self, hop: Hop) -> int:
        """Return the number at which a hop's connections stood while at least twice as many calls waited; else 0."""
        counts = sorted(round(row.hops[hop].all_connections) if hop in row.hops else 0 for row in self._now.rows)
        usual, most = (
            counts[len(counts) // 2],
            max(row.hops[hop].all_connections for row in self._record.rows if hop in row.hops),
        )
        is_constant = len(counts) >= 2 and counts.count(usual) >= 0.8 * len(counts) and most <= usual + 1
        has_queue = self._now.into(hop.caller).unanswered + self._unseen_into(hop.caller) >= 2 * usual
        return usual if is_constant and has_queue and self._is_busy(hop) else 0

    def _keeps_connections(self, hop: Hop) -> bool:
        """Whether they can be a pool. Those that are opened for each request are as many as the caller's workers."""
        opened = sum(means[hop].opened_per_s * means.length_s for means in (self._usual, self._now))
        return opened <= 2 * self._now[hop].all_connections

    def _is_busy(self, hop: Hop) -> bool:
        """Whether the load keeps at least half of its connections in a call or, as a store reports, a transaction."""
        now = self._now[hop]
        states = [row.stores[hop.callee].connections for row in self._now.rows if hop.callee in row.stores]
        held = fmean(state.get("idle in transaction", 0) for state in states) if states else 0.0
        # A store does not say whose transactions they are.
        held -= self._now.into(hop.callee).connections - now.connections
        return 2 * (now.unanswered - now.gone - self._idle[hop].unanswered + max(held, 0.0)) >= now.all_connections

    def _may_be_of_other_requests(self, service: str, hop: Hop) -> bool:
        """Whether the requests that missed the limit can all wait at `service`, and only others on `hop`."""
        if self._before is not None or self._now.into(service).unread >= _PRESENT:
            return False  # these calls have changed too, or leave the service no worker
        of_limit, incoming = self._question.share * self._incoming(service), self._incoming(service)
        staying = incoming - sum(map(self._excess, self._hops_from(service)))
        return staying >= of_limit / 2 and self._excess(hop) <= 1.25 * (incoming - of_limit)

    def _obstacle(self, path: Sequence[Hop]) -> tuple[TracingObstacle, Hop] | None:
        """Return why the calls may wait further on, unseen."""
        service, hops = path[-1].callee, self._hops_from(path[-1].callee, path)
        if self._has_lock_waits(service):
            return None
        for hop in hops:
            if self._may_hide_calls(hop):
                return TracingObstacle.UNIX_SOCKET, hop
            # On a connection with many calls, the caller's data is often the last.
            if self._may_be_multiplexed(hop) and self._now[hop].unanswered >= 0.1 * self._now[hop].connections:
                return TracingObstacle.MULTIPLEXED, hop
        return None

    def _may_hide_calls(self, hop: Hop) -> bool:
        """Whether the caller's waiting may be on Unix connections. Those of a proxy have to be enough for that."""
        now = self._now[hop]
        needed = _KEEPS_BUSY * self._incoming(hop.caller) if now.proxied else 0.0
        return now.unix_connections >= max(needed, _PRESENT)

    def _multiplied(self, hop: Hop) -> MultipliedCalls | None:
        if hop.caller == LOAD or self._before is None or not (load_before := self._before.out_of(LOAD).calls_per_s):
            return None
        compared = (hop, *self._hops_from(LOAD))
        if not all(means.knows_rate(one) for means in (self._before, self._now) for one in compared):
            return None
        old, new, factor = self._before[hop], self._now[hop], self._now.out_of(LOAD).calls_per_s / load_before
        # New connections alone must not look like calls, although their handshakes are counted as such.
        for estimate in (lambda figures: figures.calls_per_s, _without_handshakes):
            expected = factor * estimate(old)
            if estimate(new) < max(_MULTIPLIED * expected, expected + _MORE_PER_S, estimate(old)):
                return None
        return None if self._may_be_multiplexed(hop) else MultipliedCalls(hop, new.calls_per_s, old.calls_per_s, factor)

    def _onward(self, path: Sequence[Hop]) -> OnwardCalls | None:
        """Return a full pool of the last service or in front of it, or else its calls that have piled up."""
        hops = self._hops_from(path[-1].callee, path)
        for hop in (*hops, path[-1]):
            if hop.caller != LOAD and self._keeps_connections(hop) and (constant := self._constant(hop)):
                return OnwardCalls(hop, self._now[hop], constant, self._now.stores.get(hop.callee))
        return next((OnwardCalls(hop, self._now[hop]) for hop in hops if self._has_piled_up(hop)), None)

    def _has_piled_up(self, hop: Hop) -> bool:
        now = self._now[hop].unanswered - self._now[hop].gone
        old = self._before[hop].unanswered if self._before else now
        return now > old and is_large_change(old, now)


def _origin(rises: Iterable[MultipliedCalls]) -> MultipliedCalls | None:
    """Return the last hop on the way that multiplies the calls. The hops behind it only pass them on."""
    origin = None
    for rise in rises:
        if not origin or rise.calls_per_s * origin.before_per_s > _MULTIPLIED * origin.calls_per_s * rise.before_per_s:
            origin = rise
    return origin


def _without_handshakes(figures: HopFigures) -> float:
    opened = figures.opened_per_s
    return max(figures.calls_per_s - HANDSHAKE_SEGMENTS * opened, min(opened, figures.calls_per_s))
