"""The target that owns a run's project, from its creation to its removal. Its containers are its services' members."""

import secrets
import shlex
import sys
import threading
import time
from contextlib import ExitStack
from pathlib import Path

from swarmproof.runtime.node import Node
from swarmproof.runtime.ports import free_ports
from swarmproof.runtime.process import KILL_WITHIN_S, LOG_NAME
from swarmproof.systems.compose import cleanup
from swarmproof.systems.compose.container import POLL_S, Container
from swarmproof.systems.compose.definition import STARTED, Definition, Service
from swarmproof.systems.compose.engine import find_engine
from swarmproof.systems.compose.isolation import isolate
from swarmproof.systems.compose.member import ContainerMember
from swarmproof.systems.compose.network.control import ContainerNetwork
from swarmproof.systems.compose.project import Project
from swarmproof.targets.base import Context, Target

_IMPORT_ROOT = Path(__file__).parents[3]


class Stack(Target):
    kind = "compose"
    address = ""
    _members = ()

    def __init__(self, name: str, definition: Definition, around: Context, ready_within_s: float) -> None:
        self.name, self.guard, self.engine = name, around.guard, find_engine()
        self.project = f"swarmproof-{secrets.token_hex(6)}"
        #: Whatever has these is removed with the project.
        self.labels = cleanup.labels_for(self.project)
        #: Whether the plan has any, so that the sidecars must work before the load starts.
        self.has_network_faults = False
        self._definition, self._around = definition, around
        self.instances = {
            instance: self._member(instance, service, ready_within_s)
            for service in definition.services.values()
            for instance in service.instances
        }
        self.containers = {instance: member.process for instance, member in self.instances.items()}
        self.network = ContainerNetwork(self.engine, self.containers, self.labels)
        ports = {instance: member.ports for instance, member in self.instances.items()}
        model = isolate(definition, self.project, self.labels, ports)
        self._compose = Project(model, definition, self.engine, self.guard, around.nodes_dir / name / LOG_NAME)
        self._since = time.time()
        arguments = [self.engine.socket_path, self.project, self._compose.log_path.absolute(), self._since]
        self._cleanup = shlex.join([sys.executable, "-m", cleanup.__name__, *map(str, arguments)])
        self._lock = threading.RLock()  # `stop` must not overtake a start that is still creating things
        self._exists = False

    def start(self) -> None:
        with self._lock:
            self.engine.ping()
            cleanup.remove_abandoned(self.engine)
            self.guard.run_when_killed(self._cleanup, _IMPORT_ROOT)
            self._exists = True
            try:
                self._create()
                self._start_in_order()
                if self.has_network_faults:
                    self.network.prepare()
            except BaseException:
                self.stop()
                raise

    def cancel_start(self) -> None:
        self._compose.cancelled.set()

    def stop(self) -> None:
        self.cancel_start()
        with self._lock, ExitStack() as steps:
            if self._exists:
                for container in self.containers.values():
                    container.close()
                for step in (self._remove, self.network.close):
                    steps.callback(step)

    def _remove(self) -> None:
        cleanup.remove_project(self.engine, self.project, cleanup.QUIET_S if self._compose.was_interrupted else 0.0)
        cleanup.remove_build_steps(self.engine, self._compose.log_path, self._since)
        self._exists = False
        self.guard.run_when_killed(self._cleanup, _IMPORT_ROOT, wanted=False)
        for container in self.containers.values():
            container.wait_for_exit(KILL_WITHIN_S)

    def _member(self, name: str, service: Service, ready_within_s: float) -> ContainerMember:
        container = Container(name, self.engine, self._around.nodes_dir / name, service.policy)
        ports = {port: free_ports(1)[0] for port, _ in service.ports}
        return ContainerMember(container, service, ports, ready_within_s)

    def _create(self) -> None:
        for line in self._compose.provide_images():
            self._around.say(line)
        ids = self._compose.create()
        for name, member in self.instances.items():
            member.process.adopt(ids[member.service.instances[name]])
        self._compose.copy_folders(self.labels)

    def _start_in_order(self) -> None:
        """Until all are ready at once. `up --wait` would fail on one-shot jobs, and does not probe ports."""
        began: dict[str, float] = {}
        while True:
            self._compose.check_cancelled()
            ready = {name for name, at in began.items() if self.instances[name].is_ready(time.monotonic() - at)}
            if len(ready) == len(self.instances):
                break
            due = [
                member
                for name, member in self.instances.items()
                if name not in began and self._may_start(member.service, set(began), ready)
            ]
            if due:
                confirmations = [member.process.prepare_start() for member in due]
                self._compose.start([member.service.instances[member.name] for member in due])
                for confirm in confirmations:
                    confirm()
                began |= {member.name: time.monotonic() for member in due}
            time.sleep(POLL_S)
        for member in self.instances.values():
            member.process.on_death = self._on_death
            member.is_ready(0.0)  # an exit since the last probe was not reported
            if member.has_completed and not member.service.is_job:
                self._around.say(f"{member.name} exited with code 0, and counts as a one-shot job")

    def _may_start(self, service: Service, started: set[str], ready: set[str]) -> bool:
        return all(
            (started if condition == STARTED else ready).issuperset(self._definition.services[other].instances)
            for other, condition in service.needs.items()
        )

    def _on_death(self, container: Node, message: str) -> None:
        member = self.instances[container.name]
        if member.has_completed and not member.process.was_signalled:
            message += "; if it is a one-shot job, list it in `jobs`"
        if self._around.on_death:
            self._around.on_death(container, message)
