"""A packet network with one namespace per node. The run's own namespace, the hub, routes between them.

Healthy traffic stays in the kernel. An impaired route gets a rule that sends its packets to the detour process.
"""

import json
import os
import re
import signal
import socket
import threading
from collections.abc import Callable, Mapping, Sequence, Set
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, suppress
from functools import partial
from pathlib import Path
from typing import Final

from swarmproof.targets.network.link_names import CLIENTS
from swarmproof.targets.network.links import ANSWER_WITHIN_S, STARTED_WITHIN_S
from swarmproof.targets.network.namespaces import detour
from swarmproof.targets.network.namespaces.entering import name_address, require_entered
from swarmproof.targets.network.namespaces.routing import HUB_ADDRESS, SUBNET, Router, visiting
from swarmproof.targets.network.packets import MAX_NAMESPACES, Impairment, PacketCounts, Route
from swarmproof.targets.runtime.errors import TargetError, TargetNotStarted
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.node import Node, Runtime
from swarmproof.targets.runtime.own_python import own_environment, own_program
from swarmproof.targets.runtime.process import ChildProcess, LocalRuntime

NAME: Final = "packet-detour"
#: The namespace for the supervisor's own probes. It is no endpoint, so faults never affect it.
PROBES: Final = "(probes)"
PROBES_ADDRESS: Final = f"{SUBNET}.253"
MAX_NODES: Final = MAX_NAMESPACES


class Hub:
    """A PacketNetwork. The process must have entered a private namespace. Errors: TargetError."""

    PROBES: Final = PROBES

    def __init__(self, guard: Guard, nodes_dir: Path, on_death: Callable[[Node, str], None] | None = None) -> None:
        require_entered()
        command = own_program(detour.__name__, NAME)
        self.process = ChildProcess(NAME, command, directory=nodes_dir / NAME, guard=guard, env=own_environment())
        #: By name, for every namespace. Replaced on change, so readers need no lock.
        self.addresses: Mapping[str, str] = {}
        self._guard = guard
        self._lock = threading.RLock()
        self._namespaces: dict[str, int] = {}
        self._routes: dict[int, Set[Route]] = {}
        self._diverted: set[Route] = set()
        self._is_stopped = False
        # Callers may be inside a node's namespace or an event loop; pyroute2 works in neither.
        self._netlink_thread = ThreadPoolExecutor(1, "netlink")
        self._router = self._configure(Router)
        self._control = socket.socket(socket.AF_UNIX)
        try:
            self._start_detour()
            self._create(PROBES, PROBES_ADDRESS)
        except BaseException:
            self.stop()
            raise
        self.process.on_death = on_death

    @property
    def endpoints(self) -> Set[str]:
        return {CLIENTS, *self.addresses} - {PROBES}

    def add(self, name: str) -> str:
        """The address of this node. Its namespace is created on first use, and lasts until `stop`."""
        if name not in self.addresses:
            with self._lock:
                if name == CLIENTS:
                    raise TargetNotStarted(f"the name {CLIENTS!r} is reserved; give the target another `name`")
                if len(self.addresses) > MAX_NODES:
                    raise TargetNotStarted(f"at most {MAX_NODES} processes can have a network namespace")
                if name not in self.addresses:
                    self._create(name, f"{SUBNET}.{len(self.addresses)}")
                    name_address(name, self.addresses[name])
        return self.addresses[name]

    def inside(self, name: str) -> AbstractContextManager[None]:
        """Sockets and threads that this thread creates meanwhile belong to the node's namespace for good."""
        self.add(name)
        # After `stop`, entering raises OSError, as a connection to a stopped node does.
        return visiting(self._namespaces.get(name, -1))

    def runtime(self, name: str) -> Runtime:
        """Starts processes in the node's namespace."""
        self.add(name)
        return LocalRuntime(self._guard, partial(self.inside, name))

    def prepare(self) -> None:
        """The hub is always ready."""

    def apply(self, owner: int, impairments: Mapping[Route, Impairment], seed: int = 0) -> None:
        if unknown := {name for route in impairments for name in route} - self.endpoints:
            raise TargetError(f"{min(unknown)} has no network namespace")
        with self._lock:
            self._routes[owner] = set(impairments)
            # The detour forwards everything until the request, so all routes change at the same moment.
            self._configure(self._update_rules)
            self._ask("apply", owner, impairments, seed)

    def counts(self, owner: int) -> Mapping[Route, PacketCounts]:
        with self._lock:
            return self._ask("counts", owner, {})

    def interruptions(self, owner: int) -> Sequence[str]:
        return ()

    def withdraw(self, owner: int) -> Mapping[Route, PacketCounts]:
        with self._lock:
            if owner not in self._routes:
                return {}
            try:
                return self._ask("withdraw", owner, {})
            finally:
                del self._routes[owner]
                self._configure(self._update_rules)

    def stop(self) -> None:
        """Idempotent."""
        with self._lock:
            if self._is_stopped:
                return
            self._is_stopped = True
            self.process.on_death = None
            self.process.stop()
            self._control.close()
            self._routes.clear()
            with suppress(TargetError):  # what is left ends with the namespace
                self._configure(self._update_rules)
                self._configure(self._router.close)
            self._netlink_thread.shutdown()
            while self._namespaces:
                os.close(self._namespaces.popitem()[1])

    def _create(self, name: str, address: str) -> None:
        self._namespaces[name] = self._configure(partial(self._router.add_node, address))
        self.addresses = {**self.addresses, name: address}

    def _start_detour(self) -> None:
        self.process.start()
        self.process.wait_for_line(re.compile(detour.READY), STARTED_WITHIN_S)
        self._control.settimeout(ANSWER_WITHIN_S)
        self._control.connect(f"\0{NAME}")
        with self._configure(self._router.open_detour) as wire:
            socket.send_fds(self._control, [b"\n"], [wire.fileno()])
        self.counts(0)  # it answers once its ring is set up

    def _configure[T](self, change: Callable[[], T]) -> T:
        try:
            return self._netlink_thread.submit(change).result()
        except Exception as error:  # pyroute2's errors have no narrower base class
            raise TargetNotStarted(f"cannot configure the network namespaces: {error}") from error

    def _update_rules(self) -> None:
        wanted = {route for routes in self._routes.values() for route in routes}
        for route in wanted ^ self._diverted:
            self._router.divert(self._address(route.source), self._address(route.destination), route in wanted)
            self._diverted ^= {route}

    def _address(self, endpoint: str) -> str:
        return HUB_ADDRESS if endpoint == CLIENTS else self.addresses[endpoint]

    def _pair(self, route: Route) -> str:
        return "".join(socket.inet_aton(self._address(endpoint)).hex() for endpoint in route)

    def _ask(
        self, command: str, owner: int, impairments: Mapping[Route, Impairment], seed: int = 0
    ) -> dict[Route, PacketCounts]:
        routes = {self._pair(route): impairment for route, impairment in impairments.items()}
        request = {"command": command, "owner": owner, "routes": routes, "seed": seed}
        try:
            self._control.sendall(json.dumps(request).encode() + b"\n")
            with self._control.makefile("rb") as replies:
                reply = json.loads(replies.readline())
        except (OSError, ValueError) as error:
            # A late reply would be taken for the next one. The exit is reported through `on_death`.
            self.process.signal(signal.SIGKILL)
            raise TargetError(f"{NAME} does not answer; see {self.process.log_path}") from error
        return {route: PacketCounts(*reply.get(self._pair(route), ())) for route in self._routes.get(owner, ())}
