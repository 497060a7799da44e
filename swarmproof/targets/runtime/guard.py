"""The guard: nothing that it starts outlives it.

Two nets, one above the other. (1) On Linux a keeper (keeper.py) stays above each program and hears from the kernel when
its parent *thread* dies; therefore one thread, which lives as long as the guard, does all the starting. (2) A watchdog
process holds a pipe from us and ends everything that is registered when it closes. Either net alone holds on Linux. The
second holds everywhere, but elsewhere it knows only the process group of each program. On Windows, the kernel ends
the groups, and the watchdog only removes files.
"""

import contextlib
import json
import os
import queue
import re
import socket
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from pathlib import Path
from typing import IO, Any

from swarmproof.core.portable import system
from swarmproof.targets.runtime.accounts import account_for
from swarmproof.targets.runtime.tree import ProcessTree
from swarmproof.targets.runtime.watchdog import remove_paths
lazy from swarmproof.targets.runtime.sockets.redirects import Redirect, local_hosts

LAUNCHER = Path(__file__).with_name("launcher.py")
KEEPER = Path(__file__).with_name("keeper.py")
WATCHDOG = Path(__file__).with_name("watchdog.py")
# Isolated (-I) and without site (-S): both scripts need the standard library only, and start in about 15 ms.
SCRIPT_PYTHON = (sys.executable, "-I", "-S")
WATCHDOG_ENDS_WITHIN_S = 5.0
GONE_WITHIN_S = 2.0  # SIGKILL takes milliseconds; a process in an uninterruptible wait is the watchdog's to kill again
HAS_KEEPERS = sys.platform.startswith("linux")

_Job = tuple[Callable[[], ProcessTree], "Future[ProcessTree]"]
#: Gives a command, its whole environment and its output to a process that is waiting for them, if there is one.
type Spares = Callable[[Sequence[str], Mapping[str, str], IO[bytes]], ProcessTree | None]


def needs_privileges(command: str) -> bool:
    """Whether a command line uses sudo or the like, which a process with redirected ports cannot."""
    return system.user_id() != 0 and bool(re.search(r"(?<![\w.-])(sudo|doas|pkexec)\s", command))


def start_under_keeper(
    command: Sequence[str], *, user: str = "", leaves: bool = False, redirection: object = None, **options: Any
) -> ProcessTree:
    """Start a process that, on Linux, dies with the calling thread. `options` are those of `subprocess.Popen`."""
    if not system.IS_UNIX:  # there is no `exec` for the launcher
        return ProcessTree(system.start_group(command, stderr=subprocess.STDOUT, **options))
    ours, theirs = socket.socketpair()
    script = [str(KEEPER), str(theirs.fileno())] if HAS_KEEPERS else [str(LAUNCHER), f"{os.getpid()}:{user}", *command]
    with ours:
        with theirs:
            root = system.start_group(
                [*SCRIPT_PYTHON, *script],
                stderr=subprocess.STDOUT,
                pass_fds=(theirs.fileno(),) if HAS_KEEPERS else (),
                **options,
            )
        order = [os.getpid(), user, command, leaves, redirection]
        tree = ProcessTree(root, *(_ask(ours, order) if HAS_KEEPERS else ()))
        tree.listen_to_keeper(ours.detach())
        return tree


class Guard:
    """Starts processes that die with this one, however it dies. Use it as a context manager."""

    def __init__(self, spares: Spares | None = None) -> None:
        self._spares = spares
        self._jobs: queue.SimpleQueue[_Job | None] = queue.SimpleQueue()
        self._lock = threading.Lock()
        self._trees: set[ProcessTree] = set()
        self._paths: set[str] = set()
        self._last_commands: list[tuple[str, str]] = []
        self._watchdog: subprocess.Popen[bytes] | None = None
        self._closed = False
        #: Applied to every process that is started from now on. Linux only; see `network.redirect_trial`.
        self.redirects: list[Redirect] = []
        self._is_redirecting = True
        #: Added to the environment of every process.
        self.environment: dict[str, str] = {}
        self._spawner = threading.Thread(target=self._spawn_forever, name="spawner", daemon=True)
        self._spawner.start()

    def __enter__(self) -> Guard:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def spawn(
        self,
        command: Sequence[str],
        *,
        output: IO[bytes] | int,
        env: Mapping[str, str] | None = None,
        withheld: Sequence[str] = (),
        cwd: Path | None = None,
        user: str | None = None,
        leaves: bool = False,
        stdin: int = subprocess.DEVNULL,
        within: Callable[[], contextlib.AbstractContextManager[None]] = contextlib.nullcontext,
    ) -> ProcessTree:
        """Start `command` in a session of its own (pgid == pid), stdout and stderr to `output`.

        It gets our environment without `withheld`, and `env`. With `user` it runs as that user if we are root, and as
        ours if not. OSError when there is no such user, or when the system refuses another process. `leaves`: what it
        has started may outlive it, if it ends by itself. `within`: entered by the thread that starts it.
        """
        account = account_for(user)
        own = {"HOME": account.pw_dir, "USER": account.pw_name, "LOGNAME": account.pw_name} if account else {}
        added = {**self.environment, **own, **(env or {})}
        inherited = {name: value for name, value in os.environ.items() if name not in withheld}
        environment = inherited | added if added or withheld else None
        whose = account.pw_name if account else ""
        is_plain = not (cwd or account or leaves) and stdin == subprocess.DEVNULL and within is contextlib.nullcontext
        if (
            self._spares
            and is_plain
            and self.starts_plainly
            and not isinstance(output, int)
            and (spare := self._spares(command, inherited | added, output))
        ):
            self.adopt(spare)
            return spare

        def start() -> ProcessTree:
            options: dict[str, Any] = {"stdin": stdin, "stdout": output, "env": environment, "cwd": cwd}
            with within():
                redirection = self._redirection(command)
                tree = start_under_keeper(command, user=whose, leaves=leaves, redirection=redirection, **options)
            self.adopt(tree)  # here, not in the caller: a Ctrl-C while the caller waits must not lose the registration
            return tree

        future: Future[ProcessTree] = Future()
        with self._lock:  # what is asked for after `close` would wait for ever
            if self._closed:
                raise RuntimeError("the guard is closed")
            self._jobs.put((start, future))
        return future.result()

    @property
    def starts_plainly(self) -> bool:
        """Whether `spawn` adds neither redirected ports nor variables to a process."""
        return not (self.redirects or self.environment)

    def adopt(self, tree: ProcessTree) -> None:
        """Take charge of a process from `start_under_keeper`: it is ended when the guard closes."""
        with self._lock:
            self._trees.add(tree)
            self._tell("+tree", tree.identity)

    def release(self, tree: ProcessTree) -> None:
        """It is gone: the watchdog need not end it (and must not: its number may be used again)."""
        with self._lock:
            if tree in self._trees:
                self._trees.remove(tree)
                self._tell("-tree", tree.identity)

    def run_when_killed(self, command: str, folder: Path | None, *, wanted: bool = True) -> None:
        """Have `sh` do this when we die before it was taken back with `wanted` false: it heals what is not ours."""
        entry = (command, str((folder or Path()).absolute()))
        with self._lock:
            (self._last_commands.append if wanted else self._last_commands.remove)(entry)
            self._tell("+command" if wanted else "-command", entry)

    def protect(self, path: Path) -> None:
        """Remove this file or directory when we die before `remove` was called."""
        with self._lock:
            absolute = str(path.absolute())  # the watchdog works in /
            self._paths.add(absolute)
            self._tell("+path", absolute)

    def write_secret(self, path: Path, text: str, mode: int = 0o600) -> None:
        """Create a protected file that other users can never read."""
        path.parent.mkdir(parents=True, exist_ok=True)
        self.protect(path)
        path.unlink(missing_ok=True)
        with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode), "w", encoding="utf-8") as file:
            file.write(text)

    def remove(self, path: Path) -> None:
        """Remove a protected file or directory now."""
        remove_paths({str(path)})
        with self._lock:
            self._paths.discard(str(path.absolute()))
            self._tell("-path", str(path.absolute()))

    def close(self) -> None:
        """Kill what is still registered, remove protected paths, end the watchdog. Idempotent."""
        with self._lock:
            if self._closed:
                return
            trees, paths = list(self._trees), list(self._paths)
        for tree in trees:
            tree.end()
        for tree in trees:
            with contextlib.suppress(subprocess.TimeoutExpired):
                tree.wait(GONE_WITHIN_S)
                self.release(tree)
        with self._lock:
            self._closed, watchdog = True, self._watchdog  # a release may have replaced it
        remove_paths(set(paths))
        if watchdog is not None and watchdog.stdin is not None:
            with contextlib.suppress(OSError):
                watchdog.stdin.close()  # whatever slipped through is killed there
            try:
                watchdog.wait(WATCHDOG_ENDS_WITHIN_S)
            except subprocess.TimeoutExpired:
                watchdog.kill()
                watchdog.wait()
        self._jobs.put(None)
        self._spawner.join()

    # Internals.

    @contextlib.contextmanager
    def without_redirects(self) -> Iterator[None]:
        """As `within` of `spawn`: the process reaches the machine's real ports."""
        self._is_redirecting = False
        try:
            yield
        finally:
            self._is_redirecting = True

    def _redirection(self, command: Sequence[str]) -> object:
        if not (self.redirects and self._is_redirecting) or needs_privileges(" ".join(command)):
            return None
        return [self.redirects, local_hosts()]

    def _tell(self, verb: str, subject: Sequence[int] | Sequence[str]) -> None:
        """Write one line to the watchdog; start it, or a new one when somebody killed it. Under the lock."""
        if self._closed:
            return
        if self._watchdog is None or not self._write(verb, subject):
            self._watchdog = self._start_watchdog()
            for tree in self._trees:
                self._write("+tree", tree.identity)
            for entry in self._last_commands:
                self._write("+command", entry)
            for path in self._paths:
                self._write("+path", path)

    def _write(self, verb: str, subject: object) -> bool:
        assert self._watchdog is not None
        assert self._watchdog.stdin is not None
        try:
            self._watchdog.stdin.write(json.dumps([verb, subject]).encode() + b"\n")
            self._watchdog.stdin.flush()
        except OSError, ValueError:  # on Windows, a broken pipe is EINVAL
            with contextlib.suppress(OSError):  # it tries the write again
                self._watchdog.stdin.close()
            self._watchdog.poll()  # reap it
            return False
        return True

    @staticmethod
    def _start_watchdog() -> subprocess.Popen[bytes]:
        return subprocess.Popen(
            [*SCRIPT_PYTHON, str(WATCHDOG)],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            cwd="/",
            **system.DETACHED,  # a Ctrl-C or a kill of our group must not reach it
        )

    def _spawn_forever(self) -> None:
        while (job := self._jobs.get()) is not None:
            start, future = job
            try:
                future.set_result(start())
            except BaseException as error:
                future.set_exception(error)


def _ask(keeper: socket.socket, order: object) -> Sequence[int]:
    """The pids of the lower keeper and of the command; none when they ended at once."""
    with contextlib.suppress(OSError):
        keeper.sendall(json.dumps(order).encode() + b"\n")
        return [int(word) for word in keeper.makefile("rb", buffering=0).readline().split()]
    return ()
