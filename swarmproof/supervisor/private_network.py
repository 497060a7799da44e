"""Moves a supervisor into a private network, and keeps it connected to the machine's loopback."""

import os
import re
import threading
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import contextmanager, suppress
from typing import Final

from swarmproof.supervisor.plan.networks import NetworkChoice
from swarmproof.supervisor.plan.outside import local_ports
from swarmproof.supervisor.plan.schema import Plan
from swarmproof.targets.base import Context, Target
from swarmproof.targets.network.namespaces.entering import enter
from swarmproof.targets.network.namespaces.forwarding import LOOPBACK, TCP, UDP, Forwarder, new_listeners, udp_listeners
from swarmproof.targets.runtime.errors import TargetError
lazy from swarmproof.targets.network.namespaces.hub import Hub

ADDRESS_NOTE: Final = (
    f"nodes have network namespaces: 198.18.0.x works only inside the run; use their forwarded ports on {LOOPBACK}"
)
_SCAN_EVERY_S: Final = 1.0
_ENDPOINT: Final = re.compile(r"([\d.]+):(\d+)")


class PrivateNetwork:
    """Create it before any thread starts. The process never returns to the machine's network. Errors: TargetError."""

    def __init__(
        self,
        isolated: Collection[str],
        outside_ports: Iterable[int],
        warn: Callable[[str], None],
        named_ports: Iterable[int] = (),
    ) -> None:
        """A port that the plan names is outside it if something listens there before the run."""
        self.isolated = isolated
        self._warn = warn
        listed = set(outside_ports)
        self._named = {*listed, *named_ports}
        self._outside: dict[int, set[int]] = {
            TCP: listed | (self._named & new_listeners(set())),
            UDP: self._named & udp_listeners(self._named),
        }
        self._shared: dict[int, set[int]] = {TCP: set(), UDP: set()}
        self._lock = threading.Lock()
        self._forwarded: dict[str, str] = {}
        self._closed = threading.Event()
        self._scanner = threading.Thread(target=self._keep_publishing, name="forwarded ports", daemon=True)
        self._forwarder = Forwarder()
        self._keeps_forwarding = False
        try:
            enter()
            self._forwarder.start()
            for kind, ports in self._outside.items():
                for port in ports:
                    self._forwarder.to_machine(port, kind)
        except OSError as error:
            self.close()
            raise TargetError(f"cannot set up the network namespaces: {error.strerror or error}") from error

    def create_hub(self, context: Context) -> Hub:
        self._hub = Hub(context.guard, context.nodes_dir, context.on_death)
        return self._hub

    def bypass_http_proxies(self) -> None:
        """The proxy of `http_proxy` could not reach the nodes. Few clients accept a subnet in `no_proxy`."""
        if any(name.lower() in ("http_proxy", "https_proxy", "all_proxy") for name in os.environ):
            listed = os.environ.get("no_proxy") or os.environ.get("NO_PROXY") or LOOPBACK
            if listed != "*":
                os.environ["no_proxy"] = os.environ["NO_PROXY"] = ",".join([listed, *self._hub.addresses.values()])

    def share_listeners(self) -> None:
        """Make each port of the hub's loopback reachable under the same number from the nodes and the machine."""
        with self._lock:
            for port in new_listeners(self._shared[TCP]):
                self._share(port, TCP)
            for port in udp_listeners(self._named) - self._shared[UDP]:
                self._share(port, UDP)

    def _share(self, port: int, kind: int) -> None:
        self._shared[kind].add(port)
        for name in self._hub.addresses:
            with suppress(OSError), self._hub.inside(name):  # the node may use that port itself
                self._forwarder.to_hub(port, kind)
        if port not in self._outside[kind] and (outer := self._forward(LOOPBACK, port, kind)) != port:
            self._warn(f"port {port} is taken on this machine; that of the run is at {LOOPBACK}:{outer}")

    def publish(self, targets: Iterable[Target]) -> None:
        """Forward ports of the machine to the started nodes, and from now on to everything that listens in the hub."""
        self.share_listeners()
        isolated = [target for target in targets if target.name in self.isolated]
        hosts = {self._hub.add(member.name) for target in isolated for member in target.members}
        shown = _ENDPOINT.findall(" ".join(row.address for target in isolated for row in target.rows()))
        for host, port in dict.fromkeys((host, int(port)) for host, port in shown if host in hosts):
            self._forward(host, port)
        self._scanner.start()

    def seen_from_machine(self, address: str) -> str:
        """The address with each host and port replaced by its forwarded port."""
        return _ENDPOINT.sub(lambda found: self._forwarded.get(found[0], found[0]), address)

    def problem(self) -> str | None:
        """Why ports are no longer forwarded."""
        return self._forwarder.problem()

    def close(self) -> None:
        self._closed.set()
        if not self._keeps_forwarding:
            self._forwarder.close()

    @contextmanager
    def forwarding_after_close(self) -> Iterator[None]:
        """Keep the forwarded ports until the end of the block, for a port of the supervisor's own."""
        self._keeps_forwarding = True
        try:
            yield
        finally:
            self._forwarder.close()

    def _forward(self, host: str, port: int, kind: int = TCP) -> int:
        forward = self._forwarder.from_machine
        outer = forward(port, host, port, kind) or forward(0, host, port, kind)
        if kind == TCP or f"{host}:{port}" not in self._forwarded:
            self._forwarded[f"{host}:{port}"] = f"{LOOPBACK}:{outer}"
        return outer

    def _keep_publishing(self) -> None:
        while not self._closed.wait(_SCAN_EVERY_S):
            with suppress(OSError, TargetError):  # `problem` reports a relay that has ended
                self.share_listeners()


def enter_if_chosen(plan: Plan, choice: NetworkChoice, warn: Callable[[str], None]) -> PrivateNetwork | None:
    if not choice.isolated:
        return None
    return PrivateNetwork(choice.isolated, plan.forward_ports, warn, local_ports(plan))
