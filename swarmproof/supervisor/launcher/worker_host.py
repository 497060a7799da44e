"""`swarmproof worker`: waits for a master, fetches its script, and runs Locust workers for it.

Every run gets new processes and a new folder, so nothing of one script reaches the next.
"""

import io
import os
import signal
import sys
import time
import zipfile
import zlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NamedTuple

from swarmproof.core.fleet_key import KEY_VARIABLE, fleet_key, key_environment
from swarmproof.load.fleet.joining.address import MasterAddress
from swarmproof.load.fleet.joining.archive import locate, unpack, within
from swarmproof.load.fleet.joining.curve import find_master
from swarmproof.load.fleet.joining.download import connection_to
from swarmproof.load.fleet.joining.messages import MASTER_VARIABLE, BundleListing, Offer
from swarmproof.load.fleet.joining.notices import MAX_PEER_CHARS
from swarmproof.load.fleet.joining.scripts import digest_of
from swarmproof.load.startup.jobs import COPY_VARIABLE, LOCUST_PROGRAM
from swarmproof.records.plain_text import printable
from swarmproof.supervisor.launcher.worker_folder import private_folder, remove_abandoned_folders
from swarmproof.targets.runtime.ending import Terminated, handling, terminating_signals
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.own_python import own_environment, own_program
from swarmproof.targets.runtime.tree import ProcessTree

_RETRY_S: Final = 1.0
_POLL_S: Final = 0.2
_PACKAGE: Final = str(Path(__file__).parents[2])


class _Script(NamedTuple):
    locustfiles: Sequence[str]
    import_path: Sequence[str] = ()
    cwd: Path | None = None
    env: Mapping[str, str] = {}


@dataclass(frozen=True)
class WorkerHost:
    master: MasterAddress
    processes: int
    #: This machine's locustfiles; empty to run the master's.
    locustfiles: Sequence[Path]
    #: Further arguments for Locust.
    arguments: Sequence[str]
    say: Callable[[str], None]

    def serve(self, *, stays: bool) -> None:
        """Work for one run, or for one after the other. Raises TargetError or FleetKeyError."""
        remove_abandoned_folders()
        finished = ""
        while True:
            address, offer, archive = self._wait_for_offer(finished)
            finished = offer["master"]
            try:
                self._work(address, offer, archive)
            except TargetError as error:
                if not stays:
                    raise
                self.say(f"error: {error}")
            if not stays:
                return

    def _wait_for_offer(self, finished: str) -> tuple[MasterAddress, Offer, bytes]:
        key, shown = fleet_key(), set[str]()
        while True:
            try:
                address = find_master(self.master, key)
                with connection_to(address, key) as connection:
                    offer = connection.offer(finished, wants_files=not self.locustfiles)
                    return address, offer, connection.archive(offer)
            except OSError as error:
                if (reason := error.strerror or str(error)) not in shown:
                    shown.add(reason)
                    self.say(f"waiting for {'the next run' if finished else 'the master'} at {self.master} ({reason})")
            time.sleep(_RETRY_S)

    def _work(self, address: MasterAddress, offer: Offer, archive: bytes) -> None:
        if offer["refusal"]:
            raise TargetError(f"the master refused this worker: {printable(offer['refusal'][:MAX_PEER_CHARS])}")
        key = fleet_key()
        channel = "encrypted" if key else f"without {KEY_VARIABLE}: not encrypted, and no modules or data are sent"
        self.say(f"joining the run at {self.master} ({channel})")

        def report(problem: str) -> None:  # the master may still be waiting for this worker
            with connection_to(address, key) as connection:
                connection.report_failure(offer["master"], problem)

        with Guard() as guard, private_folder(guard) as folder:
            script = _Script([str(file) for file in self.locustfiles])
            if not self.locustfiles:
                try:
                    script = self._unpack(offer["files"], archive, str(folder / "files"))
                except (OSError, ValueError, zipfile.BadZipFile, zlib.error) as error:
                    report(problem := f"cannot unpack the master's files: {error}")
                    raise TargetError(problem) from error
            # A master that is not authenticated must not choose variables such as LD_PRELOAD.
            env = {**(offer["env"] if key else {}), MASTER_VARIABLE: offer["master"], "TMPDIR": str(folder)}
            workers = [self._start(guard, address, script, env) for _ in range(self.processes)]
            try:
                _wait_for(workers, report)
            except KeyboardInterrupt, Terminated:
                _stop(workers)
                raise

    def _unpack(self, files: BundleListing, archive: bytes, root: str) -> _Script:
        unpack(io.BytesIO(archive), root)
        locustfiles = [locate(file, root, _PACKAGE) for file in files["locustfiles"]]
        import_path = [within(root, folder) for folder in files["import_path"]]
        os.makedirs(cwd := within(root, files["cwd"]), exist_ok=True)
        if fleet_key():
            return _Script(locustfiles, import_path, Path(cwd), {COPY_VARIABLE: root})
        return self._in_local_project(locustfiles, root, cwd)

    def _in_local_project(self, sent: Sequence[str], root: str, cwd: str) -> _Script:
        """Without a key, modules and data are this machine's. An equal local locustfile finds those beside it."""
        locustfiles, import_path = [], []
        for file in sent:
            local = Path(os.path.relpath(file, cwd) if file.startswith(root) else file)
            is_equal = local.is_file() and digest_of(local) == digest_of(Path(file))
            locustfiles.append(os.path.abspath(local) if is_equal else file)
            if local.is_file() and not is_equal:
                self.say(printable(f"{local} differs from the master's, which runs instead"))
                import_path.append(os.path.abspath(local.parent))
        return _Script(locustfiles, import_path)

    def _start(self, guard: Guard, address: MasterAddress, script: _Script, env: Mapping[str, str]) -> ProcessTree:
        role = ["--worker", "--master-host", address.host, "--master-port", str(address.port)]
        role += ["--processes", "0", "--exit-code-on-error", "0"]  # the master judges failed requests
        command = own_program(LOCUST_PROGRAM, "-f", ",".join(script.locustfiles), *self.arguments, *role)
        variables = {**env, **script.env, **key_environment()}
        if path := [*script.import_path, *filter(None, os.environ.get("PYTHONPATH", "").split(os.pathsep))]:
            variables["PYTHONPATH"] = os.pathsep.join(map(os.path.abspath, path))
        variables |= own_environment(variables)
        return guard.spawn(command, output=sys.stderr.fileno(), env=variables, cwd=script.cwd)


def _wait_for(workers: Sequence[ProcessTree], report: Callable[[str], None]) -> None:
    """Report the first failure at once, and raise it as TargetError when all workers have ended."""
    problem, is_running = "", True
    while is_running:
        time.sleep(_POLL_S)
        codes = [worker.poll() for worker in workers]
        is_running = None in codes
        if not problem and (code := next(filter(None, codes), 0)):
            report(problem := f"Locust was killed by signal {-code}" if code < 0 else f"Locust exited with code {code}")
    if problem:
        raise TargetError(problem)


def _stop(workers: Sequence[ProcessTree]) -> None:
    """Let them send their last records. Only Ctrl-C interrupts that, since `timeout` sends its SIGTERM twice."""
    with handling(terminating_signals(), signal.SIG_IGN):
        for worker in workers:
            if worker.poll() is None:
                worker.signal_main(signal.SIGTERM)
        for worker in workers:
            worker.wait()
