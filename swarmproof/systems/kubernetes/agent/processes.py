"""Pauses and kills all containers of a pod. Each start of a container needs an agent of its own, which ends with it."""

import threading
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Final

from swarmproof.systems.kubernetes.agent.connection import Agent
from swarmproof.systems.kubernetes.agent.container import PROCESSES, Containers
from swarmproof.systems.kubernetes.agent.inside.tracing import COUNT, KILL, PAUSE, RESUME
from swarmproof.targets.kubernetes_api import Object
from swarmproof.targets.runtime.errors import TargetError

#: The kubelet looks for exited containers once a second, and then updates the pod. On a busy node that takes seconds.
_EXIT_REPORTED_WITHIN_S: Final = 10.0
_POLL_S: Final = 0.2


def running_containers(pod: Object) -> dict[str, str]:
    """Their names by ID. Sidecars among the init containers count, and ephemeral containers do not."""
    statuses = [one for key in ("initContainerStatuses", "containerStatuses") for one in pod["status"].get(key) or ()]
    return {one["containerID"].rpartition("/")[2]: one["name"] for one in statuses if "running" in one["state"]}


class PodProcesses:
    """For one member, whichever pod it has. Errors: TargetError."""

    def __init__(self, containers: Containers) -> None:
        self._containers = containers
        self._agents: dict[str, Agent] = {}
        self._paused: dict[str, Agent] = {}
        self._ended_early: dict[str, Agent] = {}
        self._paused_pod: Object = {}
        self._paused_s = 0.0
        self._starting, self._pausing = threading.Lock(), threading.Lock()

    def prepare(self, pod: Object) -> dict[str, Agent]:
        """Return a working agent for each running container, by its ID. Those that are missing are started."""
        with self._starting:
            running = running_containers(pod)
            for gone in [key for key, agent in self._agents.items() if key not in running or not agent.works()]:
                self._agents.pop(gone).close()
            with ThreadPoolExecutor(thread_name_prefix="process agent") as pool:
                starting = {
                    key: pool.submit(Agent, self._containers, pod, PROCESSES, key, name)
                    for key, name in running.items()
                    if key not in self._agents
                }
            self._agents |= {key: future.result() for key, future in starting.items() if not future.exception()}
            for future in starting.values():
                future.result()
            return dict(self._agents)

    def kill(self, pod: Object) -> None:
        """The proof is the pod's status, which follows within a few seconds."""
        for agent in self.prepare(pod).values():
            agent.ask(KILL)
            agent.close()

    def pause(self, pod: Object) -> None:
        agents = self.prepare(pod)
        with self._pausing:
            if not self._paused:
                self._paused, self._paused_pod, self._paused_s = agents, pod, time.monotonic()
            for agent in agents.values():
                agent.ask(PAUSE)

    def is_paused(self, containers: Callable[[Iterable[bool]], bool] = all) -> bool:
        """Whether the kernel shows every process as stopped, in `all` or `any` of the containers."""
        agents = list(self._paused.values())
        return bool(agents) and containers(map(_holds, agents))

    def resume(self) -> None:
        with self._pausing:
            paused, self._paused = self._paused, {}
            self._ended_early = {key: agent for key, agent in paused.items() if not _resume(agent)}

    def interruption(self) -> str:
        """Return how Kubernetes cut the last pause short, or "". It is an error if something else did."""
        if not (ended := self._ended_early):
            return ""
        first = min(ended.values(), key=lambda agent: agent.answered_s)
        cut_short = f"was cut short ({first.lasted(self._paused_s)})" if first.failure else "was cut short"
        deadline = time.monotonic() + _EXIT_REPORTED_WITHIN_S
        with suppress(TargetError):
            while not first.has_expired and time.monotonic() < deadline:
                if (pod := self._containers.current(self._paused_pod)) is None:
                    return f"{cut_short}, because its pod was deleted"
                if ended.keys().isdisjoint(running_containers(pod)):
                    return f"{cut_short}, because its container was killed"
                time.sleep(_POLL_S)
        raise TargetError(f"{cut_short}: {first.failure or 'its processes are not stopped'}")


def _holds(agent: Agent) -> bool:
    with suppress(TargetError):
        return bool(agent.ask(COUNT))
    return False


def _resume(agent: Agent) -> bool:
    """Return whether it had kept the processes stopped until now."""
    was_stopped = _holds(agent)
    with suppress(TargetError):
        agent.ask(RESUME)
        return was_stopped
    return False
