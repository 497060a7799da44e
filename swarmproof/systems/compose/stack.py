"""The target that owns a run's project, from its creation to its removal. Its containers are its services' members."""

import json
import os
import secrets
import shlex
import sys
import threading
import time
from collections.abc import Collection
from contextlib import ExitStack
from pathlib import Path

from swarmproof.systems.compose import cleanup, routing
from swarmproof.systems.compose.container import Container
from swarmproof.systems.compose.engine import find_engine
from swarmproof.systems.compose.files.definition import Definition, Service, has_job_name
from swarmproof.systems.compose.files.isolation import isolate, split_folders
from swarmproof.systems.compose.member import ContainerMember
from swarmproof.systems.compose.network.control import ContainerNetwork
from swarmproof.systems.compose.project import Project
from swarmproof.systems.compose.startup import Startup
from swarmproof.targets.base import LOOPBACK, Context, Target
from swarmproof.targets.network.redirect_trial import why_unavailable
from swarmproof.targets.runtime.node import Node
from swarmproof.targets.runtime.process import KILL_WITHIN_S, LOG_NAME
from swarmproof.targets.runtime.sockets.ports import free_ports, withhold

_IMPORT_ROOT = Path(__file__).parents[3]
#: They go on a command line, and a file may publish ranges of thousands.
_MAX_ADDRESSES = 1000


class Stack(Target):
    kind = "compose"
    is_only_routed = True
    address = ""
    _members = ()

    def __init__(self, name: str, definition: Definition, around: Context, ready_within_s: float) -> None:
        self.name, self.guard, self.engine = name, around.guard, find_engine()
        self.project = f"swarmproof-{secrets.token_hex(6)}"
        #: Whatever has these is removed with the project.
        self.labels = cleanup.labels_for(self.project)
        #: Whether the plan has any, so that the sidecars must work before the load starts.
        self.has_network_faults = False
        self._definition, self.around = definition, around
        routing.learn_ports_in_use(definition, self.engine)
        self._routes = routing.routes_of(definition)
        withhold(route.port for route in self._routes)
        self._held_ports = ExitStack()
        #: Set by a search for its runs: a JSON object of the images that it has built, by service.
        self._images_variable = f"SWARMPROOF_IMAGES_{name.encode().hex()}"
        self._limits: list[str] = []
        self.failed: Collection[str] = ()
        self.instances = {
            instance: self._member(instance, service, ready_within_s)
            for service in definition.services.values()
            for instance in service.instances
        }
        self.containers = {instance: member.process for instance, member in self.instances.items()}
        self.network = ContainerNetwork(self.engine, self.containers, self.labels)
        ports = {instance: member.ports for instance, member in self.instances.items()}
        model = isolate(definition, self.project, self.labels, ports)
        self.compose = Project(model, definition, self.engine, self.guard, around.nodes_dir / name / LOG_NAME)
        self._since = time.time()
        arguments = [self.engine.socket_path, self.project, self.compose.log_path.absolute(), self._since]
        self._cleanup = shlex.join([sys.executable, "-m", cleanup.__name__, *map(str, arguments)])
        self._lock = threading.RLock()  # `stop` must not overtake a start that is still creating things
        self._exists = False
        self.routes_in_effect: list[routing.Route] = []

    def _route_ports(self, taken: Collection[int], *, has_outside_workers: bool) -> None:
        self.guard.environment[routing.PROJECT_VARIABLE] = self.project
        if not (routes := [route for route in self._routes if route.port not in taken]):
            return
        self.routes_in_effect = routes
        if not (obstacle := why_unavailable()):
            ports = {instance: member.ports for instance, member in self.instances.items()}
            self.guard.redirects += routing.redirects_for(routes, ports)
        if obstacle or has_outside_workers:
            why = obstacle or "it does not start the workers of --expect-workers"
            for route in routing.take_ports(routes, why, self._held_ports):
                service = self._definition.services[route.service].instances[route.instance]
                self.compose.publish(service, route.inner, route.protocol, route.port)
        self.guard.environment |= routing.proxy_exceptions()
        for line in routing.describe(routes):
            self.around.say(line)

    def routed_addresses(self) -> list[str]:
        return [f"tcp://{one.host or LOOPBACK}:{one.port}" for one in self._routes[:_MAX_ADDRESSES] if one.instance]

    def build_for_runs(self) -> dict[str, str]:
        """Only provide the images, until `stop`. Returns the environment with which runs use them."""
        self._claim()
        for line in self.compose.provide_images():
            self.around.say(line)
        services = self._definition.model["services"]
        built = [name for name, entry in services.items() if "build" in entry]
        images = {name: self.compose.model["services"][name]["image"] for name in built}
        return {self._images_variable: json.dumps(images)}

    def split_folders(self) -> list[str]:
        return list(split_folders(self._definition))

    def limits(self) -> list[str]:
        return list(self._limits)

    def _claim(self) -> None:
        """From here on, whatever has the project's labels is removed, however the process ends."""
        self.engine.ping()
        cleanup.remove_abandoned(self.engine)
        self.guard.run_when_killed(self._cleanup, _IMPORT_ROOT)
        self._exists = True

    def start(self) -> None:
        with self._lock:
            self._claim()
            try:
                self._create()
                self._start_containers()
                if self.has_network_faults:
                    self.network.prepare()
            except BaseException:
                self.stop()
                raise

    def cancel_start(self) -> None:
        self.compose.cancelled.set()

    def stop(self) -> None:
        self.cancel_start()
        with self._lock, self._held_ports, ExitStack() as steps:
            if self._exists:
                for container in self.containers.values():
                    container.close()
                for step in (self._remove, self.network.close):
                    steps.callback(step)

    def _remove(self) -> None:
        cleanup.remove_project(self.engine, self.project, cleanup.QUIET_S if self.compose.was_interrupted else 0.0)
        cleanup.remove_build_steps(self.engine, self.compose.log_path, self._since)
        self._exists = False
        self.guard.run_when_killed(self._cleanup, _IMPORT_ROOT, wanted=False)
        for container in self.containers.values():
            container.wait_for_exit(KILL_WITHIN_S)

    def _member(self, name: str, service: Service, ready_within_s: float) -> ContainerMember:
        container = Container(name, self.engine, self.around.nodes_dir / name, service.policy)
        ports = {port: free_ports(1)[0] for port, _ in service.ports}
        return ContainerMember(container, service, ports, ready_within_s)

    def _create(self) -> None:
        for service, image in json.loads(os.environ.get(self._images_variable, "{}")).items():
            self.compose.use_image(service, image)
        for line in self.compose.provide_images():
            self.around.say(line)
        ids = self.compose.create()
        for name, member in self.instances.items():
            member.process.adopt(ids[member.service.instances[name]])
        self.compose.copy_folders(self.labels)

    def _start_containers(self) -> None:
        startup = Startup(self.instances, self._definition.services, self.compose, self.around.say)
        startup.run()
        self.failed = startup.failed
        for name, member in self.instances.items():
            if name in startup.failed:
                member.is_left_out = True
                self._limits.append(f"the stack with {name}, an optional dependency that failed at the start")
                continue
            member.process.on_death = self._on_death
            member.is_ready(0.0)  # an exit since the last probe was not reported
            if member.has_completed and not member.service.is_job:
                self._note_job(member)

    def _on_death(self, container: Node, message: str) -> None:
        member = self.instances[container.name]
        if member.has_completed and not member.process.was_signalled:
            # A worker may also exit with 0 when a fault takes its database away.
            if has_job_name(member.service.name) or not self.around.has_had_fault():
                self._note_job(member)
                return
            message += "; if it is a one-shot job, list it in `jobs`"
        if self.around.on_death:
            self.around.on_death(container, message)

    def _note_job(self, member: ContainerMember) -> None:
        self.around.say(f"{member.name} exited with code 0, and counts as a one-shot job")
        self._limits.append(f"whether {member.name}, which exited with code 0, should have kept running")
