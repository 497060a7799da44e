"""`swarmproof run PLAN`: targets up, load on, faults on schedule, everything healed and read back, then the verdict.

    start targets -> load (progress, faults) -> heal -> wait for every node -> final reads -> stop -> judge -> report

The first Ctrl-C ends the load early and still gives a verdict; a second one, SIGTERM or SIGHUP only cleans up.
"""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from swarmproof.faults.schedule import build_schedule
from swarmproof.launcher.scenarios import find_locustfiles, find_scenario, is_built_in
from swarmproof.plan.networks import choose_network
from swarmproof.plan.warnings import warnings
from swarmproof.records.run_directory import RunDirectory
from swarmproof.redaction._logs import set_logs_private
from swarmproof.report.contents import Contents
from swarmproof.report.printer import Printer, targets_table
from swarmproof.running._load import choose_hosts, choose_web_port
from swarmproof.running._request import HarnessFailed, LoadRefused, RunRequest
from swarmproof.running._session import Session
from swarmproof.running.dry_run import print_schedule
from swarmproof.running.own_clusters import prepare_own_clusters
from swarmproof.running.private_network import enter_if_chosen
from swarmproof.running.supervisor import Supervisor
from swarmproof.running.web_session import WebSession
from swarmproof.runtime.ending import undisturbed
from swarmproof.runtime.errors import TargetError
from swarmproof.targets.tables import TargetTable

__all__ = ["HarnessFailed", "LoadRefused", "RunRequest", "Session", "run", "supervise"]

# The form of the web UI takes any number of users: the targets have room for so many.
WEB_USERS = 10_000


def run(request: RunRequest) -> int:
    """Run a plan; the exit code. Errors: TargetError, FaultMistake, RunDirectoryError before anything was loaded."""
    return supervise(request)[0]


def supervise(request: RunRequest) -> tuple[int, Contents | None]:
    """As `run`, and also returns what the report was made from (None for a dry run)."""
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
        request = replace(
            request, launch=replace(request.launch, web_port=request.launch.web_port or choose_web_port())
        )
    private = enter_if_chosen(plan, network, printer.warn)
    users = max(plan.load.users, WEB_USERS) if request.web else plan.load.users
    supervisor = Supervisor(
        directory, tables, seed=plan.seed, say=printer.say, users=users, folder=request.beside, private=private
    )
    try:
        hosts = choose_hosts(request, scenario, supervisor.targets)  # a mistake shows before anything starts
        files = find_locustfiles(plan.load.locustfile, request.beside)
        prepare_own_clusters(supervisor, plan, files, request.launch, hosts.get("host", ""))
        if request.on_start:
            request.on_start(directory)
        supervisor.start(needs_control=request.web, launch=request.launch)
        printer.say("")
        if supervisor.targets and not request.quiet:
            printer.table(targets_table(supervisor.rows()))
        session = (WebSession if request.web else Session)(request, supervisor, schedule, scenario, printer)
        session.load()
        session.settle()
    finally:
        with undisturbed():
            supervisor.close()
    return session.conclude(), session.contents


def _may_have_shape(request: RunRequest) -> bool:
    """Whether it could end by itself; if it then has no load shape after all, its process says so."""
    files = find_locustfiles(request.plan.load.locustfile, request.beside)
    return any(not is_built_in(file) and "shape" in file.read_text("utf-8", "replace").lower() for file in files)


def started_in(folder: Path | None, tables: Sequence[TargetTable]) -> list[TargetTable]:
    """Commands start in the folder of their plan: a relative `cwd`, or none, is seen from there."""
    return [table if folder is None else table.relative_to(folder) for table in tables]
