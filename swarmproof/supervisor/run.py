"""The supervisor: `supervise` is a run from top to bottom, for the main job, `swarmproof run`, `run_plan` and searches.

The first Ctrl-C ends the load early and still gives a verdict; a second one, SIGTERM or SIGHUP only cleans up.
"""

from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress

from swarmproof.core.details import wants_details
from swarmproof.core.fleet_key import KEY_VARIABLE, fleet_key
from swarmproof.core.redaction.logs import set_logs_private
from swarmproof.faults.preconditions import prepare_deploys
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.contents import Contents
from swarmproof.report.text.printer import Printer, targets_table
from swarmproof.supervisor.launcher.remote_workers import RemoteJob, RemoteWorkers
from swarmproof.supervisor.load import choose_hosts
from swarmproof.supervisor.load_test import LoadTest
from swarmproof.supervisor.own_clusters import prepare_own_clusters
from swarmproof.supervisor.request import RunRequest
from swarmproof.supervisor.resolved import ResolvedPlan
from swarmproof.supervisor.testbed import Testbed
from swarmproof.targets.runtime.ending import Terminated, undisturbed
from swarmproof.targets.runtime.errors import TargetError
lazy from swarmproof.core.features import FEATURES
lazy from swarmproof.supervisor.dry_run import print_plan
lazy from swarmproof.supervisor.web_load_test import WebLoadTest

# The web UI accepts any number of users; the targets' connection limits are set for this many.
WEB_USERS = 10_000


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
        with _undisturbed_exit() as processes:
            testbed = processes.enter_context(_create_testbed(request, printer))
            _start_servers(request, testbed, printer, pod_workers)  # in dependency order
            pods = _start_pods(request, testbed, pod_workers, processes) if pod_workers else None
            test_class = WebLoadTest if request.web else LoadTest
            test = test_class(request, testbed, resolved.schedule, resolved.scenario, printer, pods=pods)
            processes.callback(test.abandon)
            at_end.enter_context(_closing(test))
            with test.loading():
                test.start_load()  # Locust, with the users
                while test.await_load():  # once, or for each test that is started in the web UI
                    test.start_faults()  # their times count from the start of the load
                    test.follow_load()
            test.run_final_reads()  # after healing all faults
            test.stop()
            test.print_f00d_report()
        exit_code = test.conclude()  # the verdict: check the records and report
        with suppress(KeyboardInterrupt, Terminated):  # the verdict remains
            test.export()
            test.final_metrics.await_scrapers(exit_code)
    return exit_code, test.contents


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


def start_targets(request: RunRequest, testbed: Testbed) -> None:
    """Start the services in dependency order. A wrong host is refused before that. Raises TargetError."""
    resolved = request.resolved
    host = choose_hosts(resolved, testbed.targets).get("host", "")
    prepare_own_clusters(testbed, resolved.plan, resolved.locustfiles, resolved.launch, host)
    if request.on_start:
        request.on_start(testbed.run)
    testbed.start(needs_control=request.web, launch=resolved.launch)


def _create_testbed(request: RunRequest, printer: Printer) -> Testbed:
    """Create the run directory and the targets, without starting them."""
    resolved = request.resolved
    plan, launch = resolved.plan, resolved.launch
    if launch.may_be_endless and plan.load.run_time is None and not (request.web or resolved.stages_s):
        printer.say("no run time (-t) is given: the load runs until the script ends it or you press Ctrl-C")
    users = max(plan.load.users, WEB_USERS if request.web else launch.most_users)
    if plan.load.classes or not request.web:  # WEB_USERS allows for a script's Loads, without importing it
        users += resolved.class_users
    directory = request.directory or RunDirectory.create(request.root, request.name)
    printer.say(plan.title or f"running {request.file.name if request.file else request.name}")
    if request.web and resolved.network.isolated:
        _ = resolved.web_port  # choose it now: inside the namespaces, the machine's ports cannot be probed
    return Testbed.for_plan(directory, resolved, printer, users)


def _start_servers(request: RunRequest, testbed: Testbed, printer: Printer, pod_workers: RemoteWorkers | None) -> None:
    """Start the targets and list them. Refuses workers that cannot reach them, and deploys that cannot work."""
    if pod_workers:
        pod_workers.check(testbed.targets)
        pod_workers.save_file_list(testbed.run.path)
    start_targets(request, testbed)
    prepare_deploys([fault.spec for fault in request.resolved.schedule], testbed.targets, testbed.commands)
    if testbed.targets and not request.quiet and wants_details():  # each target has just announced its address
        printer.say("")
        printer.table(targets_table(testbed.rows()))


def _start_pods(request: RunRequest, testbed: Testbed, workers: RemoteWorkers, processes: ExitStack) -> RemoteJob:
    pods = workers.job(testbed.targets)
    processes.callback(pods.close)
    run_time_s = None if request.web else request.resolved.plan.load.run_time
    stop_timeout_s = max(request.resolved.profile.stop_timeout_s, request.launch.stop_timeout_s)
    pods.start(run_time_s and run_time_s + stop_timeout_s, stop_timeout_s)
    return pods


@contextmanager
def _undisturbed_exit() -> Iterator[ExitStack]:
    """Yield a stack whose clean-up no signal interrupts."""
    stack = ExitStack()
    try:
        yield stack
    finally:
        with undisturbed():
            stack.close()


@contextmanager
def _closing(test: LoadTest) -> Iterator[None]:
    """Leave it when the run's processes are gone. It records a termination, and closes the endpoint of the metrics."""
    with closing(test.final_metrics):
        try:
            yield
        except KeyboardInterrupt, Terminated:
            with undisturbed():
                test.note_termination()
            raise
        finally:
            test.warn_of_missing_exports()
