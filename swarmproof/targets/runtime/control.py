"""The control channel: a Unix socket (mode 0600) that the run directory points to, one JSON line there, one back.

Only the user who started the supervisor is answered: the file mode keeps others out, and on Linux the kernel is asked
who is at the other end (SO_PEERCRED), so a mode that was changed does not help a stranger. On Windows,
`token_sockets` takes the place of both.
"""

import contextlib
import json
import os
import shutil
import socket
import struct
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from swarmproof.core.portable import system
from swarmproof.core.redaction import redact_data
from swarmproof.records.run_directory import CONTROL_SOCKET, LATEST, RunDirectory, follow_latest
from swarmproof.targets.runtime.sockets import token_sockets, unix_sockets

Request = dict[str, Any]
Reply = dict[str, Any]

MAX_LINE_BYTES = 1024 * 1024  # a status of hundreds of processes fits
READ_WITHIN_S = 5.0
MAX_CONNECTIONS = 16
# After an accept that failed: what is wrong may be so for a while.
ACCEPT_AGAIN_S = 0.05
# A Unix socket whose backlog is full refuses at once instead of letting the caller wait.
BACKLOG = 128

_sockets = unix_sockets if system.IS_UNIX else token_sockets


class ControlError(Exception):
    """The supervisor cannot be reached or refused. The text is one sentence."""


class ControlServer:
    """Answers on `run`/control.sock until closed. `handle(request) -> reply` runs in a thread per connection.

    `protect` gets each path that must be removed if this process is killed. With `is_shared`, the socket itself
    is in `run`, for callers in other containers, which cannot see our temporary folder. Errors: ControlError.
    """

    def __init__(
        self,
        run: RunDirectory,
        handle: Callable[[Request], Reply],
        protect: Callable[[Path], None] = lambda path: None,
        *,
        is_shared: bool = False,
    ) -> None:
        self.path = run.file(CONTROL_SOCKET)
        self._handle = handle
        self._slots = threading.BoundedSemaphore(MAX_CONNECTIONS)
        self._closing = False
        self._folder: Path | None = None
        try:
            self._folder = None if is_shared else _sockets.reserve(self.path, protect)
            self._listener = _sockets.listen(self.path, BACKLOG)
        except OSError as error:
            self._remove_files()
            raise ControlError(f"cannot create the control socket: {error.strerror or error}") from error
        self._thread = threading.Thread(target=self._serve, name="control", daemon=True)
        self._thread.start()

    def close(self) -> None:
        """Stop answering and remove the socket. Idempotent."""
        if self._closing:
            return
        self._closing = True
        with contextlib.suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        self._remove_files()
        self._thread.join(READ_WITHIN_S)

    def _remove_files(self) -> None:
        if self._folder is not None:
            shutil.rmtree(self._folder, ignore_errors=True)
            with contextlib.suppress(OSError):  # the directory has become unwritable, which its records report
                system.when_unused(lambda: self.path.unlink(missing_ok=True))

    def _serve(self) -> None:
        while not self._closing:
            try:
                connection, _ = self._listener.accept()
            except OSError:  # a caller that is gone again, or no descriptors left: the next one is to be answered
                if not self._closing:
                    time.sleep(ACCEPT_AGAIN_S)
                continue
            self._slots.acquire()
            try:
                threading.Thread(target=self._answer, args=(connection,), name="control-call", daemon=True).start()
            except RuntimeError:  # the system has no room for another thread
                connection.close()
                self._slots.release()

    def _answer(self, connection: socket.socket) -> None:
        try:
            with connection:
                connection.settimeout(READ_WITHIN_S)
                is_ours = self._is_from_our_user(connection)
                # Read in any case: one who is refused while still sending would see a broken pipe, not the reason.
                try:
                    line = _read_line(connection)
                except OSError:  # it said nothing for so long
                    line = b""
                if not is_ours:
                    reply: Reply = {"error": "this supervisor belongs to another user"}
                else:
                    reply = self._reply_to(line)
                with contextlib.suppress(OSError):
                    connection.sendall(json.dumps(redact_data(reply), default=str).encode() + b"\n")
        finally:
            self._slots.release()

    def _is_from_our_user(self, connection: socket.socket) -> bool:
        return may_speak(connection) if _sockets is unix_sockets else token_sockets.has_token(connection, self.path)

    def _reply_to(self, line: bytes) -> Reply:
        try:
            request = json.loads(line)
        except ValueError, RecursionError:
            return {"error": "the request is not a line of JSON"}
        if not isinstance(request, dict):
            return {"error": "the request is not a JSON object"}
        try:
            return self._handle(request)
        except Exception as error:  # whatever a request causes, the run goes on
            return {"error": str(error) or type(error).__name__}


def ask(run: RunDirectory, request: Request, timeout_s: float = 60.0) -> Reply:
    """Send one request to the supervisor of `run`. Errors: ControlError, also when it answered with an error."""
    try:
        with _sockets.connect(run.file(CONTROL_SOCKET), timeout_s) as connection:
            connection.sendall(json.dumps(request).encode() + b"\n")
            line = _read_line(connection)
    except PermissionError as error:
        raise ControlError(f"the supervisor of {run.path} belongs to another user") from error
    except TimeoutError as error:
        raise ControlError(f"the supervisor of {run.path} did not answer within {timeout_s:g} s") from error
    except OSError as error:
        raise ControlError(
            f"no supervisor runs in {run.path}; start one with `swarmproof up` or `swarmproof run PLAN`"
        ) from error
    try:
        reply = json.loads(line)
    except ValueError as error:
        raise ControlError(f"the supervisor of {run.path} ended before it answered") from error
    if not isinstance(reply, dict):
        raise ControlError(f"the supervisor of {run.path} did not answer with a JSON object")
    if "error" in reply:
        raise ControlError(str(reply["error"]))
    return reply


def find_run(path: Path | None, root: Path) -> RunDirectory:
    """The run directory to talk to: `path`, or the newest under `root` with a supervisor. Errors: ControlError.

    `latest` is not enough: a plain Locust run beside `swarmproof up` is newer, and has no supervisor.
    """
    if path is None:
        for run in _supervised_runs(root):
            with contextlib.suppress(OSError), _sockets.connect(run.file(CONTROL_SOCKET), READ_WITHIN_S):
                return run
    chosen = follow_latest(path or root / LATEST)
    if not chosen.is_dir():
        where = f"{chosen}" if path else f"{root}/"
        raise ControlError(
            f"there is no run in {where}; start one with `swarmproof up` or name its directory with --run"
        )
    return RunDirectory(chosen.resolve())


def _supervised_runs(root: Path) -> list[RunDirectory]:
    """The runs under `root` that have a control socket, the newest first."""
    created = {}
    for folder in root.glob("*"):
        with contextlib.suppress(OSError):
            created[folder.resolve()] = (folder / CONTROL_SOCKET).lstat().st_mtime
    return [RunDirectory(folder) for folder in sorted(created, key=created.__getitem__, reverse=True)]


def may_speak(connection: socket.socket) -> bool:
    """Whether our own user (or root) is at the other end."""
    if not hasattr(socket, "SO_PEERCRED"):
        return True  # the file mode alone
    credentials = connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, struct.calcsize("3i"))
    _, uid, _ = struct.unpack("3i", credentials)
    return bool(uid in (os.getuid(), 0))


def _read_line(connection: socket.socket) -> bytes:
    with contextlib.suppress(ConnectionError), connection.makefile("rb") as stream:
        return stream.readline(MAX_LINE_BYTES)
    return b""
