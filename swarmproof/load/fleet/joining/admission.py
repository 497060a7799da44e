"""A master's side of joining: it answers `swarmproof worker`, and decides which workers Locust hears from."""

import os
import sys
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from swarmproof.core.fleet_key import key_environment
from swarmproof.load.control.environment_state import COMMANDER
from swarmproof.load.fleet.joining import messages
from swarmproof.load.fleet.joining.address import worker_command
from swarmproof.load.fleet.joining.messages import (
    AdmissionDecision,
    Introduction,
    OfferRequest,
    WorkerFailure,
    version_mismatch,
)
from swarmproof.load.fleet.joining.notices import MAX_PEER_CHARS, NOTICES
from swarmproof.load.fleet.joining.offers import Offers
from swarmproof.load.fleet.joining.scripts import ScriptMismatch, compare_scripts, describe_script
from swarmproof.load.fleet.joining.variables import MasterVariables
from swarmproof.load.locust_adapter.channel.arrivals import filter_worker_messages, refuse_worker
from swarmproof.load.locust_adapter.channel.master_messages import MessageFilter
from swarmproof.load.locust_adapter.environment.parts import options_of, runner_of
from swarmproof.load.locust_adapter.runners import master_of
from swarmproof.load.locust_adapter.startup import runs_locustfile
from swarmproof.load.options.own import is_planned
from swarmproof.load.startup.used_files import UsedFiles
from swarmproof.records.plain_text import printable
from swarmproof.records.run.load_kinds import DIFFERENT_FILES, DIFFERENT_SCRIPT
from swarmproof.records.run.observations import Observation, append_observation
from swarmproof.records.run_directory import RunDirectory

if TYPE_CHECKING:
    from locust.env import Environment

#: The version that workers in other languages report. `swarmproof worker` could not replace them.
_FOREIGN_WORKER: Final = -1


def admit_workers(needs_records: Callable[[Environment], bool]) -> None:
    """Call it once, as early as possible in the import of the locustfile."""
    start_folder, variables = Path.cwd(), MasterVariables()
    # Python cannot remove the hook of UsedFiles, so a process that may run users does not get it.
    is_master = "--master" in sys.argv or "LOCUST_MODE_MASTER" in os.environ
    used = UsedFiles() if is_master and key_environment() else None

    def filter_of(environment: Environment) -> MessageFilter:
        if runs_locustfile(environment):
            return Admission(environment, needs_records, start_folder, used, variables).allows
        # Locust would log an unknown message, and change its state to "stopped".
        return lambda _, message: bool(message.type != messages.INTRODUCTION)

    filter_worker_messages(filter_of)


class Admission:
    def __init__(
        self,
        environment: Environment,
        needs_records: Callable[[Environment], bool],
        start_folder: Path,
        used: UsedFiles | None,
        variables: MasterVariables | None = None,
    ) -> None:
        options = options_of(environment)
        NOTICES.is_supervised = is_planned(options)
        self._environment = environment
        self._needs_records = needs_records
        self._command = worker_command(options.master_bind_host, options.master_bind_port)
        self._script = describe_script(environment, start_folder)
        self._offers = Offers(environment, start_folder, used)
        self._variables = variables or MasterVariables()
        self._admitted: set[str] = set()
        self._refused: set[str] = set()
        self._mismatches: dict[str, ScriptMismatch] = {}
        #: The run directory and host of each mismatch that is in the records.
        self._recorded: set[tuple[Path, str, ScriptMismatch]] = set()

    def allows(self, worker: str, message: Any) -> bool:
        """Return whether Locust may handle a message."""
        if worker in self._admitted:
            if worker in self._mismatches and message.type == "spawning":
                self._record_mismatch(worker)
            if message.type == messages.MISSING_VARIABLES:
                if (run := self._run) and isinstance(message.data, list):
                    self._variables.record(run, printable(_host_of(worker)[:MAX_PEER_CHARS]), map(str, message.data))
                return False
            return bool(message.type != messages.INTRODUCTION)  # a waiting worker repeats it
        try:
            return self._allows_newcomer(worker, message.type, message.data)
        except KeyError, TypeError, ValueError, AttributeError:
            NOTICES.show(f"ignored an invalid message from {_host_of(worker)}; install the same swarmproof there")
            return False

    def _allows_newcomer(self, worker: str, kind: str, data: Any) -> bool:
        match kind:
            case messages.LOCUSTFILE if messages.OFFER in data:
                self._offer(worker, data[messages.OFFER])
            case messages.LOCUSTFILE:
                return True
            case messages.PIECE:
                self._send(worker, messages.PIECE, self._offers.piece(data))
            case messages.FAILURE:
                self._show_failure(data)
            case messages.INTRODUCTION:
                self._send(worker, messages.DECISION, self._decide(worker, data))
            case "client_ready" if worker not in self._refused:
                self._decide_without_introduction(worker, data)
                return worker in self._admitted
            case "heartbeat":  # it was refused, or still runs the users of an earlier master on this port
                self._send(worker, "quit", None)
        return False

    def _offer(self, worker: str, request: OfferRequest) -> None:
        if request["finished"] != self._offers.master_id:
            offer = self._offers.offer(request)
            if offer["refusal"]:
                NOTICES.show(f"a worker on {request['host']} was refused: {offer['refusal']}")
            self._send(worker, messages.OFFER, offer)

    def _show_failure(self, failure: WorkerFailure) -> None:
        if failure["master"] == self._offers.master_id:
            NOTICES.show(f"a worker on {failure['host']} has failed: {failure['problem']}; see its output")

    def _decide(self, worker: str, introduction: Introduction) -> AdmissionDecision:
        if other_version := version_mismatch("swarmproof", introduction["version"]):
            if self._needs_records(self._environment):
                return self._refuse(worker, other_version)
            return self._admit(worker, other_version)
        if introduction["master"] not in ("", self._offers.master_id):
            return self._refuse(worker, "it was prepared for an earlier run; start it again, or use --stay")
        other_locust = version_mismatch("locust", introduction["locust"])
        if not (mismatch := compare_scripts(self._script, introduction["script"])):
            return self._admit(worker, other_locust)
        if mismatch.is_other_version and introduction["master"]:
            return self._refuse(worker, f"{mismatch.text}; update it, or leave out -f to get the master's")
        self._mismatches[worker] = mismatch
        return self._admit(worker, other_locust, mismatch.text)

    def _decide_without_introduction(self, worker: str, version: object) -> None:
        if version == _FOREIGN_WORKER or not self._needs_records(self._environment):
            self._admit(worker)
            return
        reason = (
            "it would not be recorded, because it runs plain Locust or an older swarmproof; install swarmproof "
            f"{messages.version_of('swarmproof')} there, and start it with: {self._command}"
        )
        self._refuse(worker, reason)
        refuse_worker(master_of(self._environment), worker, f"the master refused this worker: {reason}")

    def _admit(self, worker: str, *warnings: str) -> AdmissionDecision:
        self._admitted.add(worker)
        decision = AdmissionDecision(refusal="", warnings=[warning for warning in warnings if warning])
        for warning in decision["warnings"]:
            NOTICES.show(f"a worker on {_host_of(worker)} joins, but {warning}")
        return decision

    def _refuse(self, worker: str, reason: str) -> AdmissionDecision:
        self._refused.add(worker)
        NOTICES.show(f"a worker on {_host_of(worker)} was refused: {reason}")
        return AdmissionDecision(refusal=reason, warnings=[])

    @property
    def _run(self) -> RunDirectory | None:
        """Workers can send messages before `init` has attached the extension."""
        commander = COMMANDER.get(self._environment)
        return commander.run if commander else None

    def _record_mismatch(self, worker: str) -> None:
        host, mismatch = printable(_host_of(worker)[:MAX_PEER_CHARS]), self._mismatches[worker]
        if (run := self._run) and (run.path, host, mismatch) not in self._recorded:
            self._recorded.add((run.path, host, mismatch))
            kind = DIFFERENT_SCRIPT if mismatch.is_other_version else DIFFERENT_FILES
            text = printable(f"a worker on {host} ran other code than the master: {mismatch.text}"[:MAX_PEER_CHARS])
            append_observation(run, Observation(kind, host, text))

    def _send(self, worker: str, kind: str, data: object) -> None:
        runner_of(self._environment).send_message(kind, data, client_id=worker)


def _host_of(worker: str) -> str:
    """Locust's id of a worker is its host name and a random suffix."""
    return worker.rpartition("_")[0] or worker
