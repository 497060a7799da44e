"""The server of an agent as a `Node`. Its state is what the agent reports."""

import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from signal import Signals
from typing import IO, Any, Final

from swarmproof.records.run.resources import CpuDemand
from swarmproof.targets.runtime.agent.folder import AgentFolder, read_secret
from swarmproof.targets.runtime.control import ControlError, Reply, ask
from swarmproof.targets.runtime.errors import TargetError, TargetNotStarted
from swarmproof.targets.runtime.node import Child, Delivery, Node, State, Usage
from swarmproof.targets.runtime.process import (
    KILL_WITHIN_S,
    LOG_NAME,
    STOP_WITHIN_S,
    TAIL_LINES,
    describe_ending,
    last_lines,
    log_tail,
)
from swarmproof.targets.runtime.readiness import WaitsUntilReady

_POLL_S: Final = 0.05
#: A `start` may first have to stop the server.
_ANSWER_WITHIN_S: Final = 15.0
#: The sampler asks all nodes in turn, so a paused container must not hold it up.
_USAGE_WITHIN_S: Final = 0.5
#: How long a container that is starting may take until its agent listens.
_AGENT_WITHIN_S: Final = 20.0
_RESTART_AFTER_S: Final = 0.5
#: The causes of a ControlError which show that no agent listens. One in a paused container is only silent.
_GONE: Final = (ConnectionError, FileNotFoundError, ValueError)


class AgentNode(WaitsUntilReady):
    """`targets.runtime.process.ChildProcess` documents the members of `Node`. Call `attach` first, and `release` last.

    As under a container's restart policy, a server that ends without a signal of ours is started again.
    """

    def __init__(self, name: str, host: str, directory: Path) -> None:
        """Errors: TargetError."""
        self.name, self.host, self.directory = name, host, directory
        self._folder, self._secret = AgentFolder.of(host), read_secret()
        self.command = [host]
        self.before: list[str] = []
        self.log_path = self._folder.file(LOG_NAME)
        #: Added to the server's command line until `release`.
        self.arguments: Sequence[str] = ()
        self.on_death: Callable[[Node, str], None] | None = None
        #: Called when its container was stopped. Returns whether the caller takes care of the next start.
        self.on_outside_stop: Callable[[Node], bool] = lambda node: False
        #: Called after each start. A restarted container may have another address.
        self.on_start: Callable[[], None] = lambda: None
        self.end_signal = Signals.SIGTERM
        self.starts = self.started_ns = 0
        self.ended_ns: int | None = None
        #: Whether it is started again after its last exit.
        self.recovers = False
        self._lease: IO[bytes] | None = None
        self._starting = threading.Lock()
        self._exited, self._reported, self._released = threading.Event(), threading.Event(), threading.Event()
        self._start_id, self._end = "", "has not ended"
        self._pid = self._log_offset_bytes = 0
        self._code: int | None = None
        self._is_paused = self._end_is_wanted = self._should_run = False

    def attach(self) -> None:
        """Wait for the agent, and become its only supervisor. Errors: TargetError."""
        deadline = time.monotonic() + _AGENT_WITHIN_S
        while not self._lease:
            with suppress(FileNotFoundError):
                self._lease = self._folder.take_lease()  # the agent takes it too, for a moment
            if not self._lease and time.monotonic() > deadline:
                why = "has another supervisor" if self._folder.path.is_dir() else f"has no agent in {self._folder.path}"
                raise TargetNotStarted(f"cannot control {self.name}: {self.host} {why}")
            time.sleep(_POLL_S)
        self._await_agent(lambda: self._ask("usage"))

    def release(self) -> None:
        """Give the server back to its agent, which keeps it running. Idempotent."""
        self._released.set()
        self._pid = 0
        if self._lease:
            self._lease.close()

    @property
    def pid(self) -> int | None:
        """In its container."""
        return None if self._exited.is_set() else self._pid or None

    @property
    def state(self) -> State:
        if self._exited.is_set():
            return State.EXITED
        return State.NOT_STARTED if not self._pid else State.PAUSED if self._is_paused else State.RUNNING

    @property
    def exit_code(self) -> int | None:
        return self._code if self._exited.is_set() else None

    def pids(self) -> list[int]:
        return []

    def usage(self) -> Usage | None:
        if self.pid is None:
            return Usage()
        if not (found := self._call("usage", _USAGE_WITHIN_S)):
            return None
        usage = Usage(*found)
        return usage._replace(demand=usage.demand and CpuDemand(*usage.demand))

    def describe_end(self) -> str:
        return self._end if self._exited.is_set() else "has not ended"

    def last_lines(self, count: int = TAIL_LINES) -> list[str]:
        return last_lines(self.log_path, self._log_offset_bytes, count)

    def is_stopped_by_kernel(self) -> bool:
        return bool(self._call("is_stopped_by_kernel"))

    def has_agent(self) -> bool:
        """Whether its container is running."""
        with suppress(ControlError):
            self._ask("usage", _USAGE_WITHIN_S)
            return True
        return False

    def start(self) -> None:
        """A server that already runs with `arguments` is taken over as it is."""
        self._should_run = True
        self._await_agent(self._start_once)

    def stop(self, timeout_s: float = STOP_WITHIN_S) -> None:
        self.resume()
        self.terminate()
        if not self.wait_for_exit(timeout_s):
            self.kill()

    def terminate(self) -> None:
        self.signal(self.end_signal, ends_it=True)

    def kill(self) -> None:
        self.signal(Signals.SIGKILL, ends_it=True)
        self.wait_for_exit(KILL_WITHIN_S)

    def pause(self) -> None:
        self._call("pause")
        self._is_paused = self.is_stopped_by_kernel()

    def resume(self) -> None:
        self._call("resume")
        self._is_paused = False

    def signal(self, number: Signals, *, ends_it: bool = False) -> bool:
        return self._send("signal", number, ends_it=ends_it)

    def signal_main(self, number: Signals, *, ends_it: bool = False) -> bool:
        return self._send("signal_main", number, ends_it=ends_it)

    def delivery_of(self, number: Signals) -> Delivery:
        return Delivery(self._call("delivery_of", number=number) or Delivery.UNKNOWN)

    def family(self) -> list[Child]:
        return [Child(*child) for child in self._call("family") or ()]

    def kill_child(self, pid: int) -> bool:
        return bool(self._call("kill_child", pid=pid))

    def expect_end(self, wanted: bool = True) -> None:
        self._end_is_wanted, self._should_run = wanted, not wanted

    @property
    def has_ended(self) -> bool:
        return self.pid is None

    def _start_failure(self) -> TargetNotStarted:
        return TargetNotStarted(self._with_log(f"{self.name} did not start: it {self.describe_end()}"))

    def _explain_timeout(self, message: str, last_result: object) -> str:
        return self._with_log(message)

    def _log_reader(self) -> Callable[[], str]:
        return lambda: log_tail(self.log_path, self._log_offset_bytes)

    def wait_for_exit(self, timeout_s: float | None = None) -> bool:
        return self.pid is None or self._exited.wait(timeout_s)

    def wait_until_reported(self) -> None:
        if self._exited.is_set():
            self._reported.wait(KILL_WITHIN_S)

    def _with_log(self, message: str) -> str:
        return f"{message}; {describe_ending(self)}"

    def _send(self, command: str, number: Signals, *, ends_it: bool) -> bool:
        if self.pid is None:
            return False
        before = self._should_run, self._end_is_wanted
        if number not in (Signals.SIGSTOP, Signals.SIGCONT):  # the fault that sends it decides when to restart
            self._should_run = False
        self._end_is_wanted |= ends_it
        if not (is_sent := bool(self._call(command, number=number))):
            self._should_run, self._end_is_wanted = before
        return is_sent

    def _ask(self, command: str, within_s: float = _ANSWER_WITHIN_S, **fields: object) -> Reply:
        """Errors: ControlError."""
        request = {"command": command, "secret": self._secret, "start_id": self._start_id, **fields}
        return ask(self._folder, request | {"deadline_s": time.monotonic() + within_s}, within_s)

    def _call(self, command: str, within_s: float = _ANSWER_WITHIN_S, **fields: object) -> Any:
        """Return the result of a command for the running server; None if there is none, or no answer."""
        with suppress(ControlError):
            return self.pid and self._ask(command, within_s, **fields).get("result")
        return None

    def _await_agent(self, attempt: Callable[[], object]) -> None:
        """Repeat `attempt` until it has a true result. Errors: TargetNotStarted."""
        deadline = time.monotonic() + _AGENT_WITHIN_S
        while not self._released.is_set() and time.monotonic() < deadline:
            try:
                if attempt():
                    return
            except ControlError as error:
                if error.__cause__ is None:
                    raise TargetNotStarted(f"the agent of {self.host} refused a request: {error}") from error
            self._released.wait(_POLL_S)
        raise TargetNotStarted(f"the agent of {self.host} does not answer; start its container")

    def _start_once(self) -> bool:
        with self._starting:
            if self.pid is not None:
                return True
            began_ns, reply = time.monotonic_ns(), self._ask("start", arguments=self.arguments)
            if not reply.get("pid") or self._released.is_set():
                return False
            self._start_id, self._pid, self._log_offset_bytes = reply["start_id"], reply["pid"], reply["log_offset"]
            self._is_paused = self._end_is_wanted = False
            self.starts, self.started_ns = self.starts + 1, began_ns
            self._exited, self._reported = threading.Event(), threading.Event()
            threading.Thread(target=self._watch, name=f"wait-{self.name}", daemon=True).start()
        self.on_start()
        return True

    def _await_end(self) -> tuple[int, str] | None:
        """Return the server's exit code and its description; None if the agent has ended, or was released."""
        while not self._released.is_set():
            try:
                reply = self._ask("wait")
            except ControlError as error:
                if isinstance(error.__cause__, _GONE):
                    break
                self._released.wait(_POLL_S)
                continue
            if reply.get("is_gone"):
                break
            if end := reply.get("result"):
                return end[0], end[1]
        return None

    def _watch(self) -> None:
        end = self._await_end()
        if self._released.is_set():
            return
        starts, reported = self.starts, self._reported
        is_unexpected, was_running = not self._end_is_wanted, self._should_run
        self._code, self._end = end or (None, "was stopped with its container")
        self.ended_ns, self.recovers = time.monotonic_ns(), was_running
        if end is None and was_running:
            self._should_run = False  # before the call, since whoever takes over may start it at once
            self._exited.set()
            if not self.on_outside_stop(self):
                self._should_run = True
        else:
            message = self._with_log(f"{self.name} died: it {self._end}")
            self._exited.set()
            if is_unexpected and (on_death := self.on_death):
                on_death(self, message)
        reported.set()
        # A heal that has given up on the container also leaves the start to this loop.
        while not self._released.wait(_RESTART_AFTER_S) and self.starts == starts:
            with suppress(ControlError, TargetError):
                if self._should_run:
                    self._start_once()
