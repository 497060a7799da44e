"""`swarmproof run PLAN`: targets up, load on, faults on schedule, everything healed and read back, then the verdict.

    start targets -> load (progress, faults) -> heal -> wait for every node -> final reads -> stop -> judge -> report

The first Ctrl-C ends the load early and still gives a verdict; a second one, SIGTERM or SIGHUP only cleans up.
"""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, NoReturn

from swarmproof.faults.schedule import ScheduledFault, build_schedule
from swarmproof.fleet._startup.launch import Launch
from swarmproof.launcher.locust_process import Load, LocustFleet
from swarmproof.launcher.scenarios import find_locustfiles, find_scenario, is_built_in
from swarmproof.network.linked_hosts import through_links
from swarmproof.outages.costs import write_outages
from swarmproof.plan.networks import choose_network
from swarmproof.plan.schema import Plan
from swarmproof.plan.warnings import warnings
from swarmproof.records._traffic import TRAFFIC_JSON
from swarmproof.records.operations import HistoryError
from swarmproof.records.progress import ProgressReader
from swarmproof.records.run_directory import OUTAGES_CSV, RUN_JSON, RunDirectory, RunDirectoryError
from swarmproof.redaction._logs import set_logs_private
from swarmproof.report.contents import Contents
from swarmproof.report.outcome import report_run
from swarmproof.report.printer import Printer, targets_table
from swarmproof.report.progress_bar import progress_bar
from swarmproof.running._traffic_watch import watch_if_needed
from swarmproof.running.audit import AuditWatch
from swarmproof.running.dry_run import print_schedule
from swarmproof.running.leadership import LeadershipLog
from swarmproof.running.live import LiveProgress
from swarmproof.running.load_hosts import _refuse_unrouted_host, environment_for, hosts_for, hosts_for_own
from swarmproof.running.own_clusters import prepare_own_clusters
from swarmproof.running.private_network import enter_if_chosen
from swarmproof.running.read_back import print_cleanup, print_preflight, read_back
from swarmproof.running.recovery_wait import finish_failover
from swarmproof.running.run_facts import _limits, facts_at_start, origin_of
from swarmproof.running.supervisor import Supervisor
from swarmproof.runtime.ending import undisturbed
from swarmproof.runtime.errors import TargetError
from swarmproof.runtime.memory import OUT_OF_MEMORY, is_out_of_memory
from swarmproof.runtime.ports import free_ports, is_free
from swarmproof.targets.base import Target
from swarmproof.targets.disks import lost_disks
from swarmproof.targets.references import expand
from swarmproof.targets.tables import TargetTable

LOOK_AGAIN_S = 0.1
# Locust imports, its workers connect and the first second passes before there is a line of progress.
FIRST_PROGRESS_WITHIN_S = 90.0
# Beyond its run time Locust may take this long to stop its users and write its files.
OVERTIME_S = 60.0
# The files of a long run take longer, by this share of its run time.
OVERTIME_SHARE = 0.05
DEFAULT_WEB_PORT = 8089
# The form of the web UI takes any number of users: the targets have room for so many.
WEB_USERS = 10_000


@dataclass(frozen=True)
class RunRequest:
    """A checked plan and how to run it. `text` is the plan as it was written."""

    name: str
    plan: Plan
    text: str
    root: Path
    beside: Path | None = None
    web: bool = False
    quiet: bool = False
    dry_run: bool = False
    markdown: Path | None = None
    launch: Launch = field(default_factory=Launch)
    directory: RunDirectory | None = None  # instead of a new one under `root`
    only_summary: bool = False  # no progress
    on_start: Callable[[RunDirectory], None] | None = None  # called when the plan is accepted, before anything starts
    file: Path | None = None  # the plan or locustfile that `text` is from, or is a variant of


class HarnessFailed(Exception):
    """The harness, not the system under test, failed. One sentence."""


class LoadRefused(TargetError):
    """Locust rejected the locustfile or its options."""


def run(request: RunRequest) -> int:
    """Run a plan; the exit code. Errors: TargetError, FaultMistake, RunDirectoryError before anything was loaded."""
    return supervise(request)[0]


def supervise(request: RunRequest) -> tuple[int, Contents | None]:
    """As `run`, and also returns what the report was made from (None for a dry run)."""
    from swarmproof.running.web_session import WebSession  # it builds on this module

    plan = request.plan
    set_logs_private(plan.private_logs)
    scenario = find_scenario(plan.load.locustfile, request.beside)
    schedule = build_schedule(plan.faults(), plan.seed, plan.load.run_time)
    printer = Printer(quiet=request.quiet)
    network = choose_network(plan, request.launch, by_hand=request.web)
    for sentence in (*network.warnings, *([] if request.web else warnings(plan, schedule))):
        printer.warn(sentence)
    if request.dry_run:
        print_schedule(plan, schedule, printer, network)
        return 0, None
    if plan.load.run_time is None and not (request.web or request.launch.is_main_job or _may_have_shape(request)):
        if not request.launch.may_be_endless:
            raise TargetError("the plan has no run_time; give it one in [load] or with -t, such as -t 60s")
        printer.say("no run time (-t) is given: the load runs until the script ends it or you press Ctrl-C")
    directory = request.directory or RunDirectory.create(request.root, request.name)
    printer.say(plan.title or request.name)
    tables = started_in(request.beside, network.tables)
    if request.web and network.isolated:  # the port must be free on the machine, which is out of sight afterwards
        request = replace(request, launch=replace(request.launch, web_port=request.launch.web_port or _web_port()))
    private = enter_if_chosen(plan, network, printer.warn)
    users = max(plan.load.users, WEB_USERS) if request.web else plan.load.users
    supervisor = Supervisor(
        directory, tables, seed=plan.seed, say=printer.say, users=users, folder=request.beside, private=private
    )
    try:
        hosts = _hosts(request, scenario, supervisor.targets)  # a mistake shows before anything starts
        files = find_locustfiles(plan.load.locustfile, request.beside)
        prepare_own_clusters(supervisor, plan, files, request.launch, hosts.get("host", ""))
        if request.on_start:
            request.on_start(directory)
        supervisor.start(needs_control=request.web, launch=request.launch)
        printer.say("")
        if supervisor.targets and not request.quiet:
            printer.table(targets_table(supervisor.rows()))
        facts = facts_at_start(request.name, plan, request.text, schedule, supervisor.targets)
        directory.write_json(RUN_JSON, facts | {"origin": origin_of(request.file, request.beside, request.launch)})
        session = (WebSession if request.web else Session)(request, supervisor, schedule, scenario, printer)
        session.load()
        session.settle()
    finally:
        with undisturbed():
            supervisor.close()
    return session.conclude(), session.contents


class Session:
    """One run from the start of the load to the verdict."""

    def __init__(
        self,
        request: RunRequest,
        supervisor: Supervisor,
        schedule: Sequence[ScheduledFault],
        scenario: Path,
        printer: Printer,
    ) -> None:
        self._request = request
        self._plan = request.plan
        self._supervisor = supervisor
        self._schedule = schedule
        self._printer = printer
        self._open(supervisor.run)
        load = self._plan.load
        hosts = _hosts(request, scenario, supervisor.targets)
        links = {port: link for target in supervisor.targets for port, link in target.links.items()}
        if load.host is not None and "host" in hosts:
            hosts["host"] = through_links(hosts["host"], links)
        addresses: list[str] = []
        if not is_built_in(scenario) and load.host is None and "host" in hosts:
            known = (one for target in supervisor.targets for one in (target.address, *target._routed_addresses()))
            addresses = [hosts.pop("host"), *filter(None, known)]  # a command may have no port
        self._fleet = LocustFleet(
            self._run,
            Load(
                scenario,
                users=load.users,
                spawn_rate=load.spawn_rate,
                run_time_s=load.run_time,
                rate=load.schedule(),
                arrivals=load.arrivals,
                arrivals_seed=self._plan.seed,
                max_lateness_s=load.max_lateness,
                workers=load.workers,
                web_port=(request.launch.web_port or _web_port()) if request.web else None,
                hosts=hosts,
                targets=addresses,
                links=links,
                launch=request.launch,
                options=load.locust_options,
                env=environment_for(load.env, supervisor.targets),
                files=find_locustfiles(load.locustfile, request.beside),
            ),
            supervisor.guard,
            printer.say,
        )
        may_stray = not is_built_in(scenario) or load.host is not None
        self._traffic = watch_if_needed(supervisor, self._fleet.processes, may_stray=may_stray)

    def _open(self, run: RunDirectory) -> None:
        """Set up the state of one test."""
        self._run = run
        self._reader = ProgressReader(run)
        self._leadership = LeadershipLog(run, self._supervisor.clusters)
        self._audit = AuditWatch(run, self._supervisor)
        self._problems: list[str] = []
        self._interrupted = False
        self.contents = Contents(run)

    def load(self) -> None:
        """Run Locust to its end, with the faults on schedule."""
        with self._traffic or nullcontext():
            self._run_locust()
            self._save_traffic()

    def _save_traffic(self) -> None:
        if self._traffic:
            with self._writing(TRAFFIC_JSON):
                self._traffic.save(self._run)

    def _run_locust(self) -> None:
        fleet = self._fleet
        try:
            fleet.start()
            if fleet.web_address:
                self._printer.say(f"web UI at {fleet.web_address}; start the load there, and press Ctrl-C here to exit")
            printer = Printer(quiet=True) if self._request.only_summary else self._printer
            clusters, active = self._supervisor.clusters, self._supervisor.engine.active
            upcoming = [(fault.due_s, fault.spec.what) for fault in self._schedule]
            with LiveProgress(printer, clusters, self._plan.load.run_time, active=active, upcoming=upcoming) as live:
                self._follow(live)
            if self._audit.is_ready:
                self._stop_locust(ends_early=False)
        except KeyboardInterrupt:
            if self._request.launch.is_main_job and not ProgressReader(self._supervisor.run).read_new():
                self._printer.say("Ctrl-C before any load: there is nothing to check")
                fleet.stop()
                raise
            self._interrupted |= not self._audit.is_ready
            doing = "finishing the final reads" if self._audit.is_ready else "ending the load early"
            self._printer.say(f"Ctrl-C: {doing}; press it again to exit without a verdict")
            if self._request.launch.is_main_job:
                finish_failover(self._supervisor, self._run)
            self._stop_locust()
        except HarnessFailed as error:
            self._problems.append(str(error))
            self._stop_locust()
        except (RuntimeError, MemoryError) as error:
            if not is_out_of_memory(error):
                raise
            self._problems.append(OUT_OF_MEMORY)  # what was seen until then is judged
            self._stop_locust()
        fleet.wait_for_workers()
        fleet.output.show_new()
        problem = fleet.problem()
        if problem:
            self._problems.append(problem)

    def _stop_locust(self, *, ends_early: bool = True) -> None:
        self._audit.finish(self._fleet, OVERTIME_S + self._request.launch.stop_timeout_s)
        if ends_early or self._fleet.commander.pid is not None:
            self._fleet.stop()

    def settle(self) -> None:
        """Heal and read everything back, then stop."""
        self._supervisor.engine.end_load()
        self.read_back()
        self._supervisor.stop_targets()
        self.note_end()

    def tell_settings(self) -> None:
        """What else than the plan had a say in the load, and what wanted to."""
        print_preflight(self._run, self._printer)
        found = self._fleet.settings()
        if applied := found.get("applied"):
            self._printer.say(f"Locust's own settings apply too: {', '.join(applied)}")
        if ignored := found.get("ignored"):
            self._printer.say(f"the plan overrides these Locust settings: {', '.join(ignored)}")

    def note(self, facts: dict[str, Any]) -> None:
        """Add to run.json."""
        with self._writing(RUN_JSON):
            self._run.update_json(RUN_JSON, facts)

    @contextmanager
    def _writing(self, what: str) -> Iterator[None]:
        """An unreadable or unwritable record is a harness error, and does not prevent the verdict."""
        try:
            yield
        except (HistoryError, RunDirectoryError) as error:
            self._add_problem(str(error))
        except OSError as error:
            self._add_problem(f"cannot write {what} into {self._run.path}: {error.strerror or error}")

    def _add_problem(self, sentence: str) -> None:
        if sentence not in self._problems:
            self._problems.append(sentence)

    def read_back(self) -> None:
        """When all is healed: see one more write, and read every key at every node."""
        self._reads: dict[str, Any] = {}
        self._lost_disks = lost_disks([member for target in self._supervisor.targets for member in target.members])
        with self._writing("the final reads"):
            self._reads = read_back(self._supervisor, self._fleet, self._run, self._printer.say, self._audit.late_nodes)
        print_cleanup(self._run, self._printer)

    def note_end(self) -> None:
        """The part of run.json that is known when everything is over."""
        for sentence in self._supervisor.unwritten:
            self._add_problem(sentence)
        self.note(
            {
                "end_ns": time.monotonic_ns(),
                "end_time": time.time(),
                "interrupted": self._interrupted,
                "limits": _limits(self._schedule, self._supervisor.targets),
                "final_reads": self._reads,
                "unexpected_deaths": [*(sentence for _, sentence in self._supervisor.deaths), *self._lost_disks],
                "actions": [{"at_ns": at_ns, "what": sentence} for at_ns, sentence in self._supervisor.actions],
                "harness_problems": self._problems,
                "locust_settings": self._fleet.settings(),
            }
        )

    def conclude(self) -> int:
        """Check, print, and return the exit code. A violation takes precedence over a harness error."""
        recovery = {}
        with self._writing(OUTAGES_CSV), progress_bar([self._run.path], self._printer):
            recovery = write_outages(self._run)
        self.note({"recovery": recovery})
        with progress_bar([self._run.path], self._printer):
            code, self.contents = report_run(self._run, self._printer, self._problems, self._request.markdown)
        self.note({"exit": code})
        return code

    def _follow(self, live: LiveProgress) -> None:
        began = time.monotonic()
        run_time_s = self._plan.load.run_time
        overtime_s = OVERTIME_S + FIRST_PROGRESS_WITHIN_S + self._request.launch.stop_timeout_s
        while self._locust_is_running():
            self._read_progress(live)
            self._check_targets()
            if self._audit.is_ready:
                break
            if not self._supervisor.progress and self._request.launch.expect_workers:
                began = time.monotonic()  # the user may take any time to start the workers
            waited_s = time.monotonic() - began
            if not self._supervisor.progress and waited_s > FIRST_PROGRESS_WITHIN_S:
                raise HarnessFailed(
                    f"Locust sent no load within {FIRST_PROGRESS_WITHIN_S:g} s; see {self._fleet.commander.log_path}"
                )
            if run_time_s is not None and waited_s > run_time_s * (1 + OVERTIME_SHARE) + overtime_s:
                raise HarnessFailed(f"Locust did not exit after the run time; see {self._fleet.commander.log_path}")
        if not self._supervisor.progress and not self._reader.read_new():  # a short run may end between two polls
            self._fail_without_load()

    def _locust_is_running(self) -> bool:
        """Wait for one polling interval, and show Locust's output."""
        is_running = not self._fleet.finished.wait(LOOK_AGAIN_S)
        self._fleet.output.show_new()
        if is_running and self._supervisor.ended.is_set():
            raise KeyboardInterrupt  # `swarmproof down` acts as Ctrl-C
        return is_running

    def _read_progress(self, live: LiveProgress) -> None:
        self._leadership.look(time.monotonic_ns())
        for line in self._reader.read_new():
            if not self._supervisor.progress:
                self._begin(int(line.get("start_ns", line["at_ns"])))
            self._supervisor.progress, self._progress_at = line, time.monotonic()
            live.show(line)
        self._audit.poll()
        live.refresh()

    def _begin(self, start_ns: int) -> None:
        self.tell_settings()
        if self._traffic:
            self._traffic.note_load()
        self._supervisor.engine.hold = self._audit.why_faults_wait
        self._supervisor.engine.begin(self._schedule, start_ns)

    def _fail_without_load(self) -> NoReturn:
        if refusal := self._fleet.refusal():
            self._fleet.stop()
            raise LoadRefused(refusal)
        raise HarnessFailed(f"Locust ended before any load; {self._fleet.last_words()}")

    def _check_targets(self) -> None:
        """A cluster may lose a node. Without a single server, or the network, the load is pointless."""
        if self._supervisor.private and (problem := self._supervisor.private.problem()):
            raise HarnessFailed(problem)
        clusters = [target for target in self._supervisor.targets if len(target.members) > 1]
        redundant = {member.process for target in clusters for member in target.members}
        redundant |= {one.process for target in self._supervisor.targets for one in target.members if one.recovers}
        for child, sentence in self._supervisor.deaths:
            if child not in redundant:
                raise HarnessFailed(sentence)


def _may_have_shape(request: RunRequest) -> bool:
    """Whether it could end by itself; if it then has no load shape after all, its process says so."""
    files = find_locustfiles(request.plan.load.locustfile, request.beside)
    return any(not is_built_in(file) and "shape" in file.read_text("utf-8", "replace").lower() for file in files)


def _hosts(request: RunRequest, scenario: Path, targets: Sequence[Target]) -> dict[str, str]:
    load = request.plan.load
    _refuse_unrouted_host(load.host, load.env, targets)
    host = load.host and expand(load.host, {target.name: target for target in targets})
    if is_built_in(scenario):
        return hosts_for(scenario.stem, targets, host, load.options)
    return hosts_for_own(scenario, targets, host, load.options)


def started_in(folder: Path | None, tables: Sequence[TargetTable]) -> list[TargetTable]:
    """Commands start in the folder of their plan: a relative `cwd`, or none, is seen from there."""
    return [table if folder is None else table.relative_to(folder) for table in tables]


def _web_port() -> int:
    return DEFAULT_WEB_PORT if is_free(DEFAULT_WEB_PORT) else free_ports(1)[0]
