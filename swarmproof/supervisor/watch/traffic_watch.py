"""Records who exchanges data with each target, from a thread of the supervisor, for the check `targets`.

It asks the kernel, because a script can take an address from anywhere. The same readings give `swarmproof.report.hops`.
"""

import socket
import sys
import threading
import time
from collections import Counter, deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import nullcontext, suppress
from functools import cache, lru_cache
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol

import psutil

from swarmproof.core.network.local_hosts import leads_to_loopback
from swarmproof.records.hops import ServiceLayout
from swarmproof.records.run.traffic import (
    LOAD,
    UNIDENTIFIED,
    Traffic,
    address_of,
    host_and_port,
    write_traffic,
)
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.watch.hops.watch import HopWatch, why_failed
from swarmproof.targets.base import Target
from swarmproof.targets.network.links import LinkControl, Network
from swarmproof.targets.runtime.node import Node
from swarmproof.targets.runtime.process import ChildProcess
from swarmproof.targets.runtime.sockets.socket_tables import (
    CLOSE_WAIT,
    LISTEN,
    MAX_FILTERED_PORTS,
    InetSocket,
    SocketTables,
    UnixSocket,
    as_client,
    cookie_of,
    host_text,
)
lazy from swarmproof.supervisor.watch.flows import SUPERVISOR, Flows
lazy from swarmproof.supervisor.watch.hops.connections import ObservedConnection
lazy from swarmproof.supervisor.watch.listeners import Listeners
lazy from swarmproof.supervisor.watch.owners import SocketOwners

if TYPE_CHECKING:
    from swarmproof.targets.network.namespaces.hub import Hub

#: How often the reports of closed connections are read.
TICK_S: Final = 0.1
DUMP_S: Final = 0.5
#: With many sockets, dumps become rarer, so that the watch stays below this share of a core. Their counters are
#: cumulative. In a storm they may take the second share, rather than come less often than in this interval.
CPU_SHARE: Final = 0.017
STORM_CPU_SHARE: Final = 0.05
STORM_DUMP_S: Final = 10.0
#: Of a port with more reports in one tick, only a share is reported, which then represents the others.
BUSY_REPORTS: Final = 40
_MAX_ONE_IN: Final = 1024
#: A socket of the supervisor is reported or dumped long before so many more are opened.
MAX_OWN_SOCKETS: Final = 2000


@cache
def _own_cookies() -> deque[int]:
    """Of the sockets that this process connects from now on. A probe ends too soon to be found in /proc."""
    cookies: deque[int] = deque(maxlen=MAX_OWN_SOCKETS)

    def on_event(event: str, arguments: tuple[Any, ...]) -> None:
        if event == "socket.connect":
            with suppress(OSError):
                cookies.append(cookie_of(arguments[0]))

    sys.addaudithook(on_event)
    return cookies


class _Namespace:
    """`host`: the address of the node that has it, or "" for the supervisor's."""

    def __init__(self, host: str) -> None:
        self.host = host
        self.tables = SocketTables()
        #: The ports on which a member listens here.
        self.ports: set[int] = set()

    def address(self, host: bytes, port: int) -> str:
        """As other namespaces would write it."""
        address = _address(host, port)
        is_own = self.host and port in self.ports and leads_to_loopback(host_and_port(address)[0])
        return address_of(self.host, port) if is_own else address


class _Dump(NamedTuple):
    namespace: _Namespace
    at_ns: int
    tcp: list[InetSocket]
    udp: list[InetSocket]
    unix: list[UnixSocket]


def _if_shown[Socket](dump: Callable[[], Iterator[Socket]]) -> list[Socket]:
    """The tables of UDP and Unix sockets are optional parts of Linux, and that of TCP is useful without them."""
    try:
        return list(dump())
    except TimeoutError:  # the rest of this dump would be taken for the next one
        raise
    except OSError:
        return []


@lru_cache(maxsize=1024)
def _address(host: bytes, port: int) -> str:
    return address_of(host_text(host), port)


class WatchedTargets(Protocol):
    """Started targets, with the proxy and the namespaces through which they are reached."""

    @property
    def targets(self) -> Sequence[Target]: ...
    @property
    def link_control(self) -> Network | None: ...
    @property
    def hub(self) -> Hub | None: ...


def watch_if_needed(
    testbed: WatchedTargets, load: Sequence[Node], *, may_stray: bool, layout: ServiceLayout | None = None
) -> TrafficWatch | None:
    """`may_stray`: the user's script, host or classes say where the load goes. So may a program in front of a target.

    With a `layout`, the hops are recorded too. Containers are not watched: the load can only reach them through the
    run's own ports.
    """
    local = [one for one in testbed.targets if any(isinstance(member.process, ChildProcess) for member in one.members)]
    is_checked = may_stray or any(target.kind == "command" for target in local)
    return TrafficWatch(testbed, load, layout, is_checked=is_checked) if local and (is_checked or layout) else None


class TrafficWatch:
    """Enter it when the targets are ready. What it sees before the load shows their idle traffic.

    Unless it `is_checked`, it records only the hops.
    """

    def __init__(
        self,
        testbed: WatchedTargets,
        load: Sequence[Node],
        layout: ServiceLayout | None = None,
        *,
        is_checked: bool = True,
    ) -> None:
        links = testbed.link_control.opened() if isinstance(testbed.link_control, LinkControl) else []
        self._is_checked, self._links = is_checked, links
        self._hops = HopWatch(layout, testbed.targets)
        self._listeners = Listeners(testbed.targets, links)
        self._search = SocketOwners([*self._listeners.nodes.items(), *((LOAD, node) for node in load)])
        self._hub = testbed.hub
        self._flows = Flows()
        self._namespaces: list[_Namespace] = []
        self._local_hosts: set[str] = set()
        self._other_listeners: set[str] = set()
        self._internal_ports: set[int] = set()
        self._owners: dict[int, tuple[str, int] | None] = {}
        #: Those of the dump before the latest.
        self._earlier_inodes = self._owners.keys()
        #: By port, how many closed connections each report represents.
        self._one_in: dict[int, int] = {}
        self._from_ns = self._overflow_ns = 0
        self._load_uses_udp = False
        self._unobserved = ""
        self._lock = threading.Lock()
        self._stopping = threading.Event()

    def __enter__(self) -> None:
        with suppress(OSError):
            interfaces = psutil.net_if_addrs().values()
            families = (socket.AF_INET, socket.AF_INET6)
            self._local_hosts = {one.address for some in interfaces for one in some if one.family in families}
        try:
            for name, host in {"": "", **(self._hub.addresses if self._hub else {})}.items():
                with self._hub.inside(name) if self._hub and name else nullcontext():
                    self._namespaces.append(_Namespace(host))
        except OSError:
            self._unobserved = "this system does not show its sockets"
        else:
            _own_cookies()
        self._hops.start(self._links, self._local_hosts | {one.host for one in self._namespaces})
        self._look(with_dump=True)
        self._flows.take()  # what the setup has left in the counters
        self._from_ns = time.monotonic_ns()
        threading.Thread(target=self._watch, name="traffic", daemon=True).start()

    def note_setups(self, start_ns: int) -> None:
        """Keep the idle traffic from before the script's setups, however long they take."""
        self._flows.setup_ns = start_ns

    def note_load(self, run: RunDirectory, start_ns: int = 0) -> None:
        """The load has begun: nothing is discarded from now on."""
        self._flows.has_load = True
        with self._lock:
            self._hops.begin(run, start_ns)
            if self._unobserved:
                self._hops.give_up(self._unobserved)

    def save(self, run: RunDirectory) -> None:
        """Write the record of one test, and begin that of the next. Errors: OSError."""
        self._look(with_dump=True, is_last=True)
        with self._lock:
            self._hops.end()
            traffic = Traffic(
                self._from_ns,
                time.monotonic_ns(),
                self._listeners.members(),
                self._flows.take(),
                self._unobserved,
                sorted(host for host in self._local_hosts if not leads_to_loopback(host)),
                sorted(self._other_listeners),
                self._overflow_ns,
                self._load_uses_udp,
                self._flows.setup_ns,
            )
            self._from_ns = traffic.to_ns
        if self._is_checked:
            write_traffic(run, traffic)

    def __exit__(self, *_: object) -> None:
        self._stopping.set()
        with self._lock:
            self._hops.end()
            while self._namespaces:
                self._namespaces.pop().tables.close()

    def _watch(self) -> None:
        dumped_s, counted_s = 0.0, time.thread_time()
        interval_s = DUMP_S
        while not (self._stopping.wait(TICK_S) or self._unobserved):
            began_s, is_due = time.thread_time(), time.monotonic() + TICK_S / 2 >= dumped_s + interval_s
            if is_due:
                since_s, dumped_s = time.monotonic() - dumped_s, time.monotonic()
            self._look(with_dump=is_due)
            if is_due:
                ticks_share, dump_s = (began_s - counted_s) / since_s, (counted_s := time.thread_time()) - began_s
                affordable_s = dump_s / max(CPU_SHARE - ticks_share, CPU_SHARE / 3)
                interval_s = max(DUMP_S, min(affordable_s, STORM_DUMP_S), dump_s / STORM_CPU_SHARE)

    def _look(self, *, with_dump: bool, is_last: bool = False) -> None:
        with self._lock:
            if self._unobserved:
                return
            try:
                self._read_closed()
                self._hops.add_closed(self._flows.read_deferred(time.monotonic_ns(), everything=is_last))
                if with_dump:
                    self._read_open()
                for namespace in self._namespaces:
                    namespace.tables.report_only({port: self._one_in.get(port, 1) for port in self._listeners.ports})
            except (OSError, MemoryError) as error:
                self._unobserved = f"the socket tables could not be read ({error})"
                self._hops.give_up(self._unobserved)
            except Exception as error:
                if self._is_checked:
                    raise
                self._unobserved = why_failed(error)  # no verdict needs these readings
                self._hops.give_up(self._unobserved)

    def _read_closed(self) -> None:
        ports, reports, own = self._listeners.ports, Counter[int](), None
        read: list[tuple[ObservedConnection, InetSocket, int]] = []
        for namespace in self._namespaces:
            closed, has_dropped = namespace.tables.closed()
            now_ns = time.monotonic_ns()
            if has_dropped:
                self._overflow_ns = now_ns
                self._hops.note_lost_reports()
            for one in closed:
                port = one.peer_port if one.peer_port in ports else one.port
                reports[port] += 1
                weight = self._one_in.get(port, 1)
                if not (one.segments_in or one.segments_out):
                    continue
                if one.peer_port in ports:
                    own = own or set(_own_cookies().copy())
                    caller = SUPERVISOR if one.cookie in own else UNIDENTIFIED
                    address = namespace.address(one.peer_host, one.peer_port)
                    if connection := self._flows.read_client(one, caller, address, now_ns, weight):
                        read.append((connection, one, weight))
                elif one.port in ports:
                    self._flows.defer_closed_server(one, namespace.address(one.host, one.port), now_ns, weight)
        self._hops.add_closed(read)
        if len(ports) <= MAX_FILTERED_PORTS:
            self._thin(reports)

    def _thin(self, reports: Counter[int]) -> None:
        """Choose each port's share of reports for the next tick, so that a storm costs no more than a busy port."""
        for port in reports.keys() | self._one_in.keys():
            one_in, count = self._one_in.pop(port, 1), reports[port]
            if count > BUSY_REPORTS:
                one_in = min(one_in << (count // BUSY_REPORTS).bit_length(), _MAX_ONE_IN)
            elif count < BUSY_REPORTS // 3:
                one_in //= 2
            if one_in > 1:
                self._one_in[port] = one_in

    def _read_open(self) -> None:
        dumps = [
            _Dump(
                one, time.monotonic_ns(), list(one.tables.tcp()), _if_shown(one.tables.udp), _if_shown(one.tables.unix)
            )
            for one in self._namespaces
        ]
        self._find_owners(dumps)
        for namespace, now_ns, tcp, udp, unix in dumps:
            self._find_listeners(namespace, tcp, udp)
            self._read_unix(unix, now_ns)
        sockets = {one[1:5]: one for _, _, tcp, *_ in dumps for one in tcp}
        read = [pair for namespace, now_ns, tcp, *_ in dumps for pair in self._read_connections(namespace, tcp, now_ns)]
        self._flows.close_all_but({client[1:5] for _, client in read})
        # A generator, so that it runs within the guard of the hops.
        abandoned = (
            (self._flows.caller_of(one), namespace.address(one.host, one.port), one)
            for namespace, _, tcp, *_ in dumps
            for one in tcp
            if one.state == CLOSE_WAIT and one.port in self._listeners.ports
        )
        now_ns = dumps[0][1] if dumps else time.monotonic_ns()
        unix = [one for dump in dumps for one in dump.unix]
        self._hops.add_reading(
            self._listeners.members(), read, sockets, abandoned, unix, owners=self._owners, now_ns=now_ns
        )

    def _find_owners(self, dumps: Sequence[_Dump]) -> None:
        """Search only if there is a new socket whose owner matters. That of an accepted one does not."""
        listeners, wanted, unix = set[int](), set[int](), set[int]()
        for dump in dumps:
            listening = {one.inode: one.port for one in dump.tcp if one.state == LISTEN}
            ports = set(listening.values())
            listeners.update(listening)
            wanted.update([one.inode for one in dump.tcp if one.port not in ports], [one.inode for one in dump.udp])
            unix.update(inode for one in dump.unix for inode in (one.inode, one.peer_inode, *one.pending))
        wanted = (wanted | unix | listeners) - {0}
        owners, self._earlier_inodes = self._owners, self._owners.keys()
        if new := wanted - owners.keys():
            unmoved = () if new & listeners else unix.union(one.inode for dump in dumps for one in dump.tcp)
            owners = {**owners, **self._search.find(unmoved)}
        self._owners = {inode: owners.get(inode) for inode in wanted}

    def _owner(self, inode: int) -> str:
        owner = self._owners.get(inode)
        return owner[0] if owner else UNIDENTIFIED

    def _find_listeners(self, namespace: _Namespace, tcp: Sequence[InetSocket], udp: Sequence[InetSocket]) -> None:
        members = self._listeners.nodes
        for one in tcp:
            if one.state != LISTEN:
                continue
            if (owner := self._owner(one.inode)) in members:
                namespace.ports.add(one.port)
                self._listeners.add_tcp(owner, namespace.host or host_text(one.host), one.port)
            elif owner == LOAD:
                self._internal_ports.add(one.port)
            elif one.inode not in self._earlier_inodes:
                continue  # it may be that of a member that died between the dump and the search for owners
            elif owner == UNIDENTIFIED and one.port in self._listeners.ports and not namespace.host:
                self._other_listeners.add(_address(one.host, one.port))
        for one in udp:
            if (owner := self._owner(one.inode)) in members and not one.peer_port:
                self._listeners.add_udp(owner, namespace.host or host_text(one.host), one.port)
            self._load_uses_udp |= owner == LOAD

    def _read_unix(self, sockets: Sequence[UnixSocket], now_ns: int) -> None:
        addresses = {}
        for one in sockets:
            owner = self._owners.get(one.inode)
            if owner and owner[0] in self._listeners.nodes and (one.state == LISTEN or not one.peer_inode):
                addresses[one.name] = self._listeners.add_unix(*owner, one.name)
        for name in {one.name for one in sockets if self._owner(one.peer_inode) == LOAD} & addresses.keys():
            self._flows.note(LOAD, addresses[name], now_ns)

    def _read_connections(
        self, namespace: _Namespace, tcp: Sequence[InetSocket], now_ns: int
    ) -> Iterator[tuple[ObservedConnection, InetSocket]]:
        """Yields those that concern the run, with the client's view: its own, and anybody's to a member."""
        ports, own = self._listeners.ports, set(_own_cookies().copy())
        listening = {one.port for one in tcp if one.state == LISTEN}
        clients = {(one.host, one.port) for one in tcp if one.peer_port in ports}
        for one in tcp:
            if one.state == LISTEN or one.peer_port in self._internal_ports:
                continue
            if one.port not in listening and (one.port not in ports or one.peer_port in ports):
                caller = SUPERVISOR if one.cookie in own else self._owner(one.inode)
                if caller != UNIDENTIFIED or one.peer_port in ports:
                    address = namespace.address(one.peer_host, one.peer_port)
                    if connection := self._flows.read_client(one, caller, address, now_ns):
                        yield connection, one
            elif one.port in ports and (one.peer_host, one.peer_port) not in clients:
                address = namespace.address(one.host, one.port) if self._is_remote(one.peer_host) else ""
                if address and (connection := self._flows.read_server(one, address, now_ns)):
                    yield connection, as_client(one)

    def _is_remote(self, packed: bytes) -> bool:
        """Whether the client's end is in none of the namespaces."""
        host = host_text(packed)
        return not (
            leads_to_loopback(host) or host in self._local_hosts or any(host == one.host for one in self._namespaces)
        )
