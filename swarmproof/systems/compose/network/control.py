"""The `PacketNetwork` of a compose project. Each route is impaired by the sidecar of its destination.

A restart gives a container a new namespace, and perhaps another's address. Until its new sidecar works, the other
ends of its impaired routes block every address that they do not know, in both directions, so that no cut has a gap.
"""

import threading
import zlib
from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from typing import Any, NamedTuple

from swarmproof.systems.compose.container import Container
from swarmproof.systems.compose.engine import Engine
from swarmproof.systems.compose.network import image
from swarmproof.systems.compose.network.addresses import Interface, interfaces_in
from swarmproof.systems.compose.network.agent import NO_FAULTS, Settings
from swarmproof.systems.compose.network.sidecar import Sidecar
from swarmproof.targets.network.packets import Impairment, PacketCounts, Route, total
from swarmproof.targets.runtime.errors import TargetError

# A sidecar also fails when its container exits, which the engine reports a little later.
_EXIT_SEEN_WITHIN_S = 2.0


@dataclass
class _Fault:
    impairments: Mapping[Route, Impairment]
    seed: int
    counts: dict[Route, PacketCounts]
    #: Why it was not applied throughout.
    failure: str = ""

    @property
    def ends(self) -> set[str]:
        return {name for route in self.impairments for name in route}


class _Attached(NamedTuple):
    interfaces: list[Interface]
    sidecar: Future[Sidecar]


class ContainerNetwork:
    """Sidecars and their image get `labels`, by which the project's cleanup removes them."""

    def __init__(self, engine: Engine, containers: Mapping[str, Container], labels: Mapping[str, str]) -> None:
        self._engine, self._containers, self._labels = engine, containers, labels
        self._template: Mapping[str, Any] = {}
        self._attached: dict[str, _Attached] = {}
        self._faults: dict[int, _Fault] = {}
        self._starting: set[str] = set()
        self._is_closed = False
        self._changed = threading.Condition()
        self._pool = ThreadPoolExecutor(4, "sidecar")
        for name, container in containers.items():
            container.around_start = partial(self._around_start, name)

    @property
    def endpoints(self) -> Set[str]:
        return self._containers.keys()

    def prepare(self) -> None:
        """Start the sidecars, or else the first fault does. Errors: TargetError if network faults cannot work."""
        with self._changed:
            self._changed.wait_for(lambda: not self._starting)
            if self._is_closed:
                raise TargetError("the compose project is being removed")
            self._template = self._template or image.provide(self._engine, self._labels)
            for name in self._containers:
                self._attach(name)
            self._configure(self._containers)

    def apply(self, owner: int, impairments: Mapping[Route, Impairment], seed: int = 0) -> None:
        fault = _Fault(impairments, seed, dict.fromkeys(impairments, PacketCounts()))
        if unknown := fault.ends - self.endpoints:
            raise TargetError(f"network faults act between containers, and {min(unknown)} is not one")
        with self._changed:
            self.prepare()
            self._faults[owner] = fault
            try:
                self._configure(fault.ends)
            except TargetError:
                self.withdraw(owner)
                raise

    def counts(self, owner: int) -> Mapping[Route, PacketCounts]:
        with self._changed:
            if (fault := self._faults.get(owner)) is None:
                return {}
            self._configure(fault.ends)
            return _counts_of(fault)

    def interruptions(self, owner: int) -> Sequence[str]:
        return ()

    def withdraw(self, owner: int) -> Mapping[Route, PacketCounts]:
        with self._changed:
            if (fault := self._faults.get(owner)) is None:
                return {}
            ends, fault.impairments = fault.ends, {}
            try:
                self._configure(ends)
            finally:
                del self._faults[owner]
            return _counts_of(fault)

    @contextmanager
    def _around_start(self, name: str) -> Iterator[None]:
        """Wraps each start of a container. During a fault they take turns, since one end must guard the route."""
        try:
            with self._changed:
                self._changed.wait_for(lambda: name not in self._starting and not (self._faults and self._starting))
                self._starting.add(name)
                for stopped in [one for one in self._attached if not self._is_running(one)]:
                    self._detach(stopped)
                self._refresh()
            yield
        finally:
            with self._changed:
                self._changed.notify_all()
                self._starting.discard(name)
                self._refresh(started=name)

    def close(self) -> None:
        with self._changed:
            self._is_closed = True
            for name in list(self._attached):
                self._detach(name)
        self._pool.shutdown()

    def _refresh(self, started: str = "") -> None:
        """Update the ends of all faults. An error is theirs, and not that of the container that starts."""
        ends = {name for fault in self._faults.values() for name in fault.ends}
        try:
            try:
                if started:
                    self._attach(started)
            finally:
                self._configure(sorted(ends, key=lambda name: name != started))
        except TargetError as error:
            for fault in self._faults.values():
                fault.failure = str(error)

    def _attach(self, name: str) -> None:
        container = self._containers[name]
        if not self._template or self._is_closed or name in self._attached or container.pid is None:
            return
        interfaces = interfaces_in(container.inspect())
        if any(one.has_ipv6 for one in interfaces):
            raise TargetError(f"network faults support only IPv4, and {name} has an IPv6 address; unset enable_ipv6")
        if addresses := [one.address for one in interfaces]:
            sidecar = self._pool.submit(Sidecar, container, addresses, self._template)
            self._attached[name] = _Attached(interfaces, sidecar)

    def _detach(self, name: str) -> None:
        with suppress(TargetError):
            self._send(name, NO_FAULTS)  # for its last counts
            self._attached.pop(name).sidecar.result().close()

    def _configure(self, names: Iterable[str]) -> None:
        """Send each its settings, even if one of them fails."""
        errors = []
        for name in [name for name in names if name in self._attached]:
            try:
                self._configure_one(name)
            except TargetError as error:
                errors.append(error)
        if errors:
            raise errors[0]

    def _configure_one(self, name: str) -> None:
        try:
            self._send(name, self._settings(name))
        except TargetError as error:
            if self._containers[name].wait_for_exit(_EXIT_SEEN_WITHIN_S):
                return
            for fault in self._faults.values():
                if any(name in route for route in fault.counts):
                    fault.failure = str(error)
            self._attach(name)  # the filters of a dead sidecar stay until another replaces them
            if name in self._attached:
                self._send(name, self._settings(name))

    def _send(self, name: str, settings: Settings) -> None:
        """A sidecar that fails is removed."""
        pending = self._attached[name].sidecar
        try:
            counts = pending.result().configure(settings)
        except TargetError:
            del self._attached[name]
            pending.result().remove()
            raise
        for owner, source, fields in counts:
            if fault := self._faults.get(owner):
                route = Route(source, name)
                fault.counts[route] = total([fault.counts[route], PacketCounts(*fields)])

    def _settings(self, name: str) -> Settings:
        own = self._attached[name].interfaces
        names = {one.gateway: "" for one in own if one.gateway}
        names |= {one.address: other for other, attached in self._attached.items() for one in attached.interfaces}
        settings = Settings(rules=[], names=names, closed=())
        for owner, fault in self._faults.items():
            for route, impairment in fault.impairments.items():
                if route.destination == name:
                    seed = fault.seed ^ zlib.crc32(">".join(route).encode())  # independent losses on each route
                    settings["rules"].append((owner, route.source, seed, impairment))
                if name in route and self._starting.intersection(route):
                    settings["closed"] = [one.subnet for one in own]
        return settings

    def _is_running(self, name: str) -> bool:
        """Whether it still has its addresses. During a fault, an exit that we have not yet heard of matters."""
        container = self._containers[name]
        return container.pid is not None and (not self._faults or bool(interfaces_in(container.inspect())))


def _counts_of(fault: _Fault) -> dict[Route, PacketCounts]:
    if fault.failure:
        raise TargetError(fault.failure)
    return dict(fault.counts)
