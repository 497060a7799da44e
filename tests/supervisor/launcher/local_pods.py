"""A worker's pod as two local processes. As a program, it is `swarmproof` with one such pod in place of a cluster."""

import secrets
import socket
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from unittest import mock

from swarmproof.supervisor.launcher.pods import agent, job, manifest, worker
from swarmproof.targets.kubernetes_api import ApiUnreachable
from swarmproof.targets.kubernetes_api.channel import STDOUT
from swarmproof.targets.kubernetes_api.shared_socket import SharedSocket


class LocalPod:
    """It is also the `Channel` of an `exec`. The agent gets a private folder and socket, as it has in a pod."""

    def __init__(self, folder: Path, command: Sequence[str], python: str = sys.executable) -> None:
        name = secrets.token_hex(8)
        main = manifest.MAIN.replace(agent.MAIN_SOCKET[1:], name)
        private = f"vars(module).update(SCRATCH='{folder}', FILES='{folder}/files', MAIN_SOCKET=chr(0) + '{name}')"
        program = command[-1].replace("module.main()", f"{private}; module.main()")
        ours, theirs = socket.socketpair()
        self.main = subprocess.Popen([python, "-Sc", main, "60"])
        with theirs:
            self.agent = subprocess.Popen([python, *command[1:-1], program], stdin=theirs, stdout=theirs)
        self._socket = SharedSocket(ours)
        self.set_timeout, self.close = self._socket.settimeout, self._socket.close

    def send(self, data: bytes) -> None:
        try:
            while data:
                data = data[self._socket.send(data) :]
        except OSError as error:
            raise ApiUnreachable(str(error)) from error

    def receive(self) -> tuple[int, bytes] | None:
        with suppress(ConnectionError):
            return (STDOUT, data) if (data := self._socket.recv(65536)) else None
        return None


def main() -> None:
    from swarmproof.commands import cli
    from swarmproof.supervisor import pod_workers

    folder = Path(sys.argv.pop(1))
    worker.FILES = f"{folder}/files"
    pod_workers.is_this_machine = lambda name: False
    pod_workers.Cluster = mock.Mock()
    namespace = pod_workers.Cluster().namespace()
    namespace.missing_permissions.return_value = []
    namespace.execute = lambda pod, container, command: LocalPod(folder, command)
    job.status.PodWatch = mock.Mock()
    job.WorkerJob._running_pods = lambda *_: ["workers-0-local"]
    cli.main()


if __name__ == "__main__":
    main()
