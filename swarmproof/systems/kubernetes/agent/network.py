"""The `PacketNetwork` of a namespace. Each impaired route has an agent in the pods at both of its ends."""

import itertools
import threading
import time
import zlib
from collections.abc import Callable, Mapping, Sequence, Set
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final

from swarmproof.systems.kubernetes.agent.connection import Agent
from swarmproof.systems.kubernetes.agent.container import TRAFFIC, Containers, is_ending
from swarmproof.systems.kubernetes.agent.inside.traffic import Rule
from swarmproof.systems.kubernetes.agent.routes import Path, Place, backends_of, paths_at, routes_for_added
from swarmproof.targets.network.packets import Impairment, PacketCounts, Route, total
from swarmproof.targets.runtime.errors import TargetError

_FOLLOW_EVERY_S: Final = 0.1
_SERVICES_EVERY_S: Final = 3.0
#: Every request becomes a line in the pod's log, so counts are not fetched more often than this.
_COUNT_EVERY_S: Final = 0.2
_STARTS_AT_ONCE: Final = 16


@dataclass
class _Fault:
    impairments: Mapping[Route, Impairment]
    seed: int
    counts: dict[Route, PacketCounts]
    #: By workload, the replicas that it has been worked out for.
    replicas: Sequence[Set[str]]
    began_s: float = field(default_factory=time.monotonic)
    #: Why it was not applied throughout.
    failure: str = ""
    interruptions: list[str] = field(default_factory=list)
    #: The pods, by UID and address, that it has been applied in.
    reached: set[tuple[str, str]] = field(default_factory=set)
    is_in_force: bool = False

    def elapsed(self) -> str:
        return f"{time.monotonic() - self.began_s:.1f} s into the fault"

    def __post_init__(self) -> None:
        self.ends = {name for route in self.counts for name in route}

    def extend_to(self, replicas: Sequence[Set[str]]) -> None:
        """Cover the replicas that a scale-up has added."""
        for before, now in zip(self.replicas, replicas, strict=True):
            for name in sorted(now - before):
                added = routes_for_added(name, before, self.impairments)
                self.impairments = {**added, **self.impairments}
                self.counts = dict.fromkeys(added, PacketCounts()) | self.counts
                self.ends |= {name} if added else set()
        self.replicas = [before | now for before, now in zip(self.replicas, replicas, strict=True)]


@dataclass
class _Attached:
    place: Place
    agent: Future[Agent]
    #: The number of each rule that the agent has, by owner and path.
    rules: dict[tuple[int, Path], int] = field(default_factory=dict)

    def has_failed(self) -> bool:
        return self.agent.done() and (self.agent.exception() is not None or not self.agent.result().works())


class PodNetwork:
    """`pods` returns the latest state of the endpoints' pods, and `replicas` each workload's. Neither may block."""

    def __init__(
        self,
        containers: Containers,
        endpoints: Set[str],
        pods: Callable[[], Sequence[Place]],
        replicas: Callable[[], Sequence[Set[str]]] = tuple,
    ) -> None:
        self._containers, self._endpoints, self._pods, self._replicas = containers, set(endpoints), pods, replicas
        self._attached: dict[tuple[str, str], _Attached] = {}
        self._faults: dict[int, _Fault] = {}
        self._services: dict[str, set[str]] = {}
        self._numbers, self._turns = itertools.count(), itertools.count()
        self._counted_s = float("-inf")
        self._lock = threading.RLock()
        self._pool = ThreadPoolExecutor(_STARTS_AT_ONCE, "network agent")

    @property
    def endpoints(self) -> Set[str]:
        """A replica remains one after a scale-down, because a fault may just have selected it."""
        self._endpoints = self._endpoints.union(*self._replicas())
        return self._endpoints

    def prepare(self) -> None:
        """A container cannot be removed from a pod, so only `start_agents` and `apply` add one, where it is needed."""

    def apply(self, owner: int, impairments: Mapping[Route, Impairment], seed: int = 0) -> int:
        fault = _Fault(impairments, seed, dict.fromkeys(impairments, PacketCounts()), self._replicas())
        if unknown := fault.ends - self.endpoints:
            raise TargetError(f"network faults act between pods, and {min(unknown)} is not one")
        self.start_agents(fault.ends)
        self._read_services()
        with self._lock:
            fault.began_s, self._faults[owner] = time.monotonic(), fault
            self._configure()
            fault.is_in_force = True
            if fault.failure:
                self.withdraw(owner)
        threading.Thread(target=self._follow, args=(owner,), name="network fault", daemon=True).start()
        return int(fault.began_s * 1e9)

    def counts(self, owner: int) -> Mapping[Route, PacketCounts]:
        with self._lock:
            if (fault := self._faults.get(owner)) is None:
                return {}
            if time.monotonic() - self._counted_s > _COUNT_EVERY_S:
                self._configure(for_counts=True)
                self._counted_s = time.monotonic()
            return _counts_of(fault)

    def interruptions(self, owner: int) -> Sequence[str]:
        with self._lock:
            if (fault := self._faults.get(owner)) is None:
                return ()
            new = [one for one in self._places() if one.key not in fault.reached and not is_ending(one.pod)]
            late = [
                f"the fault ended before it reached the new {one.title}" for one in new if one.endpoints <= fault.ends
            ]
            return [*fault.interruptions, *late]

    def withdraw(self, owner: int) -> Mapping[Route, PacketCounts]:
        with self._lock:
            if (fault := self._faults.get(owner)) is None:
                return {}
            fault.impairments = {}
            try:
                self._configure()
            finally:
                del self._faults[owner]
            return _counts_of(fault)

    def start_agents(self, names: Set[str]) -> None:
        """Wait until these endpoints have working agents, except those without a pod. Errors: TargetError."""
        with self._lock:
            for one in list(self._attached.values()):
                if one.place.endpoints <= names and one.has_failed():
                    self._lose(one)
            self._attach(names)
            starting = [one for one in self._attached.values() if one.place.endpoints <= names]
        wait([one.agent for one in starting])
        for one in starting:
            if (error := one.agent.exception()) and self._containers.current(one.place.pod):
                raise error

    def _attach(self, names: Set[str]) -> None:
        for place in self._places():
            if place.endpoints <= names and not is_ending(place.pod) and place.key not in self._attached:
                agent = self._pool.submit(Agent, self._containers, place.pod, TRAFFIC, place.address)
                self._attached[place.key] = _Attached(place, agent)

    def _follow(self, owner: int) -> None:
        """Keep the fault applied while pods come and go."""
        read_s = time.monotonic()
        while not self._containers.closed.wait(_FOLLOW_EVERY_S):
            if time.monotonic() - read_s > _SERVICES_EVERY_S:
                with suppress(TargetError):  # the agents show whether the API server was away for too long
                    self._read_services()
                read_s = time.monotonic()
            with self._lock:
                if (fault := self._faults.get(owner)) is None:
                    return
                if not fault.failure:
                    self._attach(fault.ends)
                self._configure()

    def _read_services(self) -> None:
        namespace = self._containers.namespace
        services, pods = namespace.list("services"), namespace.list("pods")
        found = backends_of(services, pods, self._pods())
        with self._lock:
            # A Service whose only pod is being replaced must stay impaired.
            before = {one["spec"].get("clusterIP") for one in services} & self._services.keys()
            self._services = {address: self._services[address] for address in before} | found

    def _configure(self, *, for_counts: bool = False) -> None:
        """Bring the rules of all running agents up to date. Errors go to the faults concerned."""
        places = self._places()
        for fault in self._faults.values():
            fault.extend_to(self._replicas())
        current = {place.key: place for place in places}
        for key, one in [(key, one) for key, one in self._attached.items() if one.agent.done()]:
            if one.agent.exception() or one.agent.result().failure or key not in current:
                self._lose(one)
                continue
            one.place = current[key]
            faults = {owner: fault for owner, fault in self._faults.items() if one.place.endpoints <= fault.ends}
            impairments = {owner: fault.impairments for owner, fault in faults.items()}
            wanted = list(paths_at(one.place, impairments, places, self._services))
            try:
                if set(wanted) != one.rules.keys() or (wanted and for_counts):
                    self._send(one, wanted)
            except TargetError:
                self._lose(one)
                continue
            for fault in faults.values():
                if fault.is_in_force and fault.impairments and key not in fault.reached:
                    fault.interruptions.append(
                        f"{fault.elapsed()} it reached the new {one.place.title}, whose first packets may have passed"
                    )
                fault.reached.add(key)

    def _send(self, one: _Attached, wanted: Sequence[tuple[int, Path]]) -> None:
        before = {number: rule for rule, number in one.rules.items()}
        one.rules = {rule: one.rules[rule] if rule in one.rules else next(self._numbers) for rule in wanted}
        request: list[Rule] = []
        for (owner, path), number in one.rules.items():
            seed = self._faults[owner].seed ^ zlib.crc32(repr(path.routes).encode())  # independent losses
            request.append((number, path.source, path.destination, seed, path.impairment))
        for number, fields in one.agent.result().ask(request):
            if number in before and (fault := self._faults.get(before[number][0])):
                self._add_counts(fault, before[number][1].routes, fields)

    def _add_counts(self, fault: _Fault, routes: Sequence[Route], fields: Sequence[int]) -> None:
        """A packet for a Service shows that the way to all its pods is impaired, so they share the counts evenly."""
        turn = next(self._turns)
        for place, route in enumerate(routes):
            share = PacketCounts(*((count + (place + turn) % len(routes)) // len(routes) for count in fields))
            fault.counts[route] = total([fault.counts[route], share])

    def _lose(self, one: _Attached) -> None:
        """Forget an agent. Unless it has gone with its pod, the faults in that pod have failed."""
        del self._attached[one.place.key]
        agent = None if one.agent.exception() else one.agent.result()
        faults = [fault for fault in self._faults.values() if one.place.endpoints <= fault.ends]
        why = agent.failure if agent else str(one.agent.exception())
        if agent:
            agent.close()
        if faults and why and not (agent and agent.has_expired):
            with suppress(TargetError):
                why = why if self._containers.current(one.place.pod) else ""
        for fault in faults:
            if why:
                lasted = f" ({agent.lasted(fault.began_s)})" if agent else ""
                fault.failure = fault.failure or f"it was cut short{lasted}: {why}"
            elif one.place.key in fault.reached:
                fault.interruptions.append(f"{fault.elapsed()} it ended in {one.place.title}, which was deleted")

    def _places(self) -> list[Place]:
        """Those that have an address. That of a finished pod may already belong to another."""
        addressed = [place for place in self._pods() if place.pod["status"].get("podIP")]
        return [place for place in addressed if place.pod["status"].get("phase") not in ("Succeeded", "Failed")]


def _counts_of(fault: _Fault) -> dict[Route, PacketCounts]:
    if fault.failure:
        raise TargetError(fault.failure)
    return dict(fault.counts)
