"""A Locust worker in a pod, with the part of `ChildProcess` that the launcher uses."""

import signal
import threading
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from swarmproof.core.redaction.logs import read_tail
from swarmproof.load.fleet.joining.files import Bundle
from swarmproof.load.startup.jobs import COPY_VARIABLE, LOCUST_PROGRAM, POD_VARIABLE
from swarmproof.supervisor.launcher.pods.agent import FILES
from swarmproof.supervisor.launcher.pods.session import AgentConnection
from swarmproof.targets.runtime.process import LOG_NAME, TAIL_BYTES
from swarmproof.targets.runtime.sockets.loopback import LOOPBACK

#: The pod normally reports a kill at once.
_KILL_WITHIN_S: Final = 3.0


class PodWorker:
    """`on_end` is called from another thread when the worker or its pod has ended."""

    def __init__(
        self,
        directory: Path,
        bundle: Bundle,
        session: AgentConnection,
        why_stopped: Callable[[str], str],
        *,
        env: Mapping[str, str],
        master_port: int,
        on_end: Callable[[PodWorker], None],
    ) -> None:
        self.name, self.pod, self.log_path = directory.name, session.pod, directory / LOG_NAME
        #: None while it runs, and if the connection to its pod ended first.
        self.exit_code: int | None = None
        self._bundle, self._session, self._why_stopped = bundle, session, why_stopped
        self._env, self._master_port, self._on_end = env, master_port, on_end
        self._pod_reason = ""
        self._is_started = self._is_stopping = False
        self._has_exited = threading.Event()

    def start(self) -> None:
        bundle = self._bundle
        self.log_path.parent.mkdir(parents=True, exist_ok=True)
        self.log_path.touch()
        start = {
            "arguments": ["-P", "-m", LOCUST_PROGRAM, "--worker", "--master-host", LOOPBACK],
            "locustfiles": bundle.locustfiles,
            "env": {**self._env, POD_VARIABLE: self.pod, COPY_VARIABLE: FILES},
            "cwd": bundle.cwd,
            "path": bundle.import_path,
        }
        self._is_started = True
        self._session.start_worker(start, self._master_port, self._write_log, self._on_exit)

    def wait_for_exit(self, timeout_s: float | None = None) -> bool:
        return not self._is_started or self._has_exited.wait(timeout_s)

    def stop(self, timeout_s: float = _KILL_WITHIN_S) -> None:
        """End the worker. Its pod stays, because the final reads may go through it."""
        self._is_stopping = True
        for number, within_s in ((signal.SIGTERM, timeout_s), (signal.SIGKILL, _KILL_WITHIN_S)):
            if not self.wait_for_exit(0):
                self._session.signal_worker(number)
                self.wait_for_exit(within_s)
        if not self.wait_for_exit(0):
            self._session.close()

    def describe_end(self) -> str:
        """Why it has ended, as a clause."""
        if self._pod_reason:
            return f"the pod {self.pod} {self._pod_reason}"
        if self.exit_code is None:
            return f"the connection to the pod {self.pod} was lost"
        how = f"was killed by signal {-self.exit_code}" if self.exit_code < 0 else f"exited with code {self.exit_code}"
        return f"the worker in the pod {self.pod} {how}"

    def last_lines(self, count: int) -> Sequence[str]:
        """The last lines of its log, without secrets."""
        with suppress(OSError), self.log_path.open("rb") as log:
            return read_tail(log, TAIL_BYTES).splitlines()[-count:]
        return []

    def _write_log(self, data: bytes) -> None:
        with suppress(OSError), self.log_path.open("ab") as log:  # the records report a full disk
            log.write(data)

    def _on_exit(self, code: int | None) -> None:
        self.exit_code = code
        if code in (None, -signal.SIGKILL) and not self._is_stopping:
            self._session.close()  # Kubernetes reports an OOM kill only when the container has ended
            # A container that has merely ended did so because of the lost connection or worker.
            self._pod_reason = self._why_stopped(self.pod)
        try:
            self._on_end(self)
        finally:
            self._has_exited.set()
