"""One process of a command."""

import time
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import closing, suppress
from pathlib import Path

from swarmproof.systems.command.binding import loopback_only_ports
from swarmproof.systems.command.readiness import (
    AnswerProbe,
    AnswerReady,
    HttpReady,
    LogReady,
    Ready,
    RunningReady,
    TcpReady,
)
from swarmproof.targets.base import LOOPBACK, Context, Member
from swarmproof.targets.disks import check_disk
from swarmproof.targets.originals import Originals
from swarmproof.targets.runtime.errors import TargetNotStarted
from swarmproof.targets.runtime.node import FailedProbe
from swarmproof.targets.runtime.process import describe_ending
from swarmproof.targets.runtime.sockets.loopback import probe_port
from swarmproof.targets.runtime.sockets.ports import require_free

#: A program may open its loopback listener before the others.
_BOUND_WITHIN_S = 3.0
#: A restart may have data to recover, and competes with the load.
_RESTART_WITHIN_S = 120.0


class CommandMember(Member):
    """The process of the command."""

    has_unknown_children = True

    def __init__(
        self,
        name: str,
        command: Sequence[str],
        ready: Ready,
        around: Context,
        *,
        env: Mapping[str, str] | None,
        cwd: Path | None,
        ready_within_s: float,
        data: Path | None,
        port: int | None = None,
        probes_itself: bool = True,
        shared_ports: Collection[int] = (),
    ) -> None:
        """`shared_ports`: those besides `port` to which other nodes connect."""
        self.name = name
        self.host = around.host_of(name)
        self._hub = around.hub
        self._shared_ports = {*shared_ports, *([port] if port else [])}
        self._hidden_since: float | None = None
        self._probed = (ready.host, ready.port) if probes_itself and isinstance(ready, TcpReady | HttpReady) else None
        #: Where it listens, if that is known.
        self.endpoint = self._probed or ((self.host, port) if port is not None else None)
        if self._hub is not None and self.endpoint:
            self.endpoint = (self.host, self.endpoint[1])
        self._data = data
        self._ready = ready
        self._ready_within_s, self._load_can_wait = ready_within_s, around.load_can_wait
        self.process = around.member_node(name, command, env=env, cwd=cwd)
        if data is not None and not data.resolve().is_relative_to(around.nodes_dir.resolve()):
            self.originals = Originals(data, around.nodes_dir / name)

    @property
    def data(self) -> Path | None:
        return self._data

    def require_free_port(self) -> None:
        """Another program there would pass the probe. Errors: TargetNotStarted."""
        if self._probed and self._hub is None:
            require_free(self.name, self._probed[1], self._probed[0])

    def start(self, timeout_s: float | None = None) -> None:
        self.launch()
        self.wait_until_ready(timeout_s)

    def launch(self) -> None:
        check_disk(self)
        self._hidden_since = None
        self.process.start()

    def wait_until_ready(self, timeout_s: float | None = None) -> None:
        within_s, key = (_RESTART_WITHIN_S, "") if self._load_can_wait() else (self._ready_within_s, "ready_within")
        if timeout_s is not None:
            within_s, key = timeout_s, ""
        if isinstance(self._ready, RunningReady):
            self.process.wait_for_exit(min(self._ready.for_s, within_s))
            self.process.wait_until(self.answers, within_s, "keep running")
        elif isinstance(self._ready, LogReady):
            self.process.wait_for_line(self._ready.pattern, within_s, key)
        elif isinstance(self._ready, HttpReady):
            asked = f"http://{self._ready.host}:{self._ready.port}{self._ready.path}"
            self.process.wait_until(self._is_ready, within_s, f"answer GET {asked} with a status below 400", key)
        elif isinstance(self._ready, AnswerReady):
            with closing(AnswerProbe(*self._ready)) as probe:
                what = f"answer an HTTP request on port {self._ready.port}"
                self.process.wait_until(lambda: self._is_reachable() and self._probe(probe), within_s, what, key)
        else:
            self.process.wait_until(self._is_ready, within_s, f"accept connections on port {self._ready.port}", key)
        if self._hub is not None:
            self.process.wait_until(self._is_reachable, 2 * _BOUND_WITHIN_S, "listen on {host}")

    def _is_ready(self) -> bool | FailedProbe:
        return self._is_reachable() and self._probe(self._passes_probe)

    def _is_reachable(self) -> bool:
        """Errors: TargetNotStarted if it keeps listening only on the loopback interface of its namespace."""
        pid = self.process.pid if self._hub is not None else None
        if not pid or not (hidden := loopback_only_ports(pid) & self._shared_ports):
            self._hidden_since = None
            return True
        self._hidden_since = self._hidden_since or time.monotonic()
        if time.monotonic() - self._hidden_since < min(_BOUND_WITHIN_S, self._ready_within_s / 2):
            return False
        log = describe_ending(self.process, 1)
        raise TargetNotStarted(
            f"{self.name} listens only on {LOOPBACK}:{min(hidden)}, which cannot be reached from outside its network "
            f"namespace; make it listen on {{host}} or 0.0.0.0; {log}"
        )

    def answers(self) -> bool:
        return bool(self._probe(self._passes_probe))

    def _probe(self, probe: Callable[[], bool | FailedProbe]) -> bool | FailedProbe:
        if self._hub is None or self._probed is None:
            return probe()
        # Faults do not affect PROBES. A probe of 127.0.0.1 means the program's own loopback interface.
        with suppress(OSError), self._hub.inside(self._hub.PROBES if self._probed[0] == self.host else self.name):
            return probe()
        return False

    def _passes_probe(self) -> bool | FailedProbe:
        if isinstance(self._ready, HttpReady):
            return self._ready.probe()
        if isinstance(self._ready, TcpReady):
            return probe_port(self._ready.host, self._ready.port)
        return self.process.pid is not None
