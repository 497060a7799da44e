"""What a master or local runner does after the load of a test: the final reads, the verdict and the exit code."""

import logging
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from typing import TYPE_CHECKING, Any

import gevent

from swarmproof.load.final_reading import FinalReadPhase, begin_final_reads
from swarmproof.load.options.own import is_planned
from swarmproof.load.process.output.invocation import store_invocation
from swarmproof.load.process.verdicts.locust_exit import fail_on_wrong_replies
from swarmproof.load.process.verdicts.verdict import Verdicts
from swarmproof.load.script.script_exit import exit_status, script_exit
from swarmproof.records.integrity.file_list import RECORDS_JSON, write_file_list
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.step_progress import publishing

if TYPE_CHECKING:
    from locust.env import Environment

logger = logging.getLogger("swarmproof.fleet")


class RunConclusion:
    """Concludes one test after the other. Under a supervisor, it only does the final reads."""

    def __init__(self, environment: Environment) -> None:
        self._environment = environment
        self.verdicts = Verdicts(environment)
        self._final_reads: FinalReadPhase | None = None
        self._background: Any = None  # the greenlet that concludes the last test of the web UI
        self._exporter: Any = None  # the greenlet that then exports it

    @property
    def is_running(self) -> bool:
        """Whether a test is being concluded in the background."""
        return self._background is not None and not self._background.ready()

    @property
    def is_exporting(self) -> bool:
        """Whether the exports of a test are being written in the background."""
        return self._exporter is not None and not self._exporter.ready()

    @property
    def is_needed(self) -> bool:
        """Whether the current test has final reads or gets its verdict from this process."""
        return bool(self._final_reads) or self.verdicts.is_due

    @property
    def _gets_verdict(self) -> bool:
        return self.verdicts.is_due or is_planned(self._environment.parsed_options)

    def publishing_progress(self, run: RunDirectory | None) -> AbstractContextManager[None]:
        """Return the context for work that grows with the run. Its progress goes to the log and to any supervisor."""
        return publishing(run, logger.info) if run else nullcontext()

    def expect(self) -> None:
        """A test was started in the web UI. Call `wait` first."""
        self._background = None
        self.verdicts.expect()

    def begin(self, run: RunDirectory | None) -> None:
        """A test begins; `run` is None if it is not recorded. Errors: RunDirectoryError, OSError."""
        self._final_reads = None
        self.verdicts.begin(run)
        if run is not None:  # the advice of the verdict depends on it
            store_invocation(run, self._environment)

    def prepare_final_reads(self, run: RunDirectory) -> None:
        self._final_reads = begin_final_reads(self._environment, run)

    def conclude(self, run: RunDirectory, recorded: LatencyStore) -> None:
        """Do the final reads of the test that has ended, and check it."""
        with self.verdicts.preparing(run) if self._final_reads else nullcontext():
            if self._final_reads:
                with self.publishing_progress(run):
                    self._final_reads.read()
            if self.verdicts.is_due:
                self.verdicts.conclude(run, recorded)
        self.list_records(run)

    def conclude_in_background(self, run: RunDirectory, recorded: LatencyStore, export: Callable[[], None]) -> None:
        """As `conclude`; then print the report and call `export`."""

        def conclude_and_print() -> None:
            self.conclude(run, recorded)
            self.verdicts.print_report()
            self._exporter = gevent.spawn(export)

        self._background = gevent.spawn(conclude_and_print)

    def wait(self) -> bool:
        """Wait for `conclude_in_background`. Returns False if that was not called for the current test."""
        if self._background is None:
            return False
        self._background.join()
        if self._exporter is not None:
            self._exporter.join()
        return True

    def cancel_export(self) -> None:
        """End an export in the background, which then removes its unfinished file."""
        if self._exporter is not None:
            self._exporter.kill()

    def list_records(self, run: RunDirectory) -> None:
        """List the record files of a test that gets no verdict. For any other, its check does that."""
        if not self._gets_verdict and not run.file(RECORDS_JSON).exists():
            try:
                write_file_list(run)
            except OSError as error:
                logger.error("cannot write %s into %s: %s", RECORDS_JSON, run.path, error.strerror or error)

    def apply_script_exit_code(self, workers_exit_code: int) -> int:
        """Give Locust the exit code that the locustfile chose in any process, and return it."""
        environment = self._environment
        script_exit.apply()
        if environment.process_exit_code and isinstance(environment.process_exit_code, int):
            environment.process_exit_code = exit_status(environment.process_exit_code)
        if workers_exit_code and self._gets_verdict:
            environment.process_exit_code = environment.process_exit_code or workers_exit_code
        return environment.process_exit_code or 0

    def fail_without_verdict(self, run: RunDirectory, recorded: Callable[[], LatencyStore]) -> None:
        """In a test that gets no verdict, make wrong replies fail the process."""
        if not self._gets_verdict:
            fail_on_wrong_replies(self._environment, run, recorded())
