"""Starts Locust as processes: one standalone, or a master and its workers, headless or with the web UI.

They listen on loopback by default. Each is `swarmproof.load.process.locust_with_records` with a job.
"""

import argparse
import json
import math
import os
import threading
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Final, cast

from swarmproof.core.exit_codes import EXIT_THRESHOLD
from swarmproof.core.fleet_key import key_environment
from swarmproof.core.machine_errors import failure_in
from swarmproof.core.network.local_hosts import is_loopback
from swarmproof.core.redaction import environment_for_children
from swarmproof.core.redaction.logs import are_logs_private
from swarmproof.core.redaction.sent.folder import FOLDER_VARIABLE, RELAY_VARIABLE, SENT_SECRETS
from swarmproof.core.redaction.shared_logins import LOGINS_VARIABLE, collect_logins
from swarmproof.load.locust_adapter.runtime import optimizations
from swarmproof.load.options.own import PREFIX
from swarmproof.load.options.plan_context import PlanContext
from swarmproof.load.startup import host_table
from swarmproof.load.startup.bind_hosts import MASTER_NOTICE, WEB_NOTICE, from_here
from swarmproof.load.startup.jobs import (
    LOCUST_PROGRAM,
    Job,
    LoadJob,
    ReadJob,
    RolesJob,
    job_environment,
)
from swarmproof.load.startup.launch import Launch
from swarmproof.load.startup.plan_options import goes_to_swarmproof, pack
from swarmproof.load.startup.script_output import MARK, ScriptOutput
from swarmproof.load.startup.settings import BUILT_IN, DECIDED_BY_PLAN, MAIN_JOB, NOT_LOCUSTS, USER_SCRIPT
from swarmproof.records.run.load_kinds import INTERNAL_ERROR, MACHINE_FAILURE
from swarmproof.records.run.observations import read_observations
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run.setup_status import SetupStatus
from swarmproof.records.run_directory import PROGRESS_JSONL, RunDirectory
from swarmproof.records.storage.appending import describe_stopped, stopped_in
from swarmproof.supervisor.launcher.last_words import TRACEBACK_LINES, end_of_traceback, last_words, why_not_loaded
from swarmproof.supervisor.launcher.remote_workers import RemoteJob, RemoteWorker
from swarmproof.supervisor.launcher.scenarios import is_built_in
from swarmproof.supervisor.launcher.spare import SpareFirst, discard_spare
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.node import Node, NodeSpec
from swarmproof.targets.runtime.own_python import own_environment, own_program
from swarmproof.targets.runtime.process import ChildProcess, log_tail
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.targets.stores.address import PASSWORD_VARIABLE, without_password
lazy from swarmproof.load.fleet.distributed.loopback_targets import ADVICE, loopback_ports
lazy from swarmproof.load.fleet.joining.address import worker_command
lazy from swarmproof.load.fleet.joining.files import words_in
lazy from swarmproof.load.fleet.joining.messages import SUPPLIES_VARIABLE, Supplies

WORKERS_WITHIN_S = 60  # Locust imports in 1-2 s; N workers on two loaded cores take a while
# SIGTERM lets Locust stop its users, write the last reports and the tables.
STOP_WITHIN_S = 20.0
_LOSSES_SHOWN: Final = 3
# If the master cannot run the locustfile either, its message is the better one.
_OWN_REFUSAL_WITHIN_S: Final = 2.0
# Locust's own: 0 = fine, 1 = some requests failed. Everything else is a process that broke.
LOCUST_EXITS = (0, 1)
# Beside Locust's log: the report of `settings.Settings`.
SETTINGS_NAME = "settings.json"
_SWITCHES: Final = ("--master", "--csv-full-history", "--headful")
_NOT_FOR_THE_READER: Final = (
    "--csv",
    "--csv-full-history",
    "--metrics-port",
    "--metrics-host",
    "--metrics-wait",
    "--headful",
)


@dataclass(frozen=True)
class LoadSpec:
    """How to run a scenario. `hosts`: option name without dashes -> address, such as {"host": "tcp://..."}."""

    scenario: Path
    users: int
    spawn_rate: float | None = None
    run_time_s: float | None = None
    rate: str | None = None  # an open load, as swarmproof.records.rates reads it
    arrivals: str = "constant"
    arrivals_seed: int = 0
    max_lateness_s: float | None = None
    workers: int = 0
    web_port: int | None = None
    hosts: Mapping[str, str] = field(default_factory=dict)
    targets: Sequence[str] = ()  # addresses for a locustfile that the plan names no host for
    links: Mapping[int, int] = field(default_factory=dict)  # port of a target -> port of the link in front of it
    options: Mapping[str, Any] = field(default_factory=dict)
    launch: Launch = field(default_factory=Launch)
    files: Sequence[Path] = ()  # all locustfiles, if `scenario` is one of several
    env: Mapping[str, str] = field(default_factory=dict)
    pods: RemoteJob | None = None  # a started Job, whose pods run the workers
    is_host_fixed: bool = False
    warm_up_s: float = 0.0
    portless_targets: Sequence[str] = field(default=(), kw_only=True)
    #: The addresses of all targets, which the console has listed.
    listed_addresses: Sequence[str] = field(default=(), kw_only=True)
    has_faults: bool = False
    folder: Path = Path()  # of the plan
    worker_files: Sequence[str] = ()  # further files for remote workers, relative to `folder`
    iterations: int | None = None
    class_loads: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)  # this and the next: see PlanContext
    last_deadline_s: float = 0.0
    target_pids: Callable[[], Sequence[int]] = tuple  # a function, because a restart changes them
    target_options: Mapping[str, Sequence[str]] = field(default_factory=dict)  # see PlanContext
    has_claim: bool = False  # see PlanContext

    @property
    def locustfiles(self) -> Sequence[Path]:
        return self.files or [self.scenario]


def _typed(launch: Launch, *without: str) -> list[str]:
    """Return the arguments of a typed `locust` command, without those that start workers or are named in `without`."""
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    for name in ("--master", *without):
        parser.add_argument(name, action="store_true" if name in _SWITCHES else "store")
    _, kept = parser.parse_known_args(launch.arguments or [])
    return [*kept, "--processes", "0", "--exit-code-on-error", "1"] if launch.is_main_job else []


def _script_arguments(load: LoadSpec, options: Mapping[str, Any]) -> list[str]:
    """Return the user classes and options of the load. Classes come first, where no option can take them as values."""
    return [*load.launch.classes, *pack(options), *load.launch.passed]


class LocustFleet:
    """The Locust processes of one run. `commander` is the master or only process; `finished` is set when it ends."""

    def __init__(
        self,
        run: RunDirectory,
        load: LoadSpec,
        guard: Guard,
        say: Callable[[str], None],
        commander_job: Callable[..., LoadJob] = LoadJob,
        *,
        has_services: bool = False,
    ) -> None:
        self.finished = threading.Event()
        self.lost_workers: list[str] = []
        self.web_address: str | None = None
        self._run = run
        self._load = load
        self._guard = guard
        self._say = say
        self._stopping = False
        self._pod_refusal = ""
        self._pod_losses: list[str] = []
        self._settings = run.nodes_dir.resolve() / "locust" / SETTINGS_NAME
        self._logins = self._settings.with_name("logins")
        quotes_logs = (has_services or load.has_faults) and not are_logs_private()
        # The secrets of a built-in scenario come from its options, and are known already.
        self._has_script = not all(map(is_built_in, load.locustfiles))
        self._digests = self._settings.with_name("digests") if quotes_logs and self._has_script else None
        launch = load.launch
        source = MAIN_JOB if launch.is_main_job else BUILT_IN if is_built_in(load.scenario) else USER_SCRIPT
        has_run_time = load.run_time_s is not None
        has_end = has_run_time or load.has_faults or load.web_port is not None or launch.may_be_endless
        self._environment = dict(load.env) | own_environment(load.env) | environment_for_children()
        self._environment[LOGINS_VARIABLE] = str(self._logins)
        if source != USER_SCRIPT:  # numpy's BLAS threads spin when they start, and only a user's script might need them
            self._environment["OPENBLAS_NUM_THREADS"] = "1"
        if load.pods:
            self._environment |= load.pods.master_environment
        self._hosts = {name: self._without_password(address) for name, address in load.hosts.items()}
        targets = [self._without_password(address) for address in load.targets]
        self._source = source
        self._context = PlanContext(
            targets,
            has_end,
            load.links,
            load.is_host_fixed,
            load.warm_up_s,
            holds_last_stage=has_run_time and load.has_faults,
            portless_targets=load.portless_targets,
            listed_addresses=[self._without_password(address) for address in load.listed_addresses],
            folder=os.path.abspath(load.folder),
            class_loads=load.class_loads,
            last_deadline_s=load.last_deadline_s,
            target_pids=load.target_pids(),
            is_rehearsal=launch.is_rehearsal,
            target_options=load.target_options,
            host_source=launch.from_settings.get("host", ""),
            has_claim=load.has_claim,
            paired_run=str(run.path.resolve()) if launch.is_paired else "",
        )
        arguments = [*_typed(launch), *_script_arguments(load, load.options), *self._commander_arguments(run, load)]
        role: list[str] = []
        supplies: dict[str, str] = {}
        self.workers: list[ChildProcess] = []
        self._pod_workers: Sequence[RemoteWorker] = []
        if load.workers or launch.expect_workers:
            host = launch.master_bind_host
            port = launch.master_port if launch.expect_workers or launch.master_bind_port else free_ports(1)[0]
            role += ["--master", "--master-bind-host", host, "--master-bind-port", str(port)]
            role += ["--expect-workers", str(load.workers + launch.expect_workers)]
            if not launch.expect_workers:
                role += ["--expect-workers-max-wait", str(WORKERS_WITHIN_S)]
            role += ["--enable-rebalancing"]
            of_master = DECIDED_BY_PLAN - NOT_LOCUSTS  # the locustfile may have taken those names
            options = {name: one for name, one in load.options.items() if name.replace("_", "-") not in of_master}
            of_worker = _script_arguments(load, options)
            if source == USER_SCRIPT and "host" in self._hosts:  # for listeners of `init`, as with Locust's --processes
                of_worker += ["--host", self._hosts["host"]]
            job = LoadJob(source, of_worker, self._context)
            worker = ["--worker", "--master-host", from_here(host), "--master-port", str(port)]
            names = [f"locust-worker-{number + 1}" for number in range(load.workers)]
            if launch.expect_workers and key_environment():
                supplies[SUPPLIES_VARIABLE] = json.dumps(self._supplies(job))
            if self._digests and (load.pods or launch.expect_workers):
                supplies[RELAY_VARIABLE] = "1"
            if load.pods:
                self._pod_workers = self._in_pods(load.pods, names, job, port)
            else:
                self.workers = [self._process(name, job, worker) for name in names]
        self.commander = self._process(
            "locust", commander_job(source, arguments, self._context, str(self._settings)), role, **supplies
        )
        logs = [self.commander.log_path, *(worker.log_path for worker in self._all_workers)]
        self.output = ScriptOutput(logs if source == USER_SCRIPT else logs[:1], say)

    def _spec(self, name: str, directory: Path, job: Job, role: Sequence[str] = (), **env: str) -> NodeSpec:
        """Describe the process for a job. Its command line has only the locustfiles and the role, for `ps`."""
        command = own_program(LOCUST_PROGRAM, "-f", ",".join(map(str, self._load.locustfiles)), *role)
        key = key_environment() if role else {}
        return NodeSpec(name, command, directory, self._environment | job_environment(job) | env | key)

    def _process(self, name: str, job: LoadJob, role: Sequence[str], **env: str) -> ChildProcess:
        if self._digests:
            env[FOLDER_VARIABLE] = str(self._digests)
        spec = self._spec(name, self._run.nodes_dir / name, job, role, **env)._replace(on_death=self._on_end)
        # The plan's variables may affect imports, and a master or worker must show its role in `ps`.
        spare_first = cast(Guard, SpareFirst(self._guard, has_script=self._has_script))
        return ChildProcess(**spec._asdict(), guard=self._guard if role or self._load.env else spare_first)

    def _in_pods(self, pods: RemoteJob, names: Sequence[str], job: LoadJob, port: int) -> Sequence[RemoteWorker]:
        env = self._remote_environment(job, pods.table.variables) | key_environment()
        return pods.workers([self._run.nodes_dir / name for name in names], env, port, self._on_pod_end)

    def _supplies(self, job: LoadJob) -> Supplies:
        load = self._load
        words = words_in([*load.env.values(), *load.options.values(), *load.launch.passed])
        env = self._remote_environment(job)
        return Supplies(folder=str(load.folder), extra=list(load.worker_files), words=words, env=env)

    def _remote_environment(self, job: LoadJob, from_shell: Sequence[str] = ()) -> dict[str, str]:
        """Return the variables of a worker on another machine."""
        env = {name: os.environ[name] for name in from_shell} | self._environment | job_environment(job)
        of_master = self._load.pods.master_environment if self._load.pods else {}
        # The values to redact include this shell's secrets and the cluster's login, which a worker must not learn.
        for name in ("PYTHONPATH", *of_master, LOGINS_VARIABLE, *environment_for_children()):
            env.pop(name, None)
        if optimizations.are_switched_off():
            env.setdefault(optimizations.SWITCH, "1")
        if table := self._guard.environment.get(host_table.VARIABLE):
            env[host_table.VARIABLE] = table
        return env | environment_for_children(within="\n".join(env.values()))

    def _without_password(self, address: str) -> str:
        """Return the address without its password, which Locust would show. The password goes into the environment."""
        shown, password = without_password(address)
        if password:
            self._environment[PASSWORD_VARIABLE] = password
        return shown

    @property
    def processes(self) -> Sequence[ChildProcess]:
        """Those on this machine."""
        return [self.commander, *self.workers]

    @property
    def _all_workers(self) -> Sequence[ChildProcess | RemoteWorker]:
        return [*self.workers, *self._pod_workers]

    def start(self) -> None:
        """Start all processes. Errors: TargetError."""
        self._guard.write_secret(self._logins, "")
        collect_logins(self._logins)
        if self._digests:
            self._guard.protect(self._digests)
            self._digests.mkdir(0o700, exist_ok=True)
        SENT_SECRETS.follow(self._digests)
        self.commander.start()
        for worker in self._all_workers:
            worker.start()
        discard_spare()
        if self._load.launch.expect_workers:
            self._invite_workers()
        if self.web_address and is_loopback(self._load.launch.web_host):
            self._say(WEB_NOTICE)

    def _invite_workers(self) -> None:
        load, launch = self._load, self._load.launch
        waiting = "1 worker; start it" if launch.expect_workers == 1 else f"{launch.expect_workers} workers; start each"
        self._say(f"waiting for {waiting} with: {worker_command(launch.master_bind_host, launch.master_port)}")
        if is_loopback(launch.master_bind_host):
            self._say(MASTER_NOTICE)
        elif loopback_ports([*load.hosts.values(), *load.targets]):
            self._say(f"warning: the targets are on loopback, which workers on other machines cannot reach; {ADVICE}")

    def terminate(self) -> None:
        """Tell Locust to end, without waiting."""
        self._stopping = True
        self.commander.terminate()

    def stop(self) -> None:
        """End all processes, giving them time to write their records. It can be called again."""
        self._stopping = True
        self.commander.stop(STOP_WITHIN_S + self._load.launch.stop_timeout_s)
        for worker in self._all_workers:
            worker.stop(STOP_WITHIN_S)

    def kill(self) -> None:
        """End the processes on this machine at once, without reporting them as lost."""
        self._stopping = True
        for process in self.processes:
            process.stop(0)

    def final_reader(self, run: RunDirectory, task: Path) -> ChildProcess:
        """A process that reads the keys in `task` at every node, with the locustfile and the options of the load."""
        # It must not take the ports of a Locust that still runs, nor overwrite its files.
        arguments = _typed(self._load.launch, *_NOT_FOR_THE_READER)
        # The web UI may go on, and keep the port of its metrics.
        options = {name: value for name, value in self._load.options.items() if not name.startswith("metrics")}
        load = replace(self._load, web_port=None, run_time_s=1.0, workers=0)
        arguments += [*_script_arguments(load, options), *self._commander_arguments(run, load)]
        context = self._context._replace(target_pids=load.target_pids())
        spec = self._spec("final-reads", task.parent, ReadJob(self._source, arguments, context, str(task)))
        return ChildProcess(**spec._asdict(), guard=self._guard)

    def role_server(
        self,
        directory: Path,
        addresses: Sequence[str] = (),
        nodes: Sequence[tuple[str, int]] = (),
        *,
        is_loaded: bool = False,
    ) -> NodeSpec:
        """Describe the process that reports the roles of a cluster's nodes. The arguments are those of `RolesJob`."""
        arguments = _typed(self._load.launch, *_NOT_FOR_THE_READER)
        arguments += [*_script_arguments(self._load, self._load.options), "--headless", "--host", self._hosts["host"]]
        job = RolesJob(self._source, arguments, self._context, addresses, nodes, is_loaded)
        return self._spec("the locustfile", directory, job)

    def wait_for_workers(self) -> None:
        """Wait for the workers to exit after the load, and stop those that do not."""
        for worker in self._all_workers:
            if not worker.wait_for_exit(STOP_WITHIN_S):
                worker.stop()

    def settings(self) -> dict[str, list[str]]:
        """Locust's settings on this machine: which are "applied" and which "ignored"; {} without any."""
        found = self._found()
        if not (found.get("applied") or found.get("ignored") or found.get("refused")):
            return {}
        # The Locust process ignores them, because they have already gone into the plan.
        used = {f"{name} ({where})" for name, where in self._load.launch.from_settings.items()}
        return {"applied": sorted({*found["applied"], *used}), "ignored": sorted({*found["ignored"]} - used)}

    def has_read_settings(self) -> bool:
        return bool(self._found().get("is_complete"))

    def option_warnings(self) -> list[str]:
        """A warning for each option that went to `swarmproof run` although the loaded locustfile defines it too."""
        defined = self._found().get("options", ())
        return [goes_to_swarmproof(flag) for flag in self._load.launch.unchecked_flags if flag in defined]

    def setups(self) -> SetupStatus:
        """Return how far the script's `@setup` functions have come."""
        return SetupStatus.read(self._run)

    def refusal(self) -> str:
        """Return why Locust rejected the locustfile or its options, or "" if it did not."""
        return str(self._found().get("refused", "")) or why_not_loaded(_last_lines(self.commander)) or self._pod_refusal

    def last_words(self) -> str:
        """Return the last lines of Locust's log and the log's path, for an error message."""
        return f"its output: {last_words(_last_lines(self.commander))} ({self.commander.log_path})"

    def _found(self) -> dict[str, Any]:
        try:
            found: dict[str, Any] = json.loads(self._settings.read_text("utf-8"))
        except OSError, ValueError:
            return {}
        return found

    def known_cause(self) -> str:
        """Return the recorded error that made Locust exit with an error code, or ""."""
        if (self.commander.exit_code or 0) < 0:  # a signal
            return ""
        for name, error in stopped_in(self._run.path).items():
            return describe_stopped(name, error)
        with suppress(OSError):
            for found in read_observations(self._run):
                if found.kind in (INTERNAL_ERROR, MACHINE_FAILURE):
                    return found.text
        return failure_in(log_tail(self.commander.log_path).splitlines())  # the log was open already

    def problem(self) -> str | None:
        """Return a message if Locust or a worker crashed or could not reach the targets, and otherwise None."""
        load = read_run_info(self._run).load
        if unreachable := load.unreachable:
            return str(unreachable)
        if failure := self.setups().failure:  # of the last test in the web UI
            return failure.splitlines()[0]
        # A locustfile may set the exit code. It is 2 when a listener raises, which the check "user code" reports.
        chosen = load.chosen_exit_code or (2 if load.user_errors else None)
        if self.commander.exit_code not in (None, *LOCUST_EXITS, EXIT_THRESHOLD, chosen) and not self._stopping:
            return self.known_cause() or f"Locust {self.commander.describe_end()}; {self.last_words()}"
        if self.lost_workers and not read_run_info(self._run).tolerates_lost_workers:
            reasons = f": {'; '.join(self._pod_losses[:_LOSSES_SHOWN])}" if self._pod_losses else ""
            who = f"the load generator's {', '.join(self.lost_workers)}"
            return f"{who} died during the run, and its unreported results are lost{reasons}"
        return None

    def _commander_arguments(self, run: RunDirectory, load: LoadSpec) -> list[str]:
        own = "--" if is_built_in(load.scenario) else PREFIX  # the locustfile may use the same names
        arguments = [f"{own}run-dir", str(run.path.resolve()), "-u", str(load.users)]
        arguments += ["-r", f"{load.spawn_rate if load.spawn_rate is not None else load.users:g}"]
        if load.run_time_s is not None:
            arguments += ["-t", f"{max(1, math.ceil(load.run_time_s))}s"]
        if load.web_port is not None:
            arguments += ["--web-host", load.launch.web_host, "--web-port", str(load.web_port)]
            base = load.options.get("web_base_path", "")
            self.web_address = f"http://{from_here(load.launch.web_host)}:{load.web_port}{base}"
        else:
            arguments += ["--headless", "--only-summary"]
        if load.iterations:
            arguments += [f"{own}iterations", str(load.iterations)]
        if load.rate is not None:
            arguments += [f"{own}rate", load.rate]
        if load.rate is not None or load.arrivals != "constant":
            arguments += [f"{own}arrivals", load.arrivals, f"{own}arrivals-seed", str(load.arrivals_seed)]
        if load.max_lateness_s is not None:
            arguments += [f"{own}max-lateness", f"{load.max_lateness_s:g}"]
        for name, address in self._hosts.items():
            arguments += [f"--{name}", address]
        return arguments

    def _on_end(self, child: Node, sentence: str) -> None:
        if child is self.commander:
            self.finished.set()
        elif child.exit_code not in LOCUST_EXITS and not self._stopping:
            self.lost_workers.append(child.name)
            self._say(sentence)

    def _on_pod_end(self, worker: RemoteWorker) -> None:
        if self._stopping or self._load.pods is None:
            return
        if not (self._run.file(PROGRESS_JSONL).exists() or self.finished.is_set()):
            # The master would wait for it in vain.
            lines = _last_lines(worker)
            ended = f"{worker.name} ended before any load: {worker.describe_end()}; its output: {last_words(lines)}"
            self._pod_refusal = self._pod_refusal or why_not_loaded(lines, self._load.pods.table.image) or ended
            if not self.commander.wait_for_exit(_OWN_REFUSAL_WITHIN_S):
                self.commander.kill()
            self.finished.set()
        elif worker.exit_code not in LOCUST_EXITS:
            self.lost_workers.append(worker.name)
            self._pod_losses.append(reason := worker.describe_end())
            self._say(f"{worker.name} is lost: {reason}")


def _last_lines(process: Node | RemoteWorker) -> Sequence[str]:
    return end_of_traceback([line.removeprefix(MARK) for line in process.last_lines(TRACEBACK_LINES)])
