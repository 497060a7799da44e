"""`--threshold` and `--junit-xml` for plain Locust runs, evaluated like the thresholds of a plan.

A missed threshold gives exit code 4, unless a protocol violation, which is more serious, gives 1.
"""

import argparse
import logging
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

from locust.runners import STATE_RUNNING, STATE_SPAWNING, WorkerRunner

from swarmproof.exit_codes import EXIT_HARNESS, EXIT_INVALID, EXIT_THRESHOLD, EXIT_UNKNOWN
from swarmproof.judge.checks import thresholds
from swarmproof.judge.checks.limits import ThresholdError, split_limits
from swarmproof.judge.verdict import INVALID, MISSED, UNKNOWN, VALID, Check
from swarmproof.locust_adapter.listeners import listeners_of, prepend_listener
from swarmproof.own_options import own_option
from swarmproof.records.faults import read_faults
from swarmproof.records.latency import LatencyStore
from swarmproof.records.run_directory import RUN_JSON, RunDirectory, write_atomically
from swarmproof.records.violations import INFORMATIONAL, read_violations
from swarmproof.report.failures import errors_of
from swarmproof.report.lines import threshold_lines

logger = logging.getLogger("swarmproof.fleet")

REQUESTS: Final = "requests"


def given(options: Any) -> dict[str, str]:
    """The limits on the command line or in the start form, as run.json has those of plans. Errors: ThresholdError."""
    return split_limits(own_option(options, "threshold") or "")


def note(run: RunDirectory, limits: dict[str, str]) -> None:
    """Into run.json, beside those of a plan."""
    if limits:
        planned = (run.read_json(RUN_JSON) or {}).get("thresholds") or {}
        run.update_json(RUN_JSON, {"thresholds": {**planned, **limits}})


def add_options(parser: Any) -> None:
    """To Locust's parser; a mistake in one is told at once, in a sentence."""
    # Straight to the parser: Locust's web form does not show the options of an argument group.
    parser.add_argument(
        "--threshold",
        action=_Another,
        default="",
        type=_limits,
        metavar="LIMIT",
        help="a condition that must hold, or the exit code is 4: 'p99{envelope echo}<5ms', 'fail_ratio over "
        "9s<0.05 abort' (ends the run); repeat the option or separate conditions with ;",
    )
    group = parser.add_argument_group("swarmproof", "run results")
    group.add_argument(
        "--junit-xml",
        default="",
        type=_writable,
        metavar="FILE",
        help="write the threshold results to this file as JUnit XML",
    )


class _Another(argparse._AppendAction):
    """One text of all that were given: what a field of the form can show, and a list cannot."""

    def __call__(
        self, parser: argparse.ArgumentParser, namespace: argparse.Namespace, values: Any, option: str | None = None
    ) -> None:
        before = getattr(namespace, self.dest, "")
        setattr(namespace, self.dest, f"{before}; {values}" if before else values)


def _limits(text: str) -> str:
    try:
        split_limits(text)
    except ThresholdError as error:
        raise argparse.ArgumentTypeError(str(error)) from None
    return text.strip()


def problem(text: str) -> str:
    """What is wrong with thresholds that were typed into the start form, as a sentence; "" when nothing is."""
    try:
        split_limits(text)
    except ThresholdError as error:
        return f"Threshold: {error}"
    return ""


def _writable(text: str) -> str:
    if text and (Path(text).is_dir() or not Path(text).absolute().parent.is_dir()):
        raise argparse.ArgumentTypeError(f"{text!r} cannot be written: it must be a file in an existing directory")
    return text


def conclude(
    environment: Any, run: RunDirectory, limits: dict[str, str], recorded: Callable[[], LatencyStore]
) -> Check | None:
    """Measure the limits of a run that is over, and write what came of them. None: nothing was asked for.

    `recorded` gives the latencies of all processes.
    """
    junit = own_option(environment.parsed_options, "junit_xml")
    if not limits and not junit:
        return None
    from swarmproof.judge.case import Case  # only now: every process of a load would wait for it
    from swarmproof.judge.history import read_history

    facts = run.read_json(RUN_JSON) or {}
    case = Case(read_history(()), faults=read_faults(run), latency=recorded(), facts={**facts, "thresholds": limits})
    check = thresholds.check(case)
    run.update_json(RUN_JSON, {"threshold_results": check.to_json()})
    if junit:
        _write_junit(environment, run, Path(junit), check)
    return check


def _write_junit(environment: Any, run: RunDirectory, path: Path, check: Check) -> None:
    # Here, not above: the reports bring plotly with them, which takes longer to import than Locust.
    from swarmproof.report.contents import read_contents
    from swarmproof.report.junit import render_junit

    contents = read_contents(run)
    # run.json has them from when the load ended; workers have reported since.
    contents.facts["load"] = {**contents.load, "errors": errors_of(environment.runner)}
    contents.verdict = {"checks": [_requests(environment).to_json(), check.to_json()]}
    try:
        write_atomically(path, render_junit(contents))
    except OSError as error:
        logger.error("cannot write --junit-xml %s: %s", path, error.strerror)
        environment.process_exit_code = EXIT_HARNESS


def _requests(environment: Any) -> Check:
    """Failed requests, as Locust's own exit code has them."""
    failed = sum(error.occurrences for error in environment.runner.errors.values())
    total = environment.stats.total.num_requests
    if failed and getattr(environment.parsed_options, "exit_code_on_error", 1):
        return Check(REQUESTS, INVALID, f"{failed} failures of {total} requests")
    return Check(REQUESTS, VALID, f"{total} requests, {failed} failures")


def lines(check: Check) -> list[str]:
    """For the console: one for each limit, and why the run was ended if it was."""
    return [text for _, text in threshold_lines(check.to_json())]


def tell(
    environment: Any, run: RunDirectory | None, limits: dict[str, str], recorded: Callable[[], LatencyStore]
) -> None:
    """After a run that was started in the web UI, which goes on without exit code."""
    check = conclude(environment, run, limits, recorded) if run is not None else None
    for line in lines(check) if check is not None else ():
        logger.info("%s", line)


def _on_quitting(environment: Any, **_: Any) -> None:
    """Called last: the master has heard its workers by then, and locustfiles have set the exit code that they want."""
    extension = getattr(environment, "swarmproof", None)
    if extension is None or isinstance(environment.runner, WorkerRunner):
        return
    if environment.runner.state in (STATE_SPAWNING, STATE_RUNNING):
        environment.runner.quit()  # a signal ended the run; Locust would stop it only after asking for the exit code
    run: RunDirectory | None = extension.run
    if run is None:
        return
    check = extension.thresholds = conclude(environment, run, extension.limits, extension.recorded)
    if environment.process_exit_code:
        extension.chosen_exit_code = environment.process_exit_code
        return  # a locustfile has something bad to say itself
    counts = read_violations(run)[0]
    raised = extension.recorded().evidence.raised
    if any(number for (kind, _), number in counts.items() if kind not in INFORMATIONAL) or any(
        place.is_check for place in raised
    ):
        # A locustfile may look at Locust's figures alone, and --reset-stats removes failures from them.
        if environment.process_exit_code == 0 or environment.reset_stats:
            environment.process_exit_code = getattr(environment.parsed_options, "exit_code_on_error", EXIT_INVALID)
    elif check is not None and check.verdict == MISSED:
        environment.process_exit_code = EXIT_THRESHOLD
    elif check is not None and check.verdict == UNKNOWN:
        environment.process_exit_code = EXIT_UNKNOWN


def decide_last(environment: Any) -> None:
    """Locust calls the listeners of `quitting` backwards: ours goes first in the list, wherever it was imported."""
    quitting = environment.events.quitting
    if _on_quitting not in listeners_of(quitting):
        prepend_listener(quitting, _on_quitting)
