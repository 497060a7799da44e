"""The figures of connections through Unix sockets.

The kernel shows which of them a service has not accepted or read, and nothing about the others: one of those may carry
a call, or be idle in a pool. It counts as neither, unless its program tells. There are no times either, so a wait is
counted from the reading that first saw it.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cache
from typing import NamedTuple

from swarmproof.core.units import NS_PER_MS
from swarmproof.records.hops import HopFigures
from swarmproof.records.store_activity import StoreActivity
from swarmproof.supervisor.watch.hops.counting import HopRoute
from swarmproof.supervisor.watch.hops.programs import ACTIVE, KnownProgram, PostgresSession, program_of
from swarmproof.targets.runtime.sockets.socket_tables import LISTEN, UnixSocket

#: By inode, the name and pid of the process that holds a socket.
Owners = Mapping[int, tuple[str, int] | None]


class UnixReading(NamedTuple):
    routes: Mapping[HopRoute, HopFigures]
    #: By service, what the titles of its PostgreSQL processes say.
    stores: Mapping[str, StoreActivity]


class _UnixConnection(NamedTuple):
    route: HopRoute
    #: The caller's socket; 0 if it has closed it.
    inode: int
    caller_pid: int
    service_pid: int
    #: The service's socket; None until it is accepted.
    accepted: UnixSocket | None


class UnixConnections:
    """`between` gives the route between two processes. Not thread-safe."""

    def __init__(
        self, between: Callable[[str, str], HopRoute | None], program: Callable[[int], KnownProgram | None] = program_of
    ) -> None:
        self._between, self._program = between, program
        #: By the caller's socket, what marks its unanswered call, and when that was first seen.
        self._calls: dict[int, tuple[object, int]] = {}
        #: The callers' sockets at the last reading.
        self._open: set[int] = set()
        #: By the service's process, those that have been seen to call it.
        self._callers: dict[str, set[str]] = defaultdict(set)

    def read(self, sockets: Sequence[UnixSocket], owners: Owners, now_ns: int) -> UnixReading:
        routes: dict[HopRoute, HopFigures] = defaultdict(HopFigures)
        sessions: dict[str, list[PostgresSession]] = defaultdict(list)
        doubts: Counter[tuple[HopRoute, int]] = Counter()
        earlier, self._calls, program = self._calls, {}, cache(self._program)
        were_open, self._open = self._open, set()
        for route, inode, caller_pid, service_pid, accepted in self._connections(sockets, owners):
            if (service := program(service_pid) if accepted else KnownProgram()) is None:
                continue
            if session := service.session:
                sessions[route.hop.callee].append(session)
            figures, is_unread = routes[route], accepted is None or accepted.unread_bytes > 0
            is_call = is_unread or (session is not None and session.state == ACTIVE)
            if is_call:
                mark = _mark(accepted, session)
                old_mark, since_ns = earlier.get(inode, (None, now_ns))
                since_ns = since_ns if mark is not None and mark == old_mark else now_ns
                if inode:
                    self._calls[inode] = mark, since_ns
                figures.add_unanswered((now_ns - since_ns) // NS_PER_MS)
                figures.unread += is_unread and not service.reads_late
                figures.unaccepted += accepted is None
                figures.gone += not inode
            figures.uncounted += bool(inode or is_call)
            if not inode:
                continue
            self._open.add(inode)
            figures.lasting += inode in were_open
            if is_call or session or doubts[route, service_pid] == service.most_calls:
                figures.connections += 1
            else:
                doubts[route, service_pid] += 1
                figures.unix_connections += 1
                figures.proxied += (program(caller_pid) or KnownProgram()).is_proxy
        used = {route.hop for route in routes}
        for route in self._to_instances(sockets, owners):
            if route.hop in used:  # an instance that answers between two readings is not one that is down
                routes.setdefault(route, HopFigures())
        return UnixReading(routes, {name: _activity(found) for name, found in sessions.items()})

    def _to_instances(self, sockets: Sequence[UnixSocket], owners: Owners) -> Iterator[HopRoute]:
        """Yield the routes from each known caller to each instance that listens."""
        members = {owner[0] for one in sockets if one.state == LISTEN and (owner := owners.get(one.inode))}
        for caller in set[str]().union(*self._callers.values()):
            routes = (self._between(caller, member) for member in members)
            yield from (route for route in routes if route and route.instances.callee)

    def _connections(self, sockets: Sequence[UnixSocket], owners: Owners) -> Iterator[_UnixConnection]:
        listeners, between = {one.name for one in sockets if one.state == LISTEN}, cache(self._between)
        for one in sockets:
            if one.name not in listeners or (service := owners.get(one.inode)) is None:
                continue
            member, pid = service
            callers, accepted = self._callers[member], None if one.state == LISTEN else one
            for inode in (one.peer_inode,) if accepted else one.pending:
                if caller := owners.get(inode):
                    callers.add(caller[0])
                elif not inode and len(callers) == 1:  # a closed socket has no owner
                    caller = next(iter(callers)), 0
                if caller and (route := between(caller[0], member)):
                    yield _UnixConnection(route, inode, caller[1], pid, accepted)


def _mark(accepted: UnixSocket | None, session: PostgresSession | None) -> object:
    """Return what is equal in two readings only if they see the same call; None if nothing is.

    Equal unread bytes are not: a busy connection has them with each of its calls.
    """
    if accepted is None:
        return "not accepted"
    return None if session is None else session.sleeps


def _activity(sessions: Sequence[PostgresSession]) -> StoreActivity:
    locks = sum(session.waits_for_lock for session in sessions)
    return StoreActivity(dict(Counter(session.state for session in sessions)), {"": locks} if locks else {})
