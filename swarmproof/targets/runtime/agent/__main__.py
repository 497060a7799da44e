"""Runs a server, and lets the supervisor that holds the lease signal and restart it.

    python -m swarmproof.targets.runtime.agent HOST COMMAND ...

Without a supervisor, it only passes on the server's output, SIGTERM and the exit code. When a supervisor ends, the
agent undoes what that has left behind: the server runs again, with its original arguments.
"""

import hmac
import secrets
import sys
import threading
import time
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from signal import Signals
from typing import IO, Final

from swarmproof.targets.runtime.agent.folder import AgentFolder, read_secret
from swarmproof.targets.runtime.control import ControlError, ControlServer, Reply, Request
from swarmproof.targets.runtime.ending import Terminated, undisturbed
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.process import SCAN_BYTES, ChildProcess
from swarmproof.targets.runtime.program import run_as_program

_POLL_S: Final = 0.1
#: How long `wait` blocks. The supervisor asks again.
_WAIT_S: Final = 5.0


class Agent:
    """`handle` is called from the threads of the control socket."""

    def __init__(self, folder: AgentFolder, command: Sequence[str], secret: str, guard: Guard) -> None:
        self._folder, self._command, self._secret = folder, list(command), secret.encode()
        self.server = ChildProcess(folder.path.name, command, directory=folder.path, guard=guard)
        self._lock = threading.Lock()
        #: Identifies one start of the server. Process ids repeat when a container is restarted.
        self._start_id = ""
        self._log_offset_bytes = 0
        self._must_restore = True
        self._is_leaving = False

    def restore(self) -> bool:
        """Undo the changes of a supervisor that has ended. Returns False if the server has exited without one."""
        with self._lock:
            if self._folder.is_leased():
                self._must_restore = True
            elif self._must_restore:
                self._must_restore = False
                self._run(self._command)
            elif self.server.pid is None:
                return False
        return True

    def leave(self) -> None:
        """Stop the server. From now on, the supervisor is told that the agent has ended."""
        with self._lock:
            self._is_leaving = True
        self.server.stop()

    def handle(self, request: Request) -> Reply:
        if not hmac.compare_digest(str(request.get("secret")).encode(errors="replace"), self._secret):
            raise ControlError("the request does not have the stack's secret")
        if request.get("command") == "wait" and request.get("start_id") == self._start_id:
            self.server.wait_for_exit(_WAIT_S)
        with self._lock:
            # A paused container gets its requests late, when their sender has given up.
            if self._is_leaving or time.monotonic() > request["deadline_s"]:
                return {"is_gone": self._is_leaving}
            if not self._folder.is_leased():
                raise ControlError("the sender of the request does not hold the lease")
            self._must_restore = True
            if request["command"] == "start":
                self._run([*self._command, *map(str, request["arguments"])])
                return {"start_id": self._start_id, "pid": self.server.pid, "log_offset": self._log_offset_bytes}
            if request["start_id"] != self._start_id:
                return {"is_gone": True}
            return {"result": self._execute(request)}

    def _execute(self, request: Request) -> object:
        server = self.server
        match request["command"]:
            case "wait":
                return None if server.pid else [server.exit_code, server.describe_end()]
            case "signal" | "signal_main" as command:
                send = server.signal if command == "signal" else server.signal_main
                return send(Signals(request["number"]))
            case "delivery_of":
                return server.delivery_of(Signals(request["number"])).value
            case "kill_child":
                return server.kill_child(int(request["pid"]))
            case "pause" | "resume" | "is_stopped_by_kernel" | "family" | "usage" as command:
                return getattr(server, command)()
            case unknown:
                raise ControlError(f"there is no command {unknown!r}")

    def _run(self, command: list[str]) -> None:
        """Make the server run with this command line. One that already does is only resumed."""
        server = self.server
        server.resume()
        if server.command != command:
            server.stop()
        if server.pid is None:
            server.command = command
            self._start_id, self._log_offset_bytes = secrets.token_hex(8), server.log_path.stat().st_size
            server.start()


def _show_new(log: IO[bytes]) -> None:
    while data := log.read(SCAN_BYTES):
        with suppress(OSError):  # the server must not end because nobody reads our output
            sys.stdout.buffer.write(data)
            sys.stdout.buffer.flush()


def _serve() -> None:
    if len(sys.argv) < 3:
        raise TargetError("usage: python -m swarmproof.targets.runtime.agent HOST COMMAND ...")
    folder, secret = AgentFolder.of(sys.argv[1]), read_secret()
    folder.path.mkdir(0o700, parents=True, exist_ok=True)
    with ExitStack() as stack:
        if (claim := folder.claim()) is None:
            raise TargetError(f"another agent is running in {folder.path}")
        stack.enter_context(claim)
        agent = Agent(folder, sys.argv[2:], secret, stack.enter_context(Guard()))
        log = stack.enter_context(agent.server.log_path.open("a+b"))
        if not folder.is_leased():  # a supervisor keeps positions in the log
            log.truncate(0)
            log.seek(0)
        control = ControlServer(folder, agent.handle, is_shared=True)
        try:
            while agent.restore():
                _show_new(log)
                time.sleep(_POLL_S)
        except KeyboardInterrupt, Terminated:
            pass
        finally:
            with undisturbed():
                agent.leave()
                control.close()
                _show_new(log)
    code = agent.server.exit_code or 0
    sys.exit(128 - code if code < 0 else code)


if __name__ == "__main__":
    run_as_program(_serve)
