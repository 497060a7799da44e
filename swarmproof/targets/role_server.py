"""Serves the roles of a cluster's nodes to the supervisor: a line with a node's number gets a line of JSON.

As a program it runs the plan's `leader` command. The guard then has one process to watch, not one for each call.
"""

import json
import os
import re
import signal
import socket
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Final, NamedTuple

#: The environment variable with the process's task, as JSON. Unlike arguments, it is hidden from other users.
TASK: Final = "SWARMPROOF_ROLES"
#: Port 0: it has no way to learn the roles.
READY_LINE: Final = re.compile(r"serving roles on port (\d+)\.")
COMMAND_WITHIN_S: Final = 5.0
DETAIL_CHARS: Final = 300
#: More than is shown: only the supervisor knows the secrets, and it shortens the line after it has hidden them.
_OUTPUT_BYTES: Final = 4096
_MAX_REST_S: Final = 1.0
_CANNOT_RUN: Final = (126, 127)


class RoleAnswer(NamedTuple):
    standing: tuple[bool, int, int, bool] | None
    detail: str = ""
    is_broken: bool = False
    rest_s: float = 0.0  # before the next request


def serve(nodes: Sequence[Callable[[], RoleAnswer]]) -> None:
    """Runs until the process is ended."""
    by_line = {b"%d\n" % number: (ask, threading.Lock()) for number, ask in enumerate(nodes, 1)}

    def converse(connection: socket.socket) -> None:
        with suppress(OSError), connection, connection.makefile("rb") as lines:
            while node := by_line.get(lines.readline(8)):
                ask, lock = node
                with lock:
                    connection.sendall(json.dumps(ask()).encode() + b"\n")

    with socket.create_server(("127.0.0.1", 0)) as server:
        os.write(1, b"serving roles on port %d.\n" % (server.getsockname()[1] if nodes else 0))
        while True:
            threading.Thread(target=converse, args=(server.accept()[0],), daemon=True).start()


def _run(command: Sequence[str], env: Mapping[str, str], nodes: int) -> RoleAnswer:
    began = time.monotonic()
    with tempfile.TemporaryFile() as output:
        try:
            process = subprocess.Popen(command, stdout=output, stderr=output, env=os.environ | env, process_group=0)
        except OSError as error:
            return RoleAnswer(None, f"cannot run {command[0]}: {error.strerror}", is_broken=True)
        try:
            code = process.wait(COMMAND_WITHIN_S)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()
            return RoleAnswer(None, f"the command did not finish within {COMMAND_WITHIN_S:g} s")
        output.seek(max(0, output.seek(0, os.SEEK_END) - _OUTPUT_BYTES))
        last = output.read(_OUTPUT_BYTES).decode("utf-8", "replace").strip().splitlines()[-1:]
    rest_s = min((time.monotonic() - began) * nodes, _MAX_REST_S)  # leaves the processor to the system under test
    return RoleAnswer((code == 0, 0, 0, True), ": ".join([f"exit code {code}", *last]), code in _CANNOT_RUN, rest_s)


if __name__ == "__main__":
    commands = json.loads(os.environ.pop(TASK))
    serve([partial(_run, command, env, len(commands)) for command, env in commands])
