"""A series of runs in one folder, within a time budget and a disk limit, with progress on standard error."""

import contextlib
import math
import re
import shutil
import statistics
import textwrap
import time
import traceback
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from rich.live import Live
from rich.text import Text

from swarmproof.core.exit_codes import (
    EXIT_HARNESS,
    EXIT_INTERRUPTED,
    EXIT_INVALID,
    EXIT_TERMINATED,
    EXIT_THRESHOLD,
    EXIT_UNKNOWN,
    EXIT_VALID,
)
from swarmproof.core.machine_errors import cannot_write
from swarmproof.core.redaction import redact
from swarmproof.faults.schedule import FaultSpec
from swarmproof.load.startup.script_output import HOST_MARK, hosts_in, with_hosts_wrapped
from swarmproof.records.histories.resource_notes import SEARCH_VARIABLE
from swarmproof.records.junit_file import requested_junit_file
from swarmproof.records.loads.steering import SteeringFiles, SteeringOrder
from swarmproof.records.periods import show_s
from swarmproof.records.run.internal_errors import bug_text
from swarmproof.records.run_directory import (
    PLAN_TOML,
    RunDirectory,
    new_folder,
    point_latest_at,
    slug_of,
    write_atomically,
)
from swarmproof.records.storage.replacing import EARLIER
from swarmproof.report.junit import render_single_case
from swarmproof.report.numbers import some
from swarmproof.report.result import headline_of
from swarmproof.report.terminal import printable
from swarmproof.report.text.printer import Printer
from swarmproof.supervisor.api.errors import RunError
from swarmproof.supervisor.api.runner import ChildRun
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.redacted import format_without_secrets
from swarmproof.supervisor.search.disk_limit import DiskLimit
from swarmproof.supervisor.search.harness_errors import HarnessError, is_bug, is_sample
from swarmproof.supervisor.search.locustfile import remember_secret_options
from swarmproof.supervisor.search.shared import shared_by_runs
from swarmproof.supervisor.search.summary import SeriesSummary, not_checked_in, print_summary, write_summary
from swarmproof.supervisor.search.trial import SeriesTrial, worst_of
from swarmproof.supervisor.search.variants import BasePlan, Values
from swarmproof.targets.runtime.ending import Terminated, undisturbed
from swarmproof.targets.runtime.errors import TargetError

#: The start, final reads and report of a small plan. Later estimates use the measured times.
FIRST_OVERHEAD_S: Final = 3.0
#: They vary the faults or the load, on which no race of a `Resource` depends. Its finding would be that of every run.
_WITHOUT_RACES: Final = ("explore", "capacity")
_NAME_CHARS: Final = 60
_REASON_CHARS: Final = 200
_UNFINISHED: Final = {
    "running": (EXIT_UNKNOWN, "the command had not finished when it wrote this"),
    "interrupted": (EXIT_INTERRUPTED, "stopped by Ctrl-C"),
    "terminated": (EXIT_TERMINATED, "stopped by SIGTERM or SIGHUP"),
    "error": (EXIT_HARNESS, "stopped by a harness error"),
}
_MILDER_THAN_AN_ERROR: Final = tuple(headline_of(code)[0] for code in (EXIT_VALID, EXIT_THRESHOLD, EXIT_UNKNOWN))


class OutOfTime(Exception):
    """The next run does not fit into the budget."""


@dataclass(frozen=True)
class SeriesSettings:
    """The options that all series have."""

    out: Path
    budget_s: float = math.inf
    max_disk_bytes: int = 10**9
    markdown: Path | None = None
    as_json: bool = False
    quiet: bool = False


class RunSeries:
    def __init__(self, command: str, base: BasePlan, settings: SeriesSettings) -> None:
        self.base, self.settings = base, settings
        self.trials: list[SeriesTrial] = []
        #: "finished", "budget", or a key of _UNFINISHED.
        self.ending = "running"
        #: The command's estimate of the time that it still needs.
        self.remaining_s: Callable[[], float] = lambda: self.left_s
        self._command = command
        self._error = ""
        self._junit: Path | None = None
        self._began = time.monotonic()
        self._printer = Printer(quiet=settings.quiet)
        self._disk = DiskLimit(settings.max_disk_bytes)
        self._variables: dict[str, str] = {}
        self._warnings: set[str] = set()
        self._overheads_s: list[float] = []
        self._summarize: Callable[[], SeriesSummary] | None = None
        self._root = settings.out.absolute()
        self.folder = new_folder(self._root, f"{command}-{base.name}")

    @property
    def elapsed_s(self) -> float:
        return time.monotonic() - self._began

    @property
    def left_s(self) -> float:
        return max(0.0, self.settings.budget_s - self.elapsed_s)

    def cost_s(self, load_s: float) -> float:
        """How long a run with that much load is expected to take."""
        return load_s + statistics.median(self._overheads_s[-5:] or [FIRST_OVERHEAD_S])

    def conduct(
        self, search: Callable[[], None], summarize: Callable[[], SeriesSummary], faults: Sequence[FaultSpec] = ()
    ) -> int:
        """Run `search` until it returns or is stopped, and report what it has found by then. Returns the exit code.

        `faults`: all that its runs may inject. Errors: PlanError if a target does not permit one.
        """
        self._summarize = summarize
        try:
            remember_secret_options(self.base)
            self._preflight(faults)
            self.say(with_hosts_wrapped(HOST_MARK + self.base.resolved.destination))
            with shared_by_runs(self.base.plan, self.folder, self.say) as self._variables:
                search()
            self.ending = "finished"
        except OutOfTime:
            self.ending = "budget"
        except KeyboardInterrupt:
            self.ending = "interrupted"
        except Terminated:
            self.ending = "terminated"
        except HarnessError as error:
            self.ending, self._error = "error", str(error)
        except OSError as error:
            self.ending, self._error = "error", f"{error.strerror or error} ({error.filename or self.folder})"
        except PlanError:
            if not self.trials:
                shutil.rmtree(self.folder, ignore_errors=True)
            raise
        except Exception as error:
            if not (self.trials and is_bug(error)):
                raise
            traceback.print_exc()
            self.ending, self._error = "error", bug_text(error, "swarmproof")
        with undisturbed():
            summary = self._save(self.settings.markdown)
            if worst := worst_of(self.trials):
                self._point_at((worst if worst.exit_code == EXIT_INVALID else summary.main_run or worst).directory)
            print_summary(summary, self.folder, self._printer, as_json=self.settings.as_json)
        return summary.exit_code

    def _preflight(self, faults: Sequence[FaultSpec]) -> None:
        try:
            lines = self.base.plan.preflight(faults)
        except TargetError as error:
            raise PlanError(str(error)) from error
        for line in lines:
            self.say(line)

    def run(
        self,
        label: str,
        values: Values,
        seed: int | None = None,
        *,
        may_not_start: bool = False,
        faults: Sequence[FaultSpec] = (),
    ) -> SeriesTrial:
        """Run a variant, and keep it in its directory. Errors: OutOfTime, HarnessError, PlanError.

        `may_not_start`: the series goes on if this variant cannot be started. `faults`: its own, for the budget.
        """
        values = values | {"seed": self.base.plan.seed if seed is None else seed}
        load_s = float(values["load"].get("run_time", "0s").removesuffix("s")) or self.base.least_load_s(faults)
        trial = self._new_trial(label, values["seed"], load_s)
        return self._execute(trial, load_s, self._request_for(trial, values), may_not_start=may_not_start)

    @contextlib.contextmanager
    def steer(
        self, label: str, values: Values, least_s: float, most_users: int
    ) -> Iterator[tuple[SeriesTrial, ChildRun]]:
        """Start a variant whose load the caller changes. The caller ends it in time, and waits for the process.

        Errors: OutOfTime unless `least_s` of load fit into the budget; after the block, HarnessError and PlanError.
        """
        trial = self._new_trial(label, self.base.plan.seed, least_s)
        SteeringFiles(RunDirectory(trial.directory)).ask(SteeringOrder())
        request = self._request_for(trial, values | {"seed": trial.seed}) | {"launch": {"most_users": most_users}}
        with self._running(trial, request) as child:
            yield trial, child

    def write_plan(self, path: Path, values: Values) -> None:
        """Store a variant for `swarmproof run`, by default with the seed of the series."""
        path.write_text(format_without_secrets({"seed": self.base.plan.seed} | values, self.base.file), "utf-8")

    def _request_for(self, trial: SeriesTrial, values: Values) -> dict[str, Any]:
        self.write_plan(trial.directory / PLAN_TOML, values)
        return {"plan": values, "options": {}, "shown_as": str(trial.directory / PLAN_TOML)}

    def run_as_given(self, source: str, options: Mapping[str, Any], seed: int) -> SeriesTrial:
        """Run the plan as `swarmproof run` does. Errors: OutOfTime, HarnessError, PlanError."""
        load_s = self.base.plan.load.run_time or 0.0  # or else the measured overhead includes the load
        trial = self._new_trial(f"seed {seed}", seed, load_s)
        return self._execute(trial, load_s, {"plan": source, "options": {**options, "seed": seed}})

    def say(self, text: str) -> None:
        """A line of progress."""
        if not self.settings.quiet:
            self._printer.err.print(Text(printable(redact(text))))

    def say_verdict(self, trial: SeriesTrial) -> None:
        reason = "" if trial.colour == "valid" else f": {textwrap.shorten(trial.reason, _REASON_CHARS)}"
        self.say(f"     {trial.headline}{reason}")

    def _new_trial(self, label: str, seed: int, load_s: float) -> SeriesTrial:
        if self.trials:
            self._save()  # so that not even SIGKILL loses the finished runs
        if self.cost_s(load_s) > self.left_s:
            raise OutOfTime
        number = len(self.trials) + 1
        directory = RunDirectory(self.folder / f"{number:03}-{slug_of(redact(label))[:_NAME_CHARS]}")
        directory.prepare()
        return SeriesTrial(number, label, seed, directory.path)

    def _execute(
        self, trial: SeriesTrial, load_s: float, request: dict[str, Any], *, may_not_start: bool = False
    ) -> SeriesTrial:
        with self._running(trial, request, may_not_start=may_not_start) as child:
            if not child.wait(max(self.left_s, 0.001)):
                self.say("     stopped at the end of the time budget; it does not count")
                raise OutOfTime
        if trial.result is not None:
            self._overheads_s.append(max(0.0, trial.wall_s - load_s))
        return trial

    @contextlib.contextmanager
    def _running(
        self, trial: SeriesTrial, request: dict[str, Any], *, may_not_start: bool = False
    ) -> Iterator[ChildRun]:
        """Start the run, and add it to the series after the block. An exception stops it, and it does not count."""
        base, began = self.base, time.monotonic()
        launch = {**base.launch, **request.get("launch", {})}
        launch |= {} if self._command == "repeat" else {"has_default_limit": False}
        request |= {"directory": str(trial.directory), "file": base.file and str(base.file), "launch": launch}
        request["name"] = base.name
        request["options"]["only_summary"] = True
        variables = self._variables | ({SEARCH_VARIABLE: self._command} if self._command in _WITHOUT_RACES else {})
        try:
            with self._showing(trial), ChildRun(request, variables) as child:
                yield child
            trial.result = child.result()
        except RunError as error:
            trial.error = str(error)
        except PlanError as error:
            if not self.trials:
                raise
            trial.error = str(error)
        finally:
            self._junit = self._junit or requested_junit_file(RunDirectory(trial.directory))
        trial.wall_s = time.monotonic() - began
        trial.read_published_reason()
        if trial.result is not None:
            self._pass_on_warnings(trial.result.output)
            if not (self.trials or base.plan.target):
                self._correct_destination(trial.result.output)
        trial.counts = is_sample(trial, may_not_start=may_not_start)
        self.trials.append(trial)
        if not trial.counts:
            raise HarnessError(trial)

    def _correct_destination(self, output: str) -> None:
        """Only a run shows the hosts that listeners or `config-users` set."""
        for line in hosts_in(output)[-1:]:
            if line != self.base.resolved.destination:
                self.say(with_hosts_wrapped(HOST_MARK + line))

    def _pass_on_warnings(self, output: str) -> None:
        for sentence in re.findall(r"^warning: (.*)", output, re.MULTILINE):
            if sentence not in self._warnings:
                self._warnings.add(sentence)
                self._printer.warn(sentence)

    @contextlib.contextmanager
    def _showing(self, trial: SeriesTrial) -> Iterator[None]:
        """Announce the run; a terminal also counts down."""
        self._point_at(trial.directory)
        end = time.monotonic() + min(self.remaining_s(), self.left_s)

        def clock() -> str:
            left_s = end - time.monotonic()
            left = "" if math.isinf(left_s) else f", about {show_s(max(1, round(left_s)))} left"
            return f"{show_s(round(self.elapsed_s))} elapsed{left}"

        if self.settings.quiet or not self._printer.err.is_interactive:
            self.say(f"{trial.number:>3}  {trial.label}  ({clock()})")
            yield
            return
        self.say(f"{trial.number:>3}  {trial.label}")
        with Live(get_renderable=lambda: Text(f"     {clock()}", "dim"), console=self._printer.err, transient=True):
            yield

    def _point_at(self, run: Path) -> None:
        with contextlib.suppress(OSError):
            point_latest_at(self._root, run)

    def _save(self, markdown: Path | None = None) -> SeriesSummary:
        assert self._summarize is not None
        self._disk.apply(self.trials)
        summary = self._summarize()
        if self.ending in _UNFINISHED:
            code, why = _UNFINISHED[self.ending]
            summary.add_fact("partial", why)
            if self._error:
                summary.facts.append(("error", self._error))
            summary.exit_code = EXIT_INVALID if summary.exit_code == EXIT_INVALID else code
            if self._error and summary.headline in _MILDER_THAN_AN_ERROR:
                summary.headline = headline_of(EXIT_HARNESS)[0]
            elif summary.headline == headline_of(EXIT_VALID)[0]:
                summary.headline = "INCOMPLETE"
        elif self.ending == "budget" and not summary.fills_budget:
            summary.add_fact("partial", "the time budget ended; give a longer one with --for")
        summary.add_fact("time", f"{some(len(self.trials), 'run')} in {show_s(round(self.elapsed_s))}")
        if self._disk.removed_data:
            runs = f" and {some(self._disk.removed_runs, 'whole run')}" if self._disk.removed_runs else ""
            kept = f"; their verdicts are kept in {EARLIER}/" if runs else ""
            summary.add_fact("disk", f"the nodes' data{runs} had to be removed to stay within --max-disk{kept}")
        not_checked = not_checked_in(self.trials)
        summary.lists = [*summary.lists, ("Not checked", not_checked)]
        summary.data = {
            "command": self._command,
            "plan": self.base.name,
            "headline": summary.headline,
            "exit_code": summary.exit_code,
            "ending": self.ending,
            "error": self._error or None,
            "elapsed_s": round(self.elapsed_s, 1),
            "directory": str(self.folder),
            "worst_run": worst.directory.name if (worst := worst_of(self.trials)) else None,
            "not_checked": not_checked,
            **summary.data,
            "runs": [trial.to_json() for trial in self.trials],
        }
        for problem in write_summary(summary, self.folder, markdown):
            self._printer.warn(problem)
        self._write_junit(summary)
        return summary

    def _write_junit(self, summary: SeriesSummary) -> None:
        """Each run has written its result to the file of `--junit-xml`; replace that with the result of the series."""
        if self._junit is None:
            return
        verdict = {EXIT_VALID: "valid", EXIT_INVALID: "invalid", EXIT_THRESHOLD: "missed"}.get(summary.exit_code)
        reason = redact(f"{summary.headline}: {summary.published.lead}")
        try:
            write_atomically(self._junit, render_single_case(self._command, verdict or "unknown", reason))
        except OSError as error:
            self._printer.warn(cannot_write(self._junit, error))
