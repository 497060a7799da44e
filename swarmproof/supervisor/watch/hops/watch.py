"""The part of the supervisor's traffic watch that records hops. No error in it reaches the run."""

import logging
import re
import time
from collections import Counter, deque
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Final

from swarmproof.core.network.local_hosts import leads_to_loopback
from swarmproof.records.hops import Hop, HopInstances, HopLog, HopRow, ServiceLayout
from swarmproof.records.run.internal_errors import line_of
from swarmproof.records.run.traffic import LOAD, UNIDENTIFIED, UNIX, Listener, host_and_port
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.store_activity import StoreActivity
from swarmproof.supervisor.watch.hops.stores import StorePoller
from swarmproof.targets.base import Target
from swarmproof.targets.network.link_names import CLIENTS
from swarmproof.targets.network.links import LinkPlan
from swarmproof.targets.runtime.sockets.socket_tables import ESTABLISHED, SYN_SENT, InetSocket, UnixSocket
lazy from swarmproof.supervisor.watch.hops.connections import ObservedConnection
lazy from swarmproof.supervisor.watch.hops.counting import HopCounter, HopRoute
lazy from swarmproof.supervisor.watch.hops.unix import Owners, UnixConnections

logger = logging.getLogger(__name__)

#: So many rows from before the load show which calls are always unanswered, such as a worker's wait for a job.
_IDLE_ROWS: Final = 5
_PORT: Final = re.compile(r":(\d{1,5})(?=[,/?]|$)")
#: Addresses outside the plan that get a place on the map.
_MAX_OTHER_ADDRESSES: Final = 10
#: A hop with more pairs of instances would leave the others no room in the record.
_MAX_PAIRS: Final = 64
#: A store that no longer answers must not be shown with its last answer.
_ACTIVITY_FRESH_S: Final = 2.0


class HopFinder:
    """Finds the hop of a connection, looking through the run's links."""

    def __init__(self, links: Sequence[LinkPlan], local_hosts: set[str]) -> None:
        self._local_hosts = local_hosts
        self._upstream_ports = {str(link.upstream_port) for link in links}
        sources = {str(link.port): link.name.partition(">")[0] for link in links}
        #: By port, the only process that uses a link.
        self._link_callers = {port: name.removeprefix(f"{CLIENTS}:") for port, name in sources.items() if ":" in name}
        self._members: Sequence[Listener] = ()
        self._targets: dict[str, str] = {}
        self._sizes: Counter[str] = Counter()
        #: The members that listen at an address, and with a port number.
        self._by_address: dict[str, list[str]] = {}
        self._by_port: dict[str, list[str]] = {}
        self._others: set[str] = set()
        self._known: dict[tuple[str, str], HopRoute | None] = {}

    def update(self, members: Sequence[Listener]) -> None:
        if members != self._members:
            self._members, self._known = members, {}
            self._targets = {member.name: member.target for member in members}
            self._sizes, self._by_address, self._by_port = Counter(self._targets.values()), {}, {}
            for member in members:
                for address in member.addresses:
                    self._by_address.setdefault(address, []).append(member.name)
                    if not address.startswith(UNIX):
                        self._by_port.setdefault(host_and_port(address)[1], []).append(member.name)

    def between(self, caller: str, member: str) -> HopRoute | None:
        """Return the route between two processes of the run; None within one service, or for the run's helpers."""
        source, callee = LOAD if caller == LOAD else self._targets.get(caller), self._targets.get(member)
        return self._route(Hop(source, callee), caller, member) if source and callee and source != callee else None

    def to(self, caller: str, address: str) -> HopRoute | None:
        """`caller` is a member, `LOAD`, `UNIDENTIFIED`, or any other name for the run's helpers."""
        try:
            return self._known[caller, address]
        except KeyError:
            route = self._find(caller, address)
            if route is not None or len(self._known) < 10_000:  # a service may call any number of addresses
                self._known[caller, address] = route
            return route

    def _find(self, caller: str, address: str) -> HopRoute | None:
        host, port = host_and_port(address)
        is_local = leads_to_loopback(host) or host in self._local_hosts
        listeners = self._by_address.get(address) or (self._by_port.get(port) if is_local else None) or [""]
        callee = self._targets.get(listeners[-1])
        member = listeners[0] if len(set(listeners)) == 1 else ""  # instances can share a port
        caller = self._link_callers.get(port, caller) if caller == UNIDENTIFIED else caller
        source = LOAD if caller == LOAD else self._targets.get(caller)
        if source is None:
            is_behind_link = port in self._upstream_ports
            is_shown = callee is not None and (is_behind_link or caller == UNIDENTIFIED)
            return self._route(Hop(UNIDENTIFIED, callee or ""), "", member, is_behind_link) if is_shown else None
        if callee is None and (address in self._others or len(self._others) < _MAX_OTHER_ADDRESSES):
            self._others.add(callee := address)
        return self._route(Hop(source, callee), caller, member) if callee not in (None, source) else None

    def _route(self, hop: Hop, caller: str, member: str, is_behind_link: bool = False) -> HopRoute:
        callers, callees = self._sizes[hop.caller] or 1, self._sizes[hop.callee] or 1
        instances = HopInstances(caller if callers > 1 else "", member if callees > 1 else "")
        return HopRoute(hop, is_behind_link, instances if callers * callees <= _MAX_PAIRS else HopInstances())


def why_failed(error: Exception) -> str:
    logger.debug("the hops are no longer recorded", exc_info=error)
    return f"recording them failed with {type(error).__name__} at {line_of(error)}, a bug of swarmproof"


class HopWatch:
    """Without a layout it records nothing. Call its methods from one thread at a time, except `note_activity`."""

    def __init__(self, layout: ServiceLayout | None, targets: Sequence[Target] = ()) -> None:
        self._layout, self._targets = layout, targets
        self._counter: HopCounter | None = None
        self._stores: StorePoller | None = None
        self._idle: deque[HopRow] = deque(maxlen=_IDLE_ROWS)
        self._log: HopLog | None = None
        self._activities: dict[str, tuple[float, StoreActivity]] = {}
        self._problem = layout.unavailable if layout else ""
        self._is_first_row = True

    def start(self, links: Sequence[LinkPlan], local_hosts: set[str]) -> None:
        """Call it before the first reading."""
        if self._layout is None or self._problem:
            return
        with self._guard():
            self._routes = HopFinder(links, local_hosts)
            self._unix = UnixConnections(self._routes.between)
            self._stores = StorePoller(self._targets, self.note_activity)
            self._counter = HopCounter(time.monotonic_ns())

    def add_closed(self, closed: Sequence[tuple[ObservedConnection, InetSocket, int]]) -> None:
        """Add connections that have ended, each with the client's view of it and the number that it represents."""
        if not closed or (counter := self._counter) is None:
            return
        with self._guard():
            for connection, client, weight in closed:
                if route := self._routes.to(connection.caller, connection.address):
                    counter.add_closed(route, connection, client, weight)

    def add_reading(
        self,
        members: Sequence[Listener],
        clients: Iterable[tuple[ObservedConnection, InetSocket]],
        sockets: Mapping[tuple[bytes, int, bytes, int], InetSocket],
        abandoned: Iterable[tuple[str, str, InetSocket]],
        unix: Sequence[UnixSocket],
        *,
        owners: Owners,
        now_ns: int,
    ) -> None:
        """Add one dump of the socket tables.

        `sockets` has every TCP socket by its ends. `abandoned` are the caller, address and server's end of the
        connections that callers have closed.
        """
        if (counter := self._counter) is None:
            return
        with self._guard():
            self._routes.update(members)
            for connection, client in clients:
                if client.state in (ESTABLISHED, SYN_SENT) and (
                    route := self._routes.to(connection.caller, connection.address)
                ):
                    server = sockets.get((client.peer_host, client.peer_port, client.host, client.port))
                    counter.add_open(route, connection, client, server, now_ns)
            for caller, address, server in abandoned:
                if route := self._routes.to(caller, address):
                    counter.add_abandoned(route, server)
            reading = self._unix.read(unix, owners, now_ns)
            counter.add_unix(reading.routes)
            for service, activity in reading.stores.items():
                self.note_activity(service, activity)
            if row := counter.end_reading(now_ns):
                self._add_row(row)

    def note_lost_reports(self) -> None:
        if self._counter:
            with self._guard():
                self._counter.note_lost_reports()

    @contextmanager
    def _guard(self) -> Iterator[None]:
        try:
            yield
        except Exception as error:
            self.give_up(why_failed(error))

    def give_up(self, why: str) -> None:
        self._counter, self._problem = None, why
        if self._log:
            with suppress(Exception):  # the log itself may be what failed
                self._log.give_up(why)

    def note_activity(self, service: str, activity: StoreActivity) -> None:
        self._activities = {**self._activities, service: (time.monotonic(), activity)}

    def begin(self, run: RunDirectory, load_ns: int = 0) -> None:
        """Write the rows into this run from now on. `load_ns` is when its load began, if that is known."""
        if self._layout is None:
            return
        with self._guard():
            self._log = HopLog(run, self._layout)
            if self._counter:
                self._counter.load_ns = load_ns
            while self._idle:
                self._log.append(self._idle.popleft())
            if self._problem:
                self.give_up(self._problem)
            elif self._stores:
                self._stores.start()

    def end(self) -> None:
        if self._stores:
            with self._guard():
                self._stores.stop()
        self._log = None

    def _add_row(self, row: HopRow) -> None:
        if self._is_first_row:  # its counters include all that the connections carried before the watch began
            self._is_first_row = False
            for whole in row.hops.values():
                for figures in (whole, *whole.by_instance.values()):
                    figures.calls_per_s = figures.replies_per_s = figures.opened_per_s = 0.0
        since_s = row.end_ns / 1e9 - _ACTIVITY_FRESH_S
        row.stores = {name: activity for name, (at_s, activity) in self._activities.items() if at_s >= since_s}
        (self._idle if self._log is None else self._log).append(row)


def layout_of(
    targets: Sequence[Target], dependencies: Mapping[str, Collection[str]], given: Sequence[str]
) -> ServiceLayout:
    """`dependencies`: for each target, those that it refers to. `given`: the load's hosts and variables."""
    try:
        return ServiceLayout({target.name: target.kind for target in targets}, _callers(targets, dependencies, given))
    except Exception as error:
        return ServiceLayout(unavailable=why_failed(error))


def _callers(
    targets: Sequence[Target], dependencies: Mapping[str, Collection[str]], given: Sequence[str]
) -> dict[str, list[str]]:
    callers, ports = {}, {port for text in given for port in _PORT.findall(text)}
    for target in targets:
        addresses = (target.address, target.references().get("url", ""))
        is_host = any(port in ports for address in addresses for port in _PORT.findall(address))
        callers[target.name] = [name for name, needed in dependencies.items() if target.name in needed]
        callers[target.name] += [LOAD] * is_host
    return callers
