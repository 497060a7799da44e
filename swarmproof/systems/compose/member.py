"""One container of a service, and when it is ready."""

import time
from collections.abc import Mapping

from swarmproof.systems.compose.container import EXIT_REPORTED_WITHIN_S, POLL_S, Container
from swarmproof.systems.compose.engine import EngineError
from swarmproof.systems.compose.files.definition import Service
from swarmproof.systems.compose.health import check_is_starting, describe_failure, last_check, run_check
from swarmproof.systems.compose.inspection import listeners, stays_open
from swarmproof.targets.base import LOOPBACK, HealthCheck, Member
from swarmproof.targets.runtime.errors import TargetNotReady, TargetNotStarted
from swarmproof.targets.runtime.node import State

#: Without a health check or a port, a container is ready when it has run this long.
RUNNING_FOR_S = 1.0
#: Those of Delve, Python, Java, Xdebug and Node. They say nothing about whether the service is ready.
DEBUGGER_PORTS = frozenset({2345, 40000, 5678, 5005, 9003, 9229})


class _Silent(str):
    """Why a container seems not to be ready, when neither the file nor the plan says that it must listen."""


class ContainerMember(Member):
    """`ports`: inner port -> port on loopback."""

    process: Container
    observation_lag_s = EXIT_REPORTED_WITHIN_S
    paused_by = "its container is frozen"
    has_unknown_children = True

    def __init__(self, container: Container, service: Service, ports: Mapping[int, int], ready_within_s: float) -> None:
        self.name, self.process, self.service, self.ports = container.name, container, service, ports
        self.ready_within_s = ready_within_s
        #: Whether it has been seen listening, so that it is no one-shot job.
        self._is_server = False
        #: Whether it is ready without listening on a port that only the file names.
        self.may_stay_silent = False
        #: Whether the run went on without it, as an optional dependency that failed at the start.
        self.is_left_out = False

    @property
    def stop_grace_s(self) -> float:
        return self.process.grace_s

    @property
    def recovers(self) -> bool:
        return self.process.recovers

    @property
    def back_off_s(self) -> float | None:
        return self.process.back_off_s

    @property
    def has_completed(self) -> bool:
        """Whether it has finished as a one-shot job. Any service may be one, unless it listens or the plan calls it."""
        may_be_job = self.service.is_job or not (self.service.used or self._is_server)
        return may_be_job and self.process.has_ended and self.process.exit_code == 0

    @property
    def has_health_check(self) -> bool:
        return self.process.has_health_check and not self.is_left_out

    def last_health_check(self) -> HealthCheck | None:
        return last_check(self.process) if self.has_health_check and self.process.state is State.RUNNING else None

    def probe_health(self) -> str:
        if self.is_left_out or self.service.is_job:
            return ""
        if self.process.is_stopped_by_kernel():
            return "it is paused"
        if self.process.has_health_check:
            return run_check(self.process)
        if not self.listens():
            return "it no longer listens on a port that the plan uses"
        return self.silence() if self._is_server else ""

    def is_missing(self) -> bool:
        return not (self.is_left_out or self.has_completed)

    def can_pause_now(self) -> bool:
        return not (self.process.has_health_check and check_is_starting(self.process))

    def addresses(self) -> dict[str, str]:
        """The values of references such as `{web:8080}`."""
        return {f"{self.name}:{inner}": f"{LOOPBACK}:{outer}" for inner, outer in self.ports.items()}

    def start(self, timeout_s: float | None = None) -> None:
        self.process.start()
        began = time.monotonic()
        while not self.is_ready(time.monotonic() - began, timeout_s):
            time.sleep(POLL_S)

    def answers(self) -> bool:
        try:
            return not self._unmet()
        except EngineError:
            return False

    def listens(self) -> bool:
        """On all TCP ports that the plan uses."""
        pid, used = self.process.pid, [port for port in self.service.used if (port, "tcp") in self.service.ports]
        return pid is not None and not any(self._closed(port, pid) for port in used)

    def is_ready(self, waited_s: float, within_s: float | None = None) -> bool:
        """Errors: TargetError if it has failed, or the time is up."""
        container, within_s = self.process, within_s or self.ready_within_s
        has_ended = container.has_ended
        if self.has_completed:
            return True
        if has_ended:
            verb = "failed" if self.service.is_job else "did not start"
            raise TargetNotStarted(container.with_log(f"{self.name} {verb}: it {container.describe_end()}"))
        unmet = "it has not finished" if self.service.is_job else self._unmet()
        if isinstance(unmet, _Silent) and not self._is_server and waited_s > within_s:
            self.may_stay_silent, unmet = True, ""
        if unmet and waited_s > within_s:
            again = f", and was started {container.starts} times" if container.recovers else ""
            message = f"{self.name} was not ready within {within_s:g} s (ready_within): {unmet}{again}"
            raise TargetNotReady(container.with_log(message))
        if not (unmet or self._is_server) and (pid := container.pid):
            found = listeners(container.id, pid)
            self._is_server = bool(self._ports_to_await()) if found is None else any(found.values())
        return not unmet

    def silence(self) -> str:
        """If it only fails to listen on ports that the plan does not name, the description of that."""
        unmet = "" if self.service.is_job else self._unmet()
        return unmet if isinstance(unmet, _Silent) else ""

    def is_unhealthy(self) -> bool:
        return bool((self.process.inspect()["State"].get("Health") or {}).get("Status") == "unhealthy")

    def _ports_to_await(self) -> list[int]:
        tcp = [port for port, protocol in self.service.declared if protocol == "tcp"]
        return [] if self.may_stay_silent else [port for port in tcp if port not in DEBUGGER_PORTS]

    def _unmet(self) -> str:
        """Why it is not ready; empty if it is."""
        container = self.process
        state = container.inspect()["State"]
        if container.state is not State.RUNNING or state["Status"] != "running":
            return "it is not running"
        if (health := state.get("Health")) and health["Status"] != "healthy":
            if not health.get("Log"):
                return "its health check has not run yet"
            return describe_failure(health["Log"][-1]["ExitCode"], health["Log"][-1]["Output"])
        tcp = [port for port, protocol in self.service.ports if protocol == "tcp"]
        if used := [port for port in tcp if port in self.service.used]:
            return next(filter(None, (self._closed(port, state["Pid"]) for port in used)), "")
        if health:
            return ""
        if closed := [self._closed(port, state["Pid"]) for port in self._ports_to_await()]:
            return _Silent(closed[0]) if all(closed) else ""
        return "" if time.monotonic_ns() - container.started_ns > RUNNING_FOR_S * 1e9 else "it has only just started"

    def _closed(self, port: int, pid: int) -> str:
        found = listeners(self.process.id, pid)
        if stays_open(self.ports[port]) if found is None else found.get(port):
            return ""
        if found and port in found:
            return f"it listens on port {port} only at the container's own 127.0.0.1, not at 0.0.0.0"
        return f"it does not listen on port {port}"
