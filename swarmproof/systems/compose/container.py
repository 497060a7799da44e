"""A container as a `Node`. Its state is what the engine reports, never what was only requested."""

import json
import math
import os
import threading
import time
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext, suppress
from http.client import HTTPException, HTTPResponse
from pathlib import Path
from signal import Signals
from typing import Any, Final, NamedTuple

from swarmproof.core.stack_traces import SEARCHED_LINES, ending
from swarmproof.faults.kinds.signals import STOP_SIGNALS
from swarmproof.systems.compose import inspection, logs
from swarmproof.systems.compose.engine import Engine, EngineError, frames
from swarmproof.targets.runtime.errors import TargetError, TargetNotStarted
from swarmproof.targets.runtime.node import Child, Delivery, Node, State, Usage
from swarmproof.targets.runtime.process import (
    KILL_WITHIN_S,
    LOG_NAME,
    STOP_WITHIN_S,
    TAIL_LINES,
    describe_log,
    last_lines,
    log_tail,
)
from swarmproof.targets.runtime.readiness import WaitsUntilReady

POLL_S: Final = 0.05
#: A busy engine takes seconds.
EXIT_REPORTED_WITHIN_S: Final = 20.0
DEFAULT_GRACE_S: Final = 10.0
# Docker's restart delay doubles from the first to the longest, and is reset once a container has run for a while.
_FIRST_DELAY_S, _LONGEST_DELAY_S, _STABLE_S = 0.1, 60.0, 10.0
#: An exit this soon after a signal such as HUP is its result.
_SIGNAL_ACTS_WITHIN_S: Final = 2.0
_BROKEN_STREAM: Final = (OSError, HTTPException, ValueError)


class RestartPolicy(NamedTuple):
    """Applied here and not by the engine, which would hide crashes and undo some faults."""

    attempts: float = 0
    after_success: bool = False


class Container(WaitsUntilReady):
    """`targets.runtime.process.ChildProcess` documents the members of `Node`.

    Compose creates it; `adopt` takes it over.
    """

    def __init__(self, name: str, engine: Engine, directory: Path, policy: RestartPolicy) -> None:
        self.name, self.engine, self.directory = name, engine, directory
        self.id = ""
        self.has_health_check = False
        self.command = [name]
        self.before: list[str] = []
        self.log_path = directory / LOG_NAME
        self.on_death: Callable[[Node, str], None] | None = None
        #: Wraps each `start`, which may change its addresses.
        self.around_start: Callable[[], AbstractContextManager[None]] = nullcontext
        #: Starts it the next time, in place of the engine: Compose copies secrets and runs hooks.
        self.first_start: Callable[[], None] | None = None
        self.end_signal = Signals.SIGTERM
        self.grace_s = DEFAULT_GRACE_S
        self.starts = self.started_ns = 0
        self.ended_ns: int | None = None
        #: By the wall clock, for comparison with the engine's times.
        self.resumed_at = 0.0
        #: Whether its restart policy applied to its last crash.
        self.recovers = False
        self._policy, self._restarts, self._delay_s = policy, 0, 0.0
        self._lock = threading.RLock()
        self._exited, self._closed = threading.Event(), threading.Event()
        self._reported = threading.Event()
        self._pid = self.log_offset = 0
        self._code: int | None = None
        self._cause = ""
        self._meter: inspection.Meter | None = None
        self._has_terminal = self._paused = self._end_is_wanted = self._restart_is_due = False
        self._signalled_until = 0.0

    def adopt(self, container_id: str) -> None:
        self.id = container_id
        config = self.inspect()["Config"]
        self.command = [config["Image"]]  # its arguments may hold resolved secrets
        self._has_terminal = config["Tty"]
        self.has_health_check = (config.get("Healthcheck") or {}).get("Test") not in (None, [], ["NONE"])
        if config.get("StopTimeout") is not None:
            self.grace_s = float(config["StopTimeout"])
        name = str(config.get("StopSignal") or "TERM").upper().removeprefix("SIG")
        with suppress(KeyError, ValueError):
            self.end_signal = Signals(int(name)) if name.isdecimal() else Signals[f"SIG{name}"]

    def inspect(self) -> dict[str, Any]:
        """As `docker inspect`. It includes the environment, so do not store it. Errors: EngineError."""
        return dict(self.engine.call("GET", f"/containers/{self.id}/json"))

    @property
    def pid(self) -> int | None:
        """On the engine's machine, which may not be ours."""
        return None if self._exited.is_set() else self._pid or None

    @property
    def state(self) -> State:
        if self._exited.is_set():
            return State.EXITED
        return State.NOT_STARTED if not self._pid else State.PAUSED if self._paused else State.RUNNING

    @property
    def exit_code(self) -> int | None:
        return self._code if self._exited.is_set() else None

    @property
    def has_ended(self) -> bool:
        """It has exited, and its restart policy will not start it again."""
        with self._lock:
            return self._exited.is_set() and not self._restart_is_due

    @property
    def back_off_s(self) -> float | None:
        return self._delay_s if self._policy.attempts else None

    @property
    def was_signalled(self) -> bool:
        """Whether an exit now would be the result of a signal of ours."""
        return time.monotonic() < self._signalled_until

    def pids(self) -> list[int]:
        return []

    def usage(self) -> Usage | None:
        if self.pid is None or self._meter is None:
            return Usage()
        return self._meter.read()

    def describe_end(self) -> str:
        if not self._exited.is_set():
            return "has not ended"
        if self._code is None:
            return "was lost with the connection to the container engine"
        with suppress(ValueError):
            return f"exited with code {self._code} ({Signals(self._code - 128).name}){self._cause}"
        return f"exited with code {self._code}"

    def last_lines(self, count: int = TAIL_LINES) -> list[str]:
        return last_lines(self.log_path, self.log_offset, count)

    def with_log(self, message: str) -> str:
        lines = self.last_lines(SEARCHED_LINES) or last_lines(self.log_path, 0, SEARCHED_LINES)
        return f"{message}; {describe_log(self.log_path, ending(lines, TAIL_LINES))}"

    def is_stopped_by_kernel(self) -> bool:
        with suppress(EngineError):
            return bool(self.inspect()["State"]["Paused"])
        return False

    def start(self, *, by_policy: bool = False) -> None:
        with self.around_start(), self._lock:
            if self.pid is not None:  # its restart policy came first
                return
            if by_policy and not self._restart_is_due:
                return
            if self._closed.is_set():
                raise TargetNotStarted(f"the start of {self.name} was cancelled")
            try:
                started = self.prepare_start()
                if self.first_start:
                    self.first_start()
                    self.first_start = None
                else:
                    self.engine.call("POST", f"/containers/{self.id}/start")
                started()
            except EngineError as error:
                raise TargetNotStarted(f"cannot start {self.name}: {error}") from error

    def prepare_start(self) -> Callable[[], None]:
        """Subscribe to its output, so that none is missed. Call the result once it has been started."""
        self.directory.mkdir(parents=True, exist_ok=True)
        self.log_path.touch()
        self.log_offset = self.log_path.stat().st_size
        path, began_ns = f"/containers/{self.id}", time.monotonic_ns()
        output = self.engine.open("POST", f"{path}/attach", timeout_s=None, stream=True, stdout=True, stderr=True)
        copier = threading.Thread(target=self._copy, args=(output,), name=f"log-{self.name}", daemon=True)
        copier.start()

        def started() -> None:
            with self._lock:
                self._pid = self.inspect()["State"]["Pid"]
                self._exited, self._reported = threading.Event(), threading.Event()
                self._meter = inspection.Meter(self.engine, self.id, self._exited)
                self._paused = self._end_is_wanted = self._restart_is_due = False
                self._cause, self._signalled_until = "", 0.0
                self.starts, self.started_ns = self.starts + 1, began_ns
                threading.Thread(target=self._watch, args=(copier,), name=f"wait-{self.name}", daemon=True).start()

        return started

    def close(self) -> None:
        """It is about to be removed: do not report its exit, or start it again."""
        self._closed.set()

    def halt(self) -> None:
        """It is about to be replaced: kill it, and cancel a restart by its policy."""
        with self._lock:
            self._end_is_wanted, self._restart_is_due = True, False
            self._restarts, self._delay_s, self.recovers = 0, 0.0, False
        self.kill()

    def stop(self, timeout_s: float = STOP_WITHIN_S) -> None:
        self.resume()
        self.terminate()
        if not self.wait_for_exit(timeout_s):
            self.kill()

    def terminate(self) -> None:
        self.signal(self.end_signal, ends_it=True)

    def kill(self) -> None:
        self.signal(Signals.SIGKILL, ends_it=True)
        self.wait_for_exit(EXIT_REPORTED_WITHIN_S)

    def pause(self) -> None:
        if self.state is State.RUNNING and self._request("pause"):
            self._paused = True

    def resume(self) -> None:
        if self.state is State.PAUSED and (self._request("unpause") or not self.is_stopped_by_kernel()):
            self._paused, self.resumed_at = False, time.time()

    def signal(self, number: Signals, *, ends_it: bool = False) -> bool:
        """With `ends_it`, SIGKILL follows after the grace period, as with `docker stop`."""
        if self.pid is None:
            return False
        if number in (Signals.SIGSTOP, Signals.SIGCONT):
            (self.pause if number is Signals.SIGSTOP else self.resume)()
            return True
        if number is Signals.SIGKILL:  # the engine answers only after the exit, and a kill of several must not wait
            self._end_is_wanted |= ends_it
            self._signalled_until = math.inf
            self._kill_after(0.0, "")
            return True
        if (is_sent := self.signal_main(number, ends_it=ends_it)) and ends_it:
            self._kill_after(self.grace_s, f", because it still ran {self.grace_s:g} s after {number.name}")
        return is_sent

    def signal_main(self, number: Signals, *, ends_it: bool = False) -> bool:
        if self.pid is None:
            return False
        self._end_is_wanted |= ends_it
        stops = number in (*STOP_SIGNALS, self.end_signal)
        self._signalled_until = math.inf if stops else time.monotonic() + _SIGNAL_ACTS_WITHIN_S
        return self._request("kill", signal=number.name)

    def delivery_of(self, number: Signals) -> Delivery:
        return inspection.delivery_in(self.engine, self.id, pid, number) if (pid := self.pid) else Delivery.UNKNOWN

    def family(self) -> list[Child]:
        return inspection.family_in(self.engine, self.id, pid) if (pid := self.pid) else []

    def kill_child(self, pid: int) -> bool:
        with suppress(OSError):
            if pid != self.pid and inspection.is_visible(self.id, pid):
                os.kill(pid, Signals.SIGKILL)
                return True
        return False

    def expect_end(self, wanted: bool = True) -> None:
        self._end_is_wanted = wanted

    def _start_failure(self) -> TargetNotStarted:
        return TargetNotStarted(self.with_log(f"{self.name} did not start: it {self.describe_end()}"))

    def _explain_timeout(self, message: str, last_result: object) -> str:
        return self.with_log(message)

    def _log_reader(self) -> Callable[[], str]:
        return lambda: log_tail(self.log_path, self.log_offset)

    def wait_for_exit(self, timeout_s: float | None = None) -> bool:
        return not self.starts or self._exited.wait(timeout_s)

    def wait_until_reported(self) -> None:
        if self._exited.is_set():
            self._reported.wait(KILL_WITHIN_S)

    def _request(self, action: str, **query: str) -> bool:
        with suppress(EngineError):
            self.engine.call("POST", f"/containers/{self.id}/{action}", **query)
            return True
        return False

    def _kill_after(self, delay_s: float, cause: str) -> None:
        def kill(exited: threading.Event) -> None:
            if not exited.wait(delay_s):
                self._cause = cause
                self._request("kill")

        threading.Thread(target=kill, args=(self._exited,), name=f"kill-{self.name}", daemon=True).start()

    def _copy(self, output: HTTPResponse) -> None:
        with output, suppress(*_BROKEN_STREAM):
            raw = ((1, data) for data in iter(output.read1, b""))
            logs.copy_redacted(raw if self._has_terminal else frames(output), self.log_path)

    def _watch(self, copier: threading.Thread) -> None:
        code, path = None, f"/containers/{self.id}/wait"
        with suppress(EngineError, *_BROKEN_STREAM), self.engine.open("POST", path, timeout_s=None) as answer:
            code = json.load(answer).get("StatusCode")
        ended_ns = time.monotonic_ns()
        copier.join(1.0)
        if code == 128 + Signals.SIGKILL and not self._end_is_wanted and not self._closed.is_set():
            with suppress(EngineError):
                if self.inspect()["State"].get("OOMKilled"):
                    self._cause = ", because it ran out of memory"
        with self._lock:
            self._code, self.ended_ns = code, ended_ns
            is_crash = not self._closed.is_set() and (code is None or not self._end_is_wanted)
            restarts = self._restart_is_due = is_crash and self._policy_applies()
            if is_crash and (code is None or not self.was_signalled):
                self.recovers = restarts
            if restarts:
                was_stable = ended_ns - self.started_ns >= _STABLE_S * 1e9
                self._delay_s = max(_FIRST_DELAY_S, 0 if was_stable else min(2 * self._delay_s, _LONGEST_DELAY_S))
            self._exited.set()
            reported, starts = self._reported, self.starts
            then = ", and its restart policy starts it again" if restarts else ""
            message = self.with_log(f"{self.name} died: it {self.describe_end()}{then}")
        if is_crash and (on_death := self.on_death):
            on_death(self, message)
        reported.set()
        if restarts:
            self._restart(starts)

    def _policy_applies(self) -> bool:
        if self._code is None or self.was_signalled:
            return False
        return self._restarts < self._policy.attempts and (self._code != 0 or self._policy.after_success)

    def _restart(self, starts: int) -> None:
        self._restarts += 1
        try:
            if not self._closed.wait(self._delay_s) and self.starts == starts:
                self.start(by_policy=True)
        except TargetError as error:
            self.recovers = False
            if not self._closed.is_set() and (on_death := self.on_death):
                on_death(self, str(error))
        if self.starts == starts:
            self._restart_is_due = False
