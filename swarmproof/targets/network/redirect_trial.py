"""Whether this machine can redirect ports. A process tries it, since sandboxes refuse different steps."""

import functools
import socket
import subprocess
import tempfile
from typing import Final

from swarmproof.targets.runtime.guard import HAS_KEEPERS, SCRIPT_PYTHON, Guard
from swarmproof.targets.runtime.sockets.redirects import Redirect

_WITHIN_S: Final = 60.0
_CLIENT: Final = """
import socket, sys
client = socket.socket()
client.connect(("127.0.0.1", int(sys.argv[1])))
sys.exit(None if client.getpeername()[1] == int(sys.argv[2]) else "the connection was not redirected")
"""


@functools.cache
def why_unavailable() -> str | None:
    """What fails; None if redirects work."""
    if not HAS_KEEPERS:
        return "that needs Linux"
    with (
        socket.create_server(("127.0.0.1", 0)) as named,
        socket.create_server(("127.0.0.1", 0)) as reached,
        tempfile.TemporaryFile() as output,
        Guard() as guard,
    ):
        ports = named.getsockname()[1], reached.getsockname()[1]
        guard.redirects.append(Redirect("tcp", "", *ports))
        trial = guard.spawn([*SCRIPT_PYTHON, "-c", _CLIENT, *map(str, ports)], output=output)
        try:
            trial.wait(_WITHIN_S)
        except subprocess.TimeoutExpired:
            return f"a trial took more than {_WITHIN_S:g} s"
        if trial.poll() == 0:
            return None
        output.seek(0)
        reason = output.read().decode("utf-8", "replace").strip().rpartition("\n")[2]
    return f"a trial failed: {reason.removeprefix(f'cannot start {SCRIPT_PYTHON[0]}: ') or 'its process was killed'}"
