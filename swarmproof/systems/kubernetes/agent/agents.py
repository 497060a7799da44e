"""All agents of a run. Those that the planned faults need are started ahead of them, so that the faults are on time."""

import threading
from collections.abc import Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Final

from swarmproof.systems.kubernetes.agent.container import PROCESSES, TRAFFIC, Containers, Program
from swarmproof.systems.kubernetes.agent.needs import members_for, network_endpoints, program_for
from swarmproof.systems.kubernetes.agent.network import PodNetwork
from swarmproof.systems.kubernetes.agent.processes import PodProcesses, running_containers
from swarmproof.systems.kubernetes.agent.routes import Place
from swarmproof.systems.kubernetes.definition import Definition
from swarmproof.systems.kubernetes.member import PodMember
from swarmproof.systems.kubernetes.workload import Workload
from swarmproof.targets.base import FaultUse
from swarmproof.targets.kubernetes_api import Namespace
from swarmproof.targets.runtime.errors import TargetError

_LOOK_EVERY_S: Final = 0.5
_STARTS_AT_ONCE: Final = 16


class Agents:
    def __init__(
        self, definition: Definition, namespace: Namespace, run: str, workloads: Mapping[str, Workload]
    ) -> None:
        self._definition, self._workloads = definition, workloads
        self._containers = Containers(namespace, run, definition.fault_image)
        self._coming: list[FaultUse] = []
        able = network_endpoints(definition)
        self._in_network = [workload for workload in workloads.values() if able.issuperset(workload.spec.member_names)]
        self.network = PodNetwork(self._containers, able, self._places, self._replicas)
        self._processes: dict[PodMember, PodProcesses] = {}

    def processes_of(self, member: PodMember) -> PodProcesses:
        return self._processes.get(member) or self._processes.setdefault(member, PodProcesses(self._containers))

    @property
    def _members(self) -> dict[str, PodMember]:
        return {member.name: member for workload in self._workloads.values() for member in workload.members}

    def start(self) -> None:
        """Errors: TargetError if a planned fault cannot be injected."""
        self._coming = [fault for fault in self._definition.planned_faults if program_for(fault.kind)]
        if self._coming:
            state = self._state()
            self._prepare()
            threading.Thread(target=self._keep_prepared, args=(state,), name="agents", daemon=True).start()

    def note_injection(self, fault: FaultUse) -> None:
        if fault in self._coming and not fault.repeats:
            self._coming.remove(fault)

    def close(self) -> None:
        """Each agent undoes its faults and exits."""
        self._containers.closed.set()

    def _keep_prepared(self, before: object) -> None:
        """A new pod or container needs new agents."""
        while self._coming and not self._containers.closed.wait(_LOOK_EVERY_S):
            if (now := self._state()) != before:
                before = now
                with suppress(TargetError):  # the fault tries again, and reports it
                    self._prepare()

    def _state(self) -> object:
        return [running_containers(pod.body) for one in self._members.values() if (pod := one.pod) and pod.is_ready]

    def _prepare(self) -> None:
        needing = self._needing(PROCESSES)
        members = [member for name, member in self._members.items() if name in needing]
        with ThreadPoolExecutor(_STARTS_AT_ONCE, "agents") as pool:
            starts = [pool.submit(self.network.start_agents, self._needing(TRAFFIC))]
            starts += [pool.submit(self._prepare_processes, member) for member in members]
        for start in starts:
            start.result()

    def _prepare_processes(self, member: PodMember) -> None:
        if (pod := member.pod) and pod.is_ready:
            self.processes_of(member).prepare(pod.body)

    def _needing(self, program: Program) -> set[str]:
        faults: Iterable[FaultUse] = [one for one in self._coming if program_for(one.kind) is program]
        names = {name for fault in faults for name in members_for(self._definition, fault)}
        whole = [workload for workload in self._workloads.values() if names.issuperset(workload.spec.member_names)]
        return names | {member.name for workload in whole for member in workload.members}

    def _replicas(self) -> list[set[str]]:
        return [{member.name for member in workload.needed_members} for workload in self._in_network]

    def _places(self) -> Sequence[Place]:
        places = []
        for workload in self._in_network:
            everyone = frozenset(member.name for member in workload.needed_members)
            for pod in workload.pods:
                if not pod.body["spec"].get("hostNetwork"):  # its address is the node's
                    member = workload.member_of(pod)
                    places.append(Place(frozenset({member.name}) if member else everyone, pod.body))
        return places
