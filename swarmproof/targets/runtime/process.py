"""A child process. A thread waits for its exit, so a crash at startup is reported at once and with its log."""

import contextlib
import os
import shutil
import signal
import threading
import time
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from swarmproof.core.portable import system
from swarmproof.core.redaction.logs import (
    quote_output,
    read_tail,
    redact_lines,
    why_not_quoted,
)
from swarmproof.core.stack_traces import SEARCHED_LINES, ending
from swarmproof.targets.runtime.ending import is_hangup_ignored
from swarmproof.targets.runtime.errors import TargetNotStarted
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.inspection import delivery_of, family_of, kill_descendant, listening_addresses
from swarmproof.targets.runtime.launcher import RESET_HANGUP_VARIABLE
from swarmproof.targets.runtime.memory import OUT_OF_MEMORY
from swarmproof.targets.runtime.node import Child, Delivery, FailedProbe, Node, NodeSpec, Usage
from swarmproof.targets.runtime.node import State as State  # noqa: PLC0414
from swarmproof.targets.runtime.readiness import WaitsUntilReady
from swarmproof.targets.runtime.tree import ProcessTree

# How long a child may take between SIGTERM and its end before SIGKILL. The reference servers drain for up to 2 s.
STOP_WITHIN_S = 5.0
KILL_WITHIN_S = 5.0
TAIL_LINES = 5
# A program that cannot start often prints the reason first, and then its usage or a stack trace.
_HEAD_LINES = 8
QUOTED_CHARS = 500
TAIL_BYTES = 16 * 1024
SCAN_BYTES = 1024 * 1024
LOG_NAME = "log"
STAY_IN_FOREGROUND = "the command must stay in the foreground: switch off the server's daemon mode, or remove a final &"

#: Entered while a process is started, so that it inherits a namespace.
Surroundings = Callable[[], contextlib.AbstractContextManager[None]]


def log_tail(path: Path, offset: int = 0) -> str:
    """At most the last TAIL_BYTES after `offset`; empty if the log cannot be read."""
    with contextlib.suppress(OSError), path.open("rb") as log:
        log.seek(max(offset, log.seek(0, os.SEEK_END) - TAIL_BYTES))
        return log.read(TAIL_BYTES).decode("utf-8", "replace")
    return ""


def last_lines(path: Path, offset: int, count: int) -> list[str]:
    """The last lines after `offset`, without secrets; none if the log cannot be read."""
    with contextlib.suppress(OSError), path.open("rb") as log:
        return list(deque(read_tail(log, TAIL_BYTES, offset).splitlines(), maxlen=count))
    return []


def describe_log(path: Path, lines: Sequence[str]) -> str:
    """The log's path and last lines, for the end of a message. Several lines stay apart, as in a traceback."""
    if reason := why_not_quoted():
        return f"its log ({path}) is {reason}"
    lines = [line.rstrip()[:QUOTED_CHARS] for line in redact_lines("\n".join(lines)).split("\n") if line.strip()]
    if len(lines) > 1:
        return "\n    ".join([f"its log ({path}) ends with:", *lines])
    return f"its log ends with: {lines[0]} ({path})" if lines else f"its log is empty ({path})"


def describe_ending(node: Node, count: int = TAIL_LINES) -> str:
    """As `describe_log`, for the last `count` lines of a node's log and the message of a stack trace in them."""
    return describe_log(node.log_path, ending(node.last_lines(SEARCHED_LINES), count))


def _describe_attempt(probe: FailedProbe) -> str:
    reply = " ".join(quote_output(probe.reply).split())[:QUOTED_CHARS]
    return f"the last attempt got: {probe.outcome}" + (f" ({reply!r})" if reply else "")


def node_variables() -> dict[str, str]:
    """A fault that sends SIGHUP must work under `nohup` too. No terminal's hangup reaches a node's session."""
    return {RESET_HANGUP_VARIABLE: "1"} if is_hangup_ignored() else {}


class LocalRuntime:
    """Runs nodes as child processes on this machine."""

    def __init__(self, guard: Guard, within: Surroundings = contextlib.nullcontext) -> None:
        self._guard = guard
        self._within = within

    def create(self, spec: NodeSpec) -> Node:
        if variables := node_variables():
            spec = spec._replace(env={**(spec.env or {}), **variables})
        return ChildProcess(**spec._asdict(), guard=self._guard, within=self._within)


class ChildProcess(WaitsUntilReady):
    """A command and its process. It can be started again after it ended, under the same name and into the same log.

    `directory` gets the file `log` (stdout and stderr). `on_death(child, sentence)` is called from a thread of its
    own when the process ends and nobody asked it to. `user`: whose process it becomes when we are root; the log stays
    ours. `leaves`: what it has started stays when it ends by itself.
    """

    _probe_every_s = 0.01

    def __init__(
        self,
        name: str,
        command: Sequence[str],
        *,
        directory: Path,
        guard: Guard,
        env: Mapping[str, str] | None = None,
        withheld: Sequence[str] = (),
        cwd: Path | None = None,
        user: str | None = None,
        leaves: bool = False,
        on_death: Callable[[Node, str], None] | None = None,
        within: Surroundings = contextlib.nullcontext,
    ) -> None:
        self.name = name
        self.command = list(command)
        self.before: list[str] = []  # words before the command, such as `env NAME=VALUE`
        self.directory = directory
        self.log_path = directory / LOG_NAME
        self.on_death = on_death
        self.end_signal = signal.SIGTERM  # asks it to end; some programs have another for that
        self.starts = 0
        self.started_ns = 0  # monotonic, of the last start and the last end
        self.ended_ns: int | None = None
        #: Whether it last exited with code 0 while descendants were running, as a daemon does.
        self.went_to_background = False
        self._guard = guard
        self.env = env
        self._withheld = withheld
        self._cwd = cwd
        self._user = user
        self._leaves = leaves
        self._within = within
        self._lock = threading.RLock()
        self._tree: ProcessTree | None = None
        self._exited = threading.Event()
        self._waiter: threading.Thread | None = None
        self._end_is_wanted = False
        self._paused = False
        self._log_offset_bytes = 0

    # What it is.

    @property
    def pid(self) -> int | None:
        """The process id while it runs (or is paused)."""
        tree = self._tree
        return tree.pid if tree is not None and not self._exited.is_set() else None

    @property
    def state(self) -> State:
        if self._tree is None:
            return State.NOT_STARTED
        if self._exited.is_set():
            return State.EXITED
        return State.PAUSED if self._paused else State.RUNNING

    @property
    def exit_code(self) -> int | None:
        """As subprocess has it: negative for the signal that killed it; None while it runs."""
        tree = self._tree
        return tree.poll() if tree is not None and self._exited.is_set() else None

    def pids(self) -> list[int]:
        """Its process and all that it has started; empty when it has ended, or the system does not list them."""
        return [entry.pid for entry in self._tree.members()] if self._tree and self.pid is not None else []

    def usage(self) -> Usage | None:
        """Zero when it has exited, None where the system does not list its processes. For one thread at a time."""
        tree = self._tree
        if tree is None or tree.meter is None:
            return None
        return Usage() if self._exited.is_set() else tree.meter.read()

    def describe_end(self) -> str:
        """How it ended: `exited with code 3`, `was killed by SIGKILL`."""
        code = self.exit_code
        if code is None:
            return "has not ended"
        if code < 0:
            with contextlib.suppress(ValueError):
                return f"was killed by {signal.Signals(-code).name}"
            return f"was killed by signal {-code}"
        return f"exited with code {code}"

    def last_lines(self, count: int = TAIL_LINES) -> list[str]:
        """The last lines of the log that this start of the process wrote, without secrets."""
        return last_lines(self.log_path, self._log_offset_bytes, count)

    # Its life.

    def start(self) -> None:
        """Start the command. Errors: TargetNotStarted when the program is missing or the system refuses."""
        with self._lock:
            if self.state in (State.RUNNING, State.PAUSED):
                raise RuntimeError(f"{self.name} is already running")
            program = self.command[0]
            if self._cwd is not None and os.sep in program:
                program = str(self._cwd / program)
            if shutil.which(program, path=(self.env or os.environ).get("PATH")) is None:
                raise TargetNotStarted(
                    f"cannot start {self.name}: there is no program {program!r}; install it or correct the command"
                )
            self.directory.mkdir(parents=True, exist_ok=True)
            with self.log_path.open("ab") as log:
                self._log_offset_bytes = log.tell()
                try:
                    tree = self._guard.spawn(
                        [*self.before, *self.command],
                        output=log,
                        env=self.env,
                        withheld=self._withheld,
                        cwd=self._cwd,
                        user=self._user,
                        leaves=self._leaves,
                        within=self._within,
                    )
                except OSError as error:
                    raise TargetNotStarted(f"cannot start {self.name}: {error.strerror or error}") from error
            self._tree = tree
            self._exited = threading.Event()
            self._end_is_wanted = self._paused = False
            self.starts += 1
            self.started_ns = tree.started_ns
            self._waiter = threading.Thread(
                target=self._wait_for_death, args=(tree, self._exited), name=f"wait-{self.name}", daemon=True
            )
            try:
                self._waiter.start()
            except (RuntimeError, MemoryError) as error:  # nobody would hear of its end
                tree.end()
                tree.wait()
                self._exited.set()
                self._guard.release(tree)
                raise TargetNotStarted(f"cannot start {self.name}: {OUT_OF_MEMORY}") from error

    @property
    def has_ended(self) -> bool:
        return self._exited.is_set()

    def _start_failure(self) -> TargetNotStarted:
        error = TargetNotStarted(self._sentence_about_end("did not start"))
        error.dead_node = self.name
        return error

    def _explain_timeout(self, message: str, last_result: object) -> str:
        attempt = f"{_describe_attempt(last_result)}; " if isinstance(last_result, FailedProbe) else ""
        if attempt and (addresses := listening_addresses(self.pids())):
            attempt += f"it listens on {', '.join(addresses)}; "
        return f"{message}; {attempt}{describe_ending(self, 1)}"

    def _log_reader(self) -> Callable[[], str]:
        offset, window = self._log_offset_bytes, b""

        def read() -> str:
            nonlocal offset, window
            with contextlib.suppress(OSError), self.log_path.open("rb") as log:
                log.seek(offset)
                # Overlap the previous read, from the start of a line: a match may span both.
                kept = window if len(window) <= TAIL_BYTES else window[-TAIL_BYTES:].split(b"\n", 1)[-1]
                window, offset = kept + log.read(SCAN_BYTES), log.tell()
            return window.decode("utf-8", "replace")

        return read

    def wait_for_exit(self, timeout_s: float | None = None) -> bool:
        """Wait for the end of the process; whether it has ended."""
        return self._tree is None or self._exited.wait(timeout_s)

    def wait_until_reported(self) -> None:
        """If it has ended, wait until `on_death` has been called."""
        waiter = self._waiter
        if waiter is not None and self._exited.is_set() and waiter.is_alive():
            waiter.join(KILL_WITHIN_S)

    def kill(self) -> None:
        """SIGKILL, and wait until it is gone with everything that it has started."""
        self.signal(system.KILL, ends_it=True)
        self.wait_for_exit(KILL_WITHIN_S)

    def terminate(self) -> None:
        """Ask it to end, without waiting: the process may drain."""
        self.signal(self.end_signal, ends_it=True)

    def expect_end(self, wanted: bool = True) -> None:
        """What is about to be done to it makes it end by itself: that is no unexpected death."""
        with self._lock:
            self._end_is_wanted = wanted

    def pause(self) -> None:
        """Stop it with everything that it has started; returns when all of it is paused."""
        with self._lock:
            if self._tree is not None and not self._exited.is_set() and self._tree.pause():
                self._paused = True

    def resume(self) -> None:
        """Continue all of it; nothing when it was not paused."""
        with self._lock:
            if self._tree is not None and not self._exited.is_set() and self._tree.resume():
                self._paused = False

    def is_stopped_by_kernel(self) -> bool:
        """Whether the kernel reports all of it as stopped: the observed effect of a pause."""
        tree = self._tree
        return tree is not None and not self._exited.is_set() and tree.is_stopped()

    def stop(self, timeout_s: float = STOP_WITHIN_S) -> None:
        """End it: continue it when paused, SIGTERM, and SIGKILL when that did not do. Idempotent."""
        if self.pid is None:
            return
        self._end_is_wanted = True
        if system.IS_UNIX:
            self.resume()
        self.terminate()
        if not self.wait_for_exit(timeout_s):
            self.kill()

    def signal_main(self, number: signal.Signals, *, ends_it: bool = False) -> bool:
        """Send a signal to its main process only; whether there was one."""
        with self._lock:
            if self._tree is None or self._exited.is_set():
                return False
            self._end_is_wanted |= ends_it
            return self._tree.signal_main(number)

    def delivery_of(self, number: signal.Signals) -> Delivery:
        """Whether its main process takes this signal, ignores it, or has one pending."""
        return delivery_of(pid, number) if (pid := self.pid) else Delivery.UNKNOWN

    def family(self) -> list[Child]:
        """Its main process, then the descendants of that; empty when it has ended."""
        return family_of(pid) if (pid := self.pid) else []

    def kill_child(self, pid: int) -> bool:
        """SIGKILL for one descendant of its main process; whether there was one with this id."""
        return (main := self.pid) is not None and kill_descendant(main, pid)

    def signal(self, number: signal.Signals, *, ends_it: bool = False) -> bool:
        """Send a signal to its process group; whether there was a process to send it to."""
        with self._lock:  # the waiter reaps under this lock: the number cannot be somebody else's yet
            if self._tree is None or self._exited.is_set():
                return False
            if ends_it:
                self._end_is_wanted = True
            return self._tree.signal(number)

    # Internals.

    def _wait_for_death(self, tree: ProcessTree, exited: threading.Event) -> None:
        if hasattr(os, "waitid"):
            # Without reaping it: as long as the zombie is there, nobody else can have its number.
            with contextlib.suppress(ChildProcessError):
                os.waitid(os.P_PID, tree.root.pid, os.WEXITED | os.WNOWAIT)
        else:  # pragma: no cover - Windows
            tree.wait()
        with self._lock:
            if not self._leaves:
                tree.end()  # without a keeper, what it started itself does not stay behind either
            self._guard.release(tree)
            tree.wait()
            self.went_to_background = tree.went_to_background()
            wanted = self._end_is_wanted
            self.ended_ns = time.monotonic_ns()
            exited.set()
        if not wanted and self.on_death is not None:
            self.on_death(self, self._sentence_about_end("died"))

    def _sentence_about_end(self, verb: str) -> str:
        if verb == "died" and self.exit_code == -system.KILL:  # its log cannot say why
            return f"{self.name} {verb}: it {self.describe_end()} ({self.log_path})"
        how = self.describe_end()
        if self.went_to_background and not self._leaves:
            how += " and left processes in the background, which were killed"
            how += "" if verb == "died" else f"; {STAY_IN_FOREGROUND}"  # a failed start has no `next` line
        lines = ending(self.last_lines(TAIL_BYTES), TAIL_LINES, head=0 if verb == "died" else _HEAD_LINES)
        return f"{self.name} {verb}: it {how}; {describe_log(self.log_path, lines)}"
