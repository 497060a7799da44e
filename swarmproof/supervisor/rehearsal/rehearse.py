"""`swarmproof try` from top to bottom. It is a run without faults, load or verdict, in a temporary directory."""

import re
import shutil
import tempfile
from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

from swarmproof.core.redaction import redact
from swarmproof.core.redaction.logs import are_logs_private
from swarmproof.judge.limit_language.limit_names import why_unmatched
from swarmproof.judge.limit_language.limits import Limit
from swarmproof.judge.limit_language.query_names import query_named
from swarmproof.judge.limit_language.selectors import selector_of
from swarmproof.load.startup.jobs import TryJob
from swarmproof.records.examples.steps import Began, Step
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.run_info import FinalRead, RunInfo, write_run_info
from swarmproof.records.run.traffic import read_traffic
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.text.printer import Printer
from swarmproof.supervisor.launcher.locust_process import LocustFleet
from swarmproof.supervisor.load import describe_load
from swarmproof.supervisor.load_test import FIRST_PROGRESS_WITHIN_S
from swarmproof.supervisor.prometheus.phases import try_queries
from swarmproof.supervisor.reads.read_back import describe, print_cleanup
from swarmproof.supervisor.reads.read_phase import POLL_S, ReadPhase
from swarmproof.supervisor.rehearsal.output import StepOutput
from swarmproof.supervisor.rehearsal.target_evidence import describe_targets
from swarmproof.supervisor.request import LoadRefused, RunRequest
from swarmproof.supervisor.run import resolve, start_targets
from swarmproof.supervisor.run_facts import facts_at_start
from swarmproof.supervisor.testbed import Testbed
from swarmproof.supervisor.watch.traffic_watch import watch_if_needed
from swarmproof.targets.runtime.ending import undisturbed
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.process import STAY_IN_FOREGROUND

#: Beyond a step's time limit. Locust cannot stop a step that blocks in native code.
_STOP_WITHIN_S: Final = 10.0
#: The keys of [load] that say what a user does, and not how much load there is.
_SCRIPT_KEYS: Final = {"locustfile", "host", "env", "options", "classes"}


class TryOptions(NamedTuple):
    """Fields of `TryJob`."""

    task: str
    task_timeout_s: float
    is_verbose: bool
    repeat: int


class _Printer(Printer):
    """Leaves out references to the temporary directory, which is gone by the time that the user could look."""

    def __init__(self, folder: Path) -> None:
        super().__init__()
        path = rf"{re.escape(str(folder))}[^\s;)]*"
        self.without_paths = partial(re.compile(rf" \({path}\)|; see {path}").sub, "")

    def evidence(self, text: str) -> None:
        super().evidence(self.without_paths(text))


def rehearse(request: RunRequest, options: TryOptions) -> bool:
    """Try a plan, print its steps, and return whether some passed and none failed. Raises the errors of `supervise`."""
    plan, run_time_s = request.plan, request.plan.load.run_time
    request = _without_load(request, is_verbose=options.is_verbose)
    resolved = resolve(request, Printer())
    folder = Path(tempfile.mkdtemp(prefix="swarmproof-try-")).resolve()
    printer, testbed = _Printer(folder), None
    try:
        testbed = Testbed.for_plan(RunDirectory.create(folder, request.name), resolved, printer)
        testbed.guard.protect(folder)
        start_targets(request, testbed)
        output = _run_locust(request, options, testbed, printer)
        for node, _ in testbed.deaths:
            advice = f"; {STAY_IN_FOREGROUND}" if getattr(node, "went_to_background", False) else ""
            output.show(Step("", node.name, problems=[f"it died (see above){advice}"]))
        _print_logs(testbed, output.failed, printer)
        if output.is_finished and not options.task:
            limits = [limit for limit in plan.limits if not query_named(limit, plan.queries)]
            _print_unknown_names(limits, testbed.run, printer)
        for outcome in () if options.task else try_queries(plan, request.beside):
            if isinstance(outcome, Step):
                output.show(outcome)
            else:
                printer.evidence(redact(outcome))
    except TargetError as error:
        printer.error(printer.without_paths(str(error)))
        return False
    finally:
        with undisturbed():
            if testbed is not None:
                testbed.close()
            shutil.rmtree(folder, ignore_errors=True)
    tally = output.tally
    for line in (*tally.lines(options.repeat, run_time_s), *tally.summary()):
        printer.evidence(line)
    return bool(tally.counted) and not tally.failed


def _without_load(request: RunRequest, *, is_verbose: bool) -> RunRequest:
    plan = request.plan
    load = plan.load.model_construct(users=1, **{key: getattr(plan.load, key) for key in _SCRIPT_KEYS})
    changes = {"load": load, "fault": [], "thresholds": {}, "private_logs": plan.private_logs and not is_verbose}
    launch = replace(request.launch, may_be_endless=True, is_rehearsal=True)
    return replace(request, plan=plan.model_copy(update=changes), launch=launch)


def _run_locust(request: RunRequest, options: TryOptions, testbed: Testbed, printer: Printer) -> StepOutput:
    run, commands = testbed.run, testbed.run.file("debugger")
    write_run_info(
        run, RunInfo.from_json(facts_at_start(request.name, request.plan, request.text, (), testbed.targets))
    )
    job = partial(TryJob, commands_file=str(commands), **options._asdict())
    load = describe_load(request, request.resolved.scenario, testbed.targets)
    fleet = LocustFleet(run, load, testbed.guard, printer.say, job, has_services=bool(testbed.targets))
    reads = ReadPhase(run, testbed, fleet)
    output = fleet.output = StepOutput(fleet.commander.log_path, commands, printer, is_verbose=options.is_verbose)
    traffic = watch_if_needed(testbed, fleet.processes, may_stray=True)
    try:
        with traffic or nullcontext():
            if traffic:
                traffic.note_load(run)
            fleet.start()
            problem = _follow(fleet, reads, output, options.task_timeout_s)
            if traffic:
                traffic.save(run)
        if output.latest is None and not problem:
            raise LoadRefused(fleet.refusal() or f"Locust ended before any user started; {fleet.last_words()}")
        stores = reads.run(lambda: None, keeps_locust=False)
        reads.end_locust()
    finally:
        with undisturbed():
            output.close()
            reads.abandon()
            fleet.kill()
    if not output.is_finished:
        latest = output.latest or Began("", "locustfile")
        output.show(Step(latest.owner, latest.name, problems=[problem or f"Locust {fleet.commander.describe_end()}"]))
    for name, found in stores.items():
        read = FinalRead.from_json(found)
        if read.problem or read.unread:
            output.show(Step("", name, problems=describe(found)))
    print_cleanup(run, printer)
    return output


def _follow(fleet: LocustFleet, reads: ReadPhase, output: StepOutput, task_timeout_s: float) -> str:
    """Print the steps until the users have stopped. Returns why Locust had to be killed, or ""."""
    while not (fleet.finished.wait(POLL_S) or reads.is_ready):
        output.show_new()
        is_in_user = output.latest is not None and output.latest.owner
        output.silence.limit_s = task_timeout_s + (_STOP_WITHIN_S if is_in_user else FIRST_PROGRESS_WITHIN_S)
        if fleet.setups().is_running:
            output.silence.restart()
        if output.silence.has_expired and not output.is_debugged:
            fleet.kill()
            return f"did not return within {output.silence.limit_s:g} s, so Locust was killed"
    output.show_new()
    return ""


def _print_logs(testbed: Testbed, failed: list[Step], printer: Printer) -> None:
    """Print the end of the targets' logs, unless the replies explain all failures."""
    if are_logs_private():
        if failed:
            printer.say("the plan has private_logs, so bodies and logs are shown only with -v")
    else:
        for text in describe_targets(testbed.targets, failed, read_traffic(testbed.run)):
            printer.evidence(text)


def _print_unknown_names(limits: Sequence[Limit], run: RunDirectory, printer: Printer) -> None:
    """It is no failure, because a run may send requests that one user does not."""
    of_load = (limit for limit in limits if not limit.statistic.is_of_service)
    if named := {limit.left: limit.operation for limit in of_load if limit.operation}:
        store = LatencyStore.load(run)
        for left, name in named.items():
            request = selector.name if (selector := selector_of(store, name)) else name
            if request and (why := why_unmatched(store, redact(request))):
                printer.evidence(redact(f"threshold {left}: {why}"))
