"""Starts a project's containers in the order of `depends_on`, and waits until all are ready at once.

`docker compose up --wait` would fail on one-shot jobs, and does not probe ports.
"""

import time
from collections.abc import Callable, Mapping

from swarmproof.systems.compose.container import POLL_S
from swarmproof.systems.compose.files.definition import STARTED, Service
from swarmproof.systems.compose.member import ContainerMember
from swarmproof.systems.compose.project import Project
from swarmproof.targets.runtime.errors import TargetNotReady, TargetNotStarted

#: Containers that use less CPU time than this in that period are taken to have finished starting.
_IDLE_FOR_S, _IDLE_CPU_S = 15.0, 0.3


class Startup:
    """`failed`: the optional dependencies without which it went on."""

    def __init__(
        self,
        members: Mapping[str, ContainerMember],
        services: Mapping[str, Service],
        project: Project,
        say: Callable[[str], None],
    ) -> None:
        self._members, self._services, self._project, self._say = members, services, project, say
        self.failed: set[str] = set()
        self._began: dict[str, float] = {}
        self._period: tuple[float, Mapping[str, float]] = (0.0, {})

    def run(self) -> None:
        """Errors: TargetError."""
        while True:
            self._project.check_cancelled()
            ready = {name for name in self._began if name in self.failed or self._is_ready(name)}
            if len(ready) == len(self._members):
                break
            waiting = [member for name, member in self._members.items() if name not in self._began]
            if due := [member for member in waiting if self._may_start(member.service, ready)]:
                self._start(due)
            else:
                self._stop_awaiting_idle_ports([self._members[name] for name in self._began.keys() - ready])
            time.sleep(POLL_S)
        for member in self._members.values():
            if member.may_stay_silent:
                self._say(f"{member.name} listens on none of its published ports; going on, as the plan names none")

    def _is_ready(self, name: str) -> bool:
        member = self._members[name]
        is_optional = member.service.is_optional and not member.service.used
        try:
            if member.is_ready(time.monotonic() - self._began[name]):
                return True
            if not (is_optional and member.is_unhealthy()):
                return False
            problem = f"{name} is unhealthy"
        except (TargetNotReady, TargetNotStarted) as error:
            if not is_optional:
                raise
            problem = str(error)
        self._say(f"going on without an optional dependency: {problem}")
        self.failed.add(name)
        return True

    def _may_start(self, service: Service, ready: set[str]) -> bool:
        return all(
            instance in (self._began if condition == STARTED else ready)
            for other, condition in service.needs.items()
            for instance in self._services[other].instances
        )

    def _start(self, members: list[ContainerMember]) -> None:
        confirmations = [member.process.prepare_start() for member in members]
        self._project.start([member.service.instances[member.name] for member in members])
        for confirm in confirmations:
            confirm()
        self._began |= {member.name: time.monotonic() for member in members}

    def _stop_awaiting_idle_ports(self, pending: list[ContainerMember]) -> None:
        """A published port may be unused. A server that is still starting is busy, or waits for one that is."""
        now, used = time.monotonic(), {member.name: _cpu_s(member) for member in pending}
        since, before = self._period
        if used.keys() != before.keys() or any(used[name] - before[name] > _IDLE_CPU_S for name in used):
            self._period = now, used
        elif now - since > _IDLE_FOR_S:
            self._period = now, used
            if all(member.silence() for member in pending):
                for member in pending:
                    member.may_stay_silent = True


def _cpu_s(member: ContainerMember) -> float:
    usage = member.process.usage()
    return usage.cpu_s if usage else 0.0
