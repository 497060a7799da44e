"""One process of a command."""

from collections.abc import Mapping, Sequence
from pathlib import Path

from swarmproof.runtime.ports import require_free
from swarmproof.systems.command.readiness import HttpReady, LogReady, Ready, RunningReady, TcpReady
from swarmproof.targets.base import LOOPBACK, Context, Member, accepts
from swarmproof.targets.disks import check_disk


class CommandMember(Member):
    """The process of the command."""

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
    ) -> None:
        self.name = name
        self._probed = (ready.host, ready.port) if probes_itself and isinstance(ready, TcpReady | HttpReady) else None
        #: Where it listens, if that is known.
        self.endpoint = self._probed or ((LOOPBACK, port) if port is not None else None)
        self._data = data
        self._ready = ready
        self._ready_within_s = ready_within_s
        self.process = around.member_node(name, command, env=env, cwd=cwd)

    @property
    def data(self) -> Path | None:
        return self._data

    def require_free_port(self) -> None:
        """Another program there would pass the probe. Errors: TargetNotStarted."""
        if self._probed:
            require_free(self.name, self._probed[1], self._probed[0])

    def start(self, timeout_s: float | None = None) -> None:
        self.launch()
        self.wait_until_ready(timeout_s)

    def launch(self) -> None:
        check_disk(self)
        self.process.start()

    def wait_until_ready(self, timeout_s: float | None = None) -> None:
        within_s = self._ready_within_s if timeout_s is None else timeout_s
        if isinstance(self._ready, RunningReady):
            self.process.wait_for_exit(min(self._ready.for_s, within_s))
            self.process.wait_until(self.answers, within_s, "keep running")
        elif isinstance(self._ready, LogReady):
            self.process.wait_for_line(self._ready.pattern, within_s)
        elif isinstance(self._ready, HttpReady):
            asked = f"http://{self._ready.host}:{self._ready.port}{self._ready.path}"
            self.process.wait_until(self.answers, within_s, f"answer GET {asked} with a status below 400")
        else:
            self.process.wait_until(self.answers, within_s, f"accept connections on port {self._ready.port}")

    def answers(self) -> bool:
        if isinstance(self._ready, HttpReady):
            return self._ready.answers()
        if isinstance(self._ready, TcpReady):
            return accepts(self._ready.host, self._ready.port)
        return self.process.pid is not None
