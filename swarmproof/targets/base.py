"""A target is one system under test. Its members are the processes that faults can select by name."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Mapping, Sequence, Set
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, NamedTuple
from urllib.parse import urlsplit

from swarmproof.core.redaction import redact
from swarmproof.records.run.observations import Observation
from swarmproof.records.run.run_info import Absence
from swarmproof.records.store_activity import StoreActivity
from swarmproof.targets.clocks import NodeClock
from swarmproof.targets.disks import Names, remove_disks
from swarmproof.targets.fuse.disk import Disk
from swarmproof.targets.network.links import Network
from swarmproof.targets.network.outside import Reachability
from swarmproof.targets.network.packets import PacketNetwork
from swarmproof.targets.originals import Originals
from swarmproof.targets.references import Referable
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.node import Node, NodeSpec, Runtime
from swarmproof.targets.runtime.process import ChildProcess, LocalRuntime
from swarmproof.targets.runtime.sockets.loopback import LOOPBACK as LOOPBACK  # noqa: PLC0414
from swarmproof.targets.runtime.sockets.loopback import accepts as accepts  # noqa: PLC0414
from swarmproof.targets.stores.advice import Advice
from swarmproof.targets.stores.systems import CLOCK, SYSTEMS
lazy from swarmproof.targets.rollouts import Rollout, Site, Version
lazy from swarmproof.targets.runtime.agent.node import AgentNode

if TYPE_CHECKING:
    from swarmproof.targets.network.namespaces.hub import Hub

# From start to answering: a loaded 2-core machine imports gevent in about 1 s; the rest is room.
READY_WITHIN_S = 30.0
# A free port can be taken by another program between the look and the bind.
START_ATTEMPTS = 3
# Half of the lowest default connection limit of the reference servers, and the highest, which is never lowered.
FITS_ANYWHERE = 50
LARGE_ROOM = 20_000


class MemberRow(NamedTuple):
    """One line of the `up` and `status` tables."""

    name: str
    kind: str
    address: str
    pid: int | None
    state: str
    role: str = ""
    term: int | None = None


class HealthCheck(NamedTuple):
    """The latest result of a health check that somebody else runs regularly, such as the container engine."""

    #: Differs for each run of the check.
    check_id: str
    has_passed: bool
    #: Whether it has not passed yet since the start, and is still given time for that.
    is_starting: bool
    #: Whether enough checks in a row have failed.
    is_unhealthy: bool


class FaultUse(NamedTuple):
    """A fault, for a target that must permit it."""

    kind: str
    #: For messages: `partition db from=web`.
    what: str
    #: The names of the selected targets. Empty for a `command`, which may act on any.
    targets: Sequence[str]
    #: Its option `from`.
    source: str | None
    options: Mapping[str, str]
    #: Its target as written, which may be the name of one member.
    selector: str = ""
    repeats: bool = False


class Member(ABC):
    """One node of a running system, as a fault sees it. Most faults need only `name`, `pid`, `pids` and `data`."""

    #: Its name in faults, logs and reports, such as "n1".
    name: str
    #: Controls its process or container: `signal`, `pause`, `resume`, `kill`, `state`, `log_path` and more.
    process: Node
    #: The virtual disk that holds its data, if a fault needs one, and that disk's mode: "journal" or "strict".
    disk: Disk | None = None
    disk_names: Names | None = None
    #: Set if the run did not create its data folder. A fault must keep them before it damages anything there.
    originals: Originals | None = None
    #: Whether it works again after a disk error without being restarted.
    survives_disk_errors: ClassVar[bool] = True
    #: A glob for its log files within `data`. `log-truncate` and `bit-flip` damage the one that was written last.
    logs: ClassVar[str] = "**/*"
    #: How late its exit may be reported. If not 0, faults are dated at their request.
    observation_lag_s: ClassVar[float] = 0.0
    #: How it is paused, for the evidence of the fault `pause`.
    paused_by: ClassVar[str] = "SIGSTOP"
    #: Whether it runs a program of the user's, whose workers may fail unnoticed. Built-in systems supervise theirs.
    has_unknown_children: ClassVar[bool] = False
    #: Whether it only stands for a service that the run did not start, at the far end of a link.
    is_external: ClassVar[bool] = False
    #: The wall time before which its writes count as durable; 0 until all targets are ready.
    settled_at_s = 0.0
    #: Sets its wall clock; None unless a fault needs that.
    clock: NodeClock | None = None
    #: Its host and port, if the server that listens there may be a process other than its own.
    endpoint: tuple[str, int] | None = None
    #: See `MemberInfo.scaled_ns`.
    scaled_ns: Sequence[int] = ()

    @property
    def pid(self) -> int | None:
        """The id of its main process. None while it is down, and for a container, which may be on another machine."""
        return self.process.pid if isinstance(self.process, ChildProcess) else None

    @property
    def pids(self) -> list[int]:
        """The ids of its main process and all that it has started. Empty whenever `pid` is None."""
        pid = self.pid
        return [] if pid is None else self.process.pids() or [pid]

    @property
    def data(self) -> Path | None:
        """Its data folder; None if it has none, or the plan does not name it."""
        return None

    @property
    def stop_grace_s(self) -> float:
        """The seconds after which a request to stop it is followed by SIGKILL; 0 if that never happens."""
        return 0.0

    @property
    def recovers(self) -> bool:
        """Whether a container's restart policy restarts it after its last crash."""
        return False

    @property
    def back_off_s(self) -> float | None:
        """How long its restart policy waits after its last crash; None if it has no such policy."""
        return None

    @property
    def has_health_check(self) -> bool:
        """Whether `last_health_check` has results."""
        return False

    def last_health_check(self) -> HealthCheck | None:
        """Look it up without sending anything to the member. None if there is none, or the member is not running."""
        return None

    def probe_health(self) -> str:
        """Return why the running member is not healthy now; "" if it is. Errors: TargetError."""
        if self.process.is_stopped_by_kernel():
            return "it is paused"
        return "" if self.answers() else "it is running, but fails its readiness check"

    def is_missing(self) -> bool:
        """Whether it should be running, after it has exited. A fault's `heal` may start a server in its place."""
        return not self.answers()

    def can_pause_now(self) -> bool:
        """Whether the fault `pause` may begin now. It waits briefly while a pause could not be ended on time."""
        return True

    @abstractmethod
    def start(self, timeout_s: float = READY_WITHIN_S) -> None:
        """Start the process (again) and wait until it answers. Errors: TargetError."""

    @abstractmethod
    def answers(self) -> bool:
        """Whether it answers a client right now (within about a second)."""


class Target(ABC):
    """A system under test."""

    #: The `name` and `kind` of its [[target]] table.
    name: str
    kind: str
    #: The value for `--host`, such as tcp://127.0.0.1:9000 or kv://a:1,b:2,c:3.
    address: str
    _members: Sequence[Member]
    #: Where faults can impair its packets; None on loopback.
    packet_network: PacketNetwork | None = None
    #: The remedies that the store's documentation recommends, by finding (`swarmproof.targets.stores.advice` has the
    #: names).
    advice: ClassVar[Mapping[str, Advice]] = {}
    #: Operations in the store's own words, such as {"put": "SET"}.
    words: ClassVar[Mapping[str, str]] = {}
    #: Whether clients reach it only through references and `routed_addresses`, as with containers.
    is_only_routed: ClassVar[bool] = False
    #: For each option in which its clients must agree with it: the values that fit, its own first.
    fitting_options: Mapping[str, Sequence[str]] = {}

    @cached_property
    def capabilities(self) -> Set[str]:
        """The capabilities that faults can require of it: those of its [[target]] table, or else of its system."""
        return SYSTEMS[self.kind].capabilities if self.kind in SYSTEMS else {CLOCK}

    def resolve(self, targets: Mapping[str, Target]) -> None:  # noqa: B027  optional
        """Replace references to `targets`. Called just before `start`, when its dependencies are ready."""

    def references(self) -> Mapping[str, str]:
        """The values of `{name.url}` and the like, through its client links if it has any. Final once started."""
        url = urlsplit(self.address)
        return {"url": self.address, "host": url.hostname or "", "port": str(url.port or "")}

    def default_host(self) -> str:
        """Return the address for the load if the plan names no host. Errors: TargetError if the plan must name one."""
        return self.address

    @property
    def links(self) -> Mapping[int, int]:
        """For a program with a fixed port: maps that port to the port of the proxy in front of it."""
        return {}

    @property
    def client_options(self) -> Mapping[str, str]:
        """The options of the scenario store_kv that its clients need, besides the address."""
        return {}

    @property
    def companions(self) -> Sequence[Target]:
        """Helper targets, such as Redis Sentinels. They start after it, and faults select them only by name."""
        return ()

    @property
    def members(self) -> Sequence[Member]:
        """Its processes."""
        return self._members

    @property
    def selectable_members(self) -> Sequence[Member]:
        """What faults can select: its members, or the far end of the links to an external service."""
        return self.members

    def select_members(self, name: str | None) -> Sequence[Member]:
        """What a fault on the member with this name hits now. None selects the whole target."""
        return [member for member in self.selectable_members if name in (None, member.name)]

    @abstractmethod
    def start(self) -> None:
        """Start everything and wait until it answers. Errors: TargetError, with nothing left running."""

    def _route_ports(self, taken: Collection[int], *, has_outside_workers: bool) -> None:  # noqa: B027  optional
        """Before any target starts: make the ports that clients may know it by lead to it. Errors: TargetError.

        `taken`: the ports on which other parts of the run listen.
        """

    def activity(self) -> StoreActivity | None:
        """Return what its clients are doing now, for the map of services; None if it cannot tell.

        It is called once a second during the load, from one thread. An exception counts as None.
        """
        return None

    def is_in_service(self) -> bool:
        """False if its start succeeded without it running, as for an optional service that failed."""
        return True

    def ready_line(self) -> str:
        """What is printed when it has started."""
        return f"{self.name} ready at {redact(self.address)}" if self.address else f"{self.name} ready"

    def reachability(self) -> Reachability:
        """For an external service: how its clients' connections have fared. Errors: TargetError."""
        return Reachability()

    def routed_addresses(self) -> list[str]:
        """The addresses besides `address` that lead to it from the run's processes."""
        return []

    def published_addresses(self) -> dict[str, list[str]]:
        """By member, the addresses of this machine that the run redirects to it."""
        return {}

    def split_folders(self) -> list[str]:
        """A clause for each folder that the user's services share, but that the run has separated."""
        return []

    def load_entrances(self) -> list[str] | None:
        """For a target elsewhere: every numeric address that leads straight to it. None if they are not known."""
        return None

    def is_relayed(self) -> bool:
        """See `TargetInfo.is_relayed`."""
        return False

    def shared_entrances(self) -> Mapping[str, str]:
        """See `TargetInfo.shared_entrances`."""
        return {}

    def not_restored(self) -> str:
        """After `stop`: what the run has changed in a system that outlives it, and could not undo."""
        return ""

    def why_missed_by(self, host: str | None) -> str | None:
        """Return why the plan's `host`, which has no reference, would miss it; "" if it may not, None if unknown.

        It is asked before and after the start. If a target answers, Locust's settings and web UI cannot set a host.
        """
        return None

    def permit_fault(self, fault: FaultUse) -> None:  # noqa: B027  optional
        """Called on every target before each injection. Errors: TargetError if the fault must not be injected."""

    def _observe(self, load_start_ns: int, load_end_ns: int, deadline: float) -> Sequence[Observation]:
        """For a target that follows its members' health itself: return what has happened to them since the start.

        It first waits until they are healthy, up to `deadline` on the monotonic clock. Errors: TargetError.
        """
        return ()

    def absences(self) -> Sequence[Absence]:
        """For a target that follows its members' health itself: when they were down, and what delays their return."""
        return ()

    def _rollout(self, members: Sequence[Member], version: Version, site: Site) -> Rollout | None:
        """How a restart gives these members that version. None: they can only be restarted as they are."""
        return None

    def cancel_start(self) -> None:  # noqa: B027  optional
        """Called from another thread: end what `start` waits for, other than its members."""

    def limits(self) -> list[str]:
        """Return a phrase for each thing that a run against this target cannot check. The verdict lists them."""
        return []

    def advised(self) -> Mapping[str, Advice]:
        """Return the entries of `advice` that apply to the installed version."""
        return self.advice

    def stop(self) -> None:
        """Stop all members at the same time. Idempotent."""
        for member in self.members:
            member.process.resume()
            member.process.terminate()
        for member in self.members:
            member.process.stop()
        remove_disks(self.members)

    def rows(self) -> list[MemberRow]:
        """Return a row of the `status` table for each member."""
        address = redact(self.address)
        return [
            MemberRow(member.name, self.kind, address, member.process.pid, member.process.state.value)
            for member in self.members
        ]


class Context(NamedTuple):
    """What a target needs from whoever starts it. `nodes_dir` gets one folder per member."""

    guard: Guard
    nodes_dir: Path
    on_death: Callable[[Node, str], None] | None = None
    link_control: Network | None = None  # None: no connection goes through the proxy
    users: int = 0  # how many users will be connected at once; 0 if unknown
    say: Callable[[str], None] = lambda text: None  # prints a line about an action of the target, such as a failover
    disk: Names | None = None  # the mode of the nodes' virtual disks; None: they use the real disk
    clock: bool = False  # whether the nodes get clocks that faults can set
    has_other_clusters: bool = False  # if so, node names begin with the cluster's name
    runtime: Runtime | None = None  # None: local processes
    #: The targets as the process with this name must address them.
    seen_by: Callable[[str, Mapping[str, Referable]], Mapping[str, Referable]] = lambda name, targets: targets
    hub: Hub | None = None  # set if each member gets a network namespace
    has_had_fault: Callable[[], bool] = lambda: False  # whether a fault has begun in this run
    load_can_wait: Callable[[], bool] = lambda: False  # whether a load is running that lasts until the recovery

    def host_of(self, name: str) -> str:
        """The address at which this member must listen."""
        return LOOPBACK if self.hub is None else self.hub.add(name)

    def beside(self, name: str) -> Context:
        """The context whose nodes share the network of this member."""
        if self.hub is None:
            return self
        self.hub.add(name)
        return self._replace(runtime=self.hub.runtime(name))

    def node(self, spec: NodeSpec) -> Node:
        """A node in this context's runtime, not started yet."""
        return (self.runtime or LocalRuntime(self.guard)).create(spec)

    def member_node(self, name: str, command: Sequence[str], **more: Any) -> Node:
        """The same for a member: it has its own folder, and an unexpected exit is reported."""
        return self.beside(name).node(NodeSpec(name, command, self.nodes_dir / name, on_death=self.on_death, **more))

    def agent_node(self, name: str, host: str) -> AgentNode:
        """The same for a member that the agent on `host` runs. Errors: TargetError."""
        node = AgentNode(name, host, self.nodes_dir / name)
        node.on_death = self.on_death
        return node


def room_for(users: int, arguments: Sequence[str], *options: str) -> list[str]:
    """Return the limit options that let a reference server accept all `users`, except those set in `arguments`.

    The limits are twice the users, because the server may still count the connection that a reconnecting user lost.
    """
    if users <= FITS_ANYWHERE:
        return []
    given = {argument.partition("=")[0] for argument in arguments}
    return [word for option in options if option not in given for word in (option, str(max(2 * users, LARGE_ROOM)))]
