"""A run from top to bottom: `swarmproof run`, `run_plan` and each step of a search call `supervise`.

The first Ctrl-C ends the load early and still gives a verdict; a second one, SIGTERM or SIGHUP only cleans up.
"""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress

from swarmproof.core.details import wants_details
from swarmproof.core.features import FEATURES
from swarmproof.core.fleet_key import KEY_VARIABLE, fleet_key
from swarmproof.core.redaction.logs import set_logs_private
from swarmproof.faults.preconditions import prepare_deploys
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.contents import Contents
from swarmproof.report.text.printer import Printer, targets_table
from swarmproof.supervisor.dry_run import print_plan
from swarmproof.supervisor.launcher.remote_workers import RemoteWorkers
from swarmproof.supervisor.load import choose_hosts
from swarmproof.supervisor.own_clusters import prepare_own_clusters
from swarmproof.supervisor.performance_report import print_performance_report
from swarmproof.supervisor.request import RunRequest
from swarmproof.supervisor.resolved import ResolvedPlan
from swarmproof.supervisor.session import Session
from swarmproof.supervisor.supervisor import Supervisor
from swarmproof.supervisor.web_session import WebSession
from swarmproof.targets.runtime.ending import Terminated, undisturbed
from swarmproof.targets.runtime.errors import TargetError

# The web UI accepts any number of users; the targets' connection limits are set for this many.
WEB_USERS = 10_000


def run(request: RunRequest) -> int:
    """Run a plan and return the exit code. Raises the same errors as `supervise`."""
    return supervise(request)[0]


def supervise(request: RunRequest) -> tuple[int, Contents | None]:
    """Run a plan. Returns the exit code and the run's records, which are None for a dry run.

    Raises PlanError, FaultMistake, TargetError or RunDirectoryError if the load could not begin.
    """
    printer = Printer(quiet=request.quiet)
    resolved = resolve(request, printer)  # services, faults, network and locustfile
    pod_workers = _pod_workers(resolved, printer)
    if request.dry_run:
        print_plan(resolved, printer)
        if pod_workers:
            printer.result(pod_workers.describe())
        return 0, None
    with ExitStack() as at_end:
        with _start(request, resolved, printer, pod_workers) as session:  # the services, in dependency order
            at_end.callback(session.final_metrics.close)
            at_end.callback(session.warn_of_missing_exports)
            at_end.enter_context(_noting_termination(session))
            session.load()  # Locust, with the faults on schedule
            session.settle()  # heal, run the final reads, stop the services
        exit_code = session.conclude()  # check the records and report
        with suppress(KeyboardInterrupt, Terminated):  # the verdict remains
            session.export()
            session.final_metrics.await_scrapers(exit_code)
    return exit_code, session.contents


@contextmanager
def _noting_termination(session: Session) -> Iterator[None]:
    try:
        yield
    except KeyboardInterrupt, Terminated:
        with undisturbed():
            session.note_termination()
        raise


def resolve(request: RunRequest, printer: Printer) -> ResolvedPlan:
    """Resolve the plan and print its warnings. A plan that cannot run is refused before anything is created."""
    set_logs_private(request.plan.private_logs)
    resolved = request.resolved
    resolved.check()
    if request.dry_run:
        resolved.check_loads()
        for warning in filter(None, [resolved.why_users_are_ignored(resolved.profile), *resolved.load_warnings]):
            printer.warn(warning)
    load, expects_workers = resolved.plan.load, resolved.launch.expect_workers
    key = fleet_key() if load.workers or expects_workers else None  # refuses a short one
    if load.files and expects_workers and not key:
        printer.warn(f"`files` of [load] are not sent to the workers that you start, since {KEY_VARIABLE} is not set")
    for warning in resolved.warnings:
        printer.warn(warning)
    if why_endless := resolved.why_endless():
        if not request.dry_run:
            raise TargetError(why_endless)
        printer.warn(why_endless)
    for line in resolved.plan.preflight(resolved.plan.faults()):
        (printer.result if request.dry_run else printer.say)(line)
    return resolved


def _pod_workers(resolved: ResolvedPlan, printer: Printer) -> RemoteWorkers | None:
    if (table := resolved.plan.load.kubernetes) is None:
        return None
    workers: RemoteWorkers = FEATURES["pod-workers"](resolved, table, printer)
    return workers


def start_targets(request: RunRequest, supervisor: Supervisor) -> None:
    """Start the services in dependency order. A wrong host is refused before that. Raises TargetError."""
    resolved = request.resolved
    host = choose_hosts(resolved, supervisor.targets).get("host", "")
    prepare_own_clusters(supervisor, resolved.plan, resolved.locustfiles, resolved.launch, host)
    if request.on_start:
        request.on_start(supervisor.run)
    supervisor.start(needs_control=request.web, launch=resolved.launch)


@contextmanager
def _start(
    request: RunRequest, resolved: ResolvedPlan, printer: Printer, pod_workers: RemoteWorkers | None
) -> Iterator[Session]:
    """Create the run directory and start the services. Leaving the context stops every process of the run."""
    plan, launch = resolved.plan, resolved.launch
    if launch.may_be_endless and plan.load.run_time is None and not (request.web or resolved.stages_s):
        printer.say("no run time (-t) is given: the load runs until the script ends it or you press Ctrl-C")
    users = max(plan.load.users, WEB_USERS) if request.web else plan.load.users
    if plan.load.classes or not request.web:  # WEB_USERS leaves room for a script's Loads, without importing it
        users += resolved.class_users
    directory = request.directory or RunDirectory.create(request.root, request.name)
    printer.say(plan.title or f"running {request.file.name if request.file else request.name}")
    if request.web and resolved.network.isolated:
        _ = resolved.web_port  # choose it now: inside the namespaces, the machine's ports cannot be probed
    supervisor = Supervisor.for_plan(directory, resolved, printer, users)
    pods = session = None
    try:
        if pod_workers:
            pod_workers.check(supervisor.targets)
            pod_workers.save_file_list(directory.path)
        start_targets(request, supervisor)
        prepare_deploys([one.spec for one in resolved.schedule], supervisor.targets, supervisor.commands)
        printer.say("")
        # Each target has just announced its address, so the table adds something only for those with several nodes.
        has_nodes = any(len(target.members) > 1 for target in supervisor.targets)
        if supervisor.targets and not request.quiet and (has_nodes or wants_details()):
            printer.table(targets_table(supervisor.rows()))
        if pod_workers:
            pods = pod_workers.job(supervisor.targets)
            run_time_s = None if request.web else plan.load.run_time
            stop_timeout_s = max(resolved.profile.stop_timeout_s, request.launch.stop_timeout_s)
            pods.start(run_time_s and run_time_s + stop_timeout_s, stop_timeout_s)
        session_class = WebSession if request.web else Session
        session = session_class(request, supervisor, resolved.schedule, resolved.scenario, printer, pods=pods)
        yield session
        if isinstance(session, WebSession):
            session.print_performance_report()
        else:
            print_performance_report(directory, printer)
    finally:
        with undisturbed():
            try:
                if session:
                    session.abandon()
            finally:
                if pods:
                    pods.close()
                supervisor.close()
