"""Concludes the tests of a Locust process that has no supervisor, and sets its exit code.

The conclusion has a process of its own: it must not be patched by gevent, nor block the heartbeats of a master.
"""

import logging
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple, TextIO

from swarmproof.core.exit_codes import BY_SEVERITY, EXIT_HARNESS, EXIT_UNKNOWN, worst
from swarmproof.load.locust_adapter.runners import forget_unhandled_exception
from swarmproof.load.options.own import is_planned, own_option
from swarmproof.load.process.verdicts.claims import needs_verdict
from swarmproof.load.process.verdicts.locust_exit import locust_exit
from swarmproof.load.script.script_exit import exit_status
from swarmproof.load.tracking.internal_errors import internal_errors
from swarmproof.records.junit_file import WorstTest, mark_unfinished, request_junit_file
from swarmproof.records.marks import marks_ever_made
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.load_info import LoadInfo, process_exit_code
from swarmproof.records.run.run_info import update_load_info
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError
from swarmproof.targets.runtime.lost_output import write_or_drop
from swarmproof.targets.runtime.own_python import own_environment, own_program

if TYPE_CHECKING:
    from locust.env import Environment

logger = logging.getLogger("swarmproof.fleet")


def stream_of(options: Any) -> TextIO:
    """Return the stream for the result: with `--json`, standard output belongs to Locust's JSON."""
    return sys.stderr if getattr(options, "json", False) else sys.stdout


class ChildVerdict(NamedTuple):
    """The exit code of the verdict without the default limit, and the report for the console."""

    exit_code: int
    text: str


class Verdicts:
    """The verdicts of all tests of one master or local runner. Under a supervisor it only passes on `--junit-xml`."""

    def __init__(self, environment: Environment) -> None:
        self._environment = environment
        junit = own_option(environment.parsed_options, "junit_xml")
        self._junit = Path(junit).absolute() if junit else None
        self._worst = WorstTest()
        self._unprinted = ""
        self._prepared: subprocess.Popen[bytes] | None = None
        self._earlier_exit_code: Any = None  # chosen by the locustfile in an earlier test
        self._was_due_at_begin = False
        self._run: RunDirectory | None = None
        # A headless process has one test, and must not pass if it ends before that begins.
        self._lacks_verdict = not environment.web_ui and self._is_needed()
        if self._junit:
            mark_unfinished(self._junit)

    @property
    def is_due(self) -> bool:
        """Whether the current test is to be concluded by this process."""
        return self._was_due_at_begin or self._has_marks()

    def _has_marks(self) -> bool:
        """Whoever marks a fault asks for a verdict, even on what began as a load test, and cannot take that back."""
        with suppress(OSError):
            return bool(self._run and not is_planned(self._environment.parsed_options) and marks_ever_made(self._run))
        return False

    def _is_needed(self) -> bool:
        return not is_planned(self._environment.parsed_options) and needs_verdict(self._environment)

    def expect(self) -> None:
        """A test was started in the web UI. It counts as unknown unless it begins and is concluded."""
        if self._lacks_verdict:
            self._worst.exit_code = worst(self._worst.exit_code, EXIT_UNKNOWN)
        elif self.is_due:  # Locust keeps these for the whole process, but they belong to the previous result
            forget_unhandled_exception()
            if chosen := self._environment.process_exit_code:
                self._earlier_exit_code = self._earlier_exit_code or chosen
                self._environment.process_exit_code = None
        self._run, self._was_due_at_begin, self._lacks_verdict = None, False, self._is_needed()
        if self._junit:
            mark_unfinished(self._junit)

    def begin(self, run: RunDirectory | None) -> None:
        """A test begins; `run` is None if it is not recorded. Errors: OSError."""
        if self.is_due and self._lacks_verdict:  # the final reads of the previous test raised
            self._worst.exit_code = worst(self._worst.exit_code, EXIT_UNKNOWN)
        self._run = run
        self._was_due_at_begin = self._lacks_verdict = run is not None and self._is_needed()
        if self._junit and run is not None:
            mark_unfinished(self._junit)
            request_junit_file(run, self._junit)

    @contextmanager
    def preparing(self, run: RunDirectory) -> Iterator[None]:
        """Start the process for `conclude` now, so that it imports its code during the final reads in this block."""
        with suppress(OSError):  # `conclude` tries again, and reports it
            self._prepared = _start_child(run) if self.is_due else None
        try:
            yield
        finally:
            child, self._prepared = self._prepared, None
            if child is not None:
                with child:
                    child.kill()

    def conclude(self, run: RunDirectory, recorded: LatencyStore) -> None:
        """Conclude the current test, unless it was only a load test after all. Call it after the final reads."""
        if not (needs_verdict(self._environment, recorded) or self._has_marks()):
            self._was_due_at_begin = self._lacks_verdict = False
            return
        try:
            self._store_locust_exit(run)
            exit_code, self._unprinted = conclude_in_child(run, self._prepared)
        except (OSError, RunDirectoryError) as error:
            logger.error("no verdict: %s", error)
            exit_code = EXIT_HARNESS
        self._worst.add(run, exit_code)
        self._lacks_verdict = False

    def _store_locust_exit(self, run: RunDirectory) -> None:
        try:
            update_load_info(run, LoadInfo(locust_exit=locust_exit(self._environment)))
        except OSError as error:  # this rules out a pass, but the check still has a result to print
            internal_errors.add_and_log(error)

    def print_report(self) -> None:
        """Print the report of the last concluded test, unless that has been done."""
        text, self._unprinted = self._unprinted, ""
        write_or_drop(stream_of(self._environment.parsed_options), text)

    def set_exit_code(self, last: RunDirectory | None) -> None:
        """Make Locust exit with the code of the worst test. `last` is the directory of the last one."""
        if self._earlier_exit_code and not self._environment.process_exit_code:
            self._environment.process_exit_code = exit_status(self._earlier_exit_code)
        exit_code = self._worst.exit_code
        if self._lacks_verdict:
            logger.warning("there is no verdict: the test did not begin, or was interrupted before it was checked")
            exit_code = worst(exit_code, EXIT_UNKNOWN)
        elif exit_code and self._worst.run not in (None, last):
            logger.warning("an earlier test decides the exit code: %s", self._worst.run and self._worst.run.path)
        if exit_code and not self._environment.process_exit_code:
            self._environment.process_exit_code = process_exit_code(exit_code, locust_exit(self._environment))


def _start_child(run: RunDirectory) -> subprocess.Popen[bytes]:
    command = own_program("swarmproof.conclusion", str(run.path))
    return subprocess.Popen(command, env=os.environ | own_environment(), stdin=subprocess.PIPE, stdout=subprocess.PIPE)


def conclude_in_child(run: RunDirectory, prepared: subprocess.Popen[bytes] | None = None) -> ChildVerdict:
    """Run `swarmproof.report.conclusion.conclude` in a new process, or in a prepared one. Errors: OSError."""
    with prepared if prepared and prepared.poll() is None else _start_child(run) as child:
        try:
            output, _ = child.communicate(b"\n")
        except BaseException:
            child.kill()
            raise
    text = output.decode(errors="replace").replace(os.linesep, "\n")
    if text and child.returncode in BY_SEVERITY:
        return ChildVerdict(child.returncode, text)
    logger.error("no verdict: the check of %s ended with status %d", run.path, child.returncode)
    return ChildVerdict(EXIT_HARNESS, text)
