"""The connection to one agent, which keeps its lease renewed."""

import json
import threading
import time
from contextlib import suppress
from typing import Any, Final

from swarmproof.systems.kubernetes.agent.container import Containers, Program
from swarmproof.systems.kubernetes.agent.inside.lease import LEASE_S
from swarmproof.targets.kubernetes_api import Object
from swarmproof.targets.kubernetes_api.channel import STDERR, STDOUT
from swarmproof.targets.network.remote_program import sources_of
from swarmproof.targets.runtime.errors import TargetError

_RENEW_EVERY_S: Final = 2.0
_ERROR_BYTES: Final = 2000
_MAX_REPLY_BYTES: Final = 1 << 20


class Agent:
    """A running program in a pod. Once a request has failed, all do. Errors: TargetError."""

    def __init__(self, containers: Containers, pod: Object, program: Program, argument: str, beside: str = "") -> None:
        self._title = f"the {program.name} agent in the pod {pod['metadata']['name']}"
        name = containers.start(pod, program, argument, beside)
        streams = {"container": name, "stdin": True, "stdout": True, "stderr": True}
        self._channel = containers.namespace.connect(pod["metadata"]["name"], "attach", streams)
        self._channel.set_timeout(LEASE_S)
        self._lock, self._closed = threading.Lock(), threading.Event()
        #: Why it is of no use any more; empty while it works.
        self.failure = ""
        self.has_expired = False
        #: The monotonic time at which it last answered, and so its faults were last known to be in force.
        self.answered_s = time.monotonic()
        self.ask(sources_of(program.modules))
        threading.Thread(target=self._renew, args=(containers.closed,), name="agent lease", daemon=True).start()

    def ask(self, request: object) -> Any:
        with self._lock:
            if not self.failure:
                try:
                    return self._exchange(request)
                except (TargetError, OSError, ValueError, KeyError) as error:
                    self.has_expired = time.monotonic() - self.answered_s >= LEASE_S
                    why = f"its lease of {LEASE_S:g} s ran out" if self.has_expired else str(error)
                    self.failure = f"{self._title} has stopped working: {why}"
                    self.close()
            raise TargetError(self.failure)

    def works(self) -> bool:
        with suppress(TargetError):
            self.ask(None)
        return not self.failure

    def lasted(self, began_s: float) -> str:
        """For the message about a fault that began at this monotonic time, and ended with the agent."""
        return f"last confirmed after {max(self.answered_s - began_s, 0):.1f} s"

    def close(self) -> None:
        """The agent then undoes its faults and exits."""
        self.failure = self.failure or f"{self._title} has been closed"
        self._closed.set()
        self._channel.close()

    def _exchange(self, request: object) -> Any:
        self._channel.send(json.dumps(request).encode() + b"\n")
        reply = errors = b""
        while not reply.endswith(b"\n"):
            if len(reply) > _MAX_REPLY_BYTES or (received := self._channel.receive()) is None:
                last_line = errors.decode(errors="replace").strip().rpartition("\n")[2]
                raise TargetError(last_line or "it has exited, or the connection to it was lost")
            if received[0] == STDOUT:
                reply += received[1]
            elif received[0] == STDERR:
                errors = (errors + received[1])[-_ERROR_BYTES:]
        answer = json.loads(reply)
        if "error" in answer:
            raise TargetError(answer["error"])
        self.answered_s = time.monotonic()
        return answer["result"]

    def _renew(self, run_ended: threading.Event) -> None:
        while not self._closed.wait(_RENEW_EVERY_S) and not run_ended.is_set() and self.works():
            pass
        self.close()
