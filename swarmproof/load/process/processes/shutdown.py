"""The exit of a master or local runner: it awaits the last reports, concludes the last test and prints the result."""

import contextlib
import logging
import signal
from typing import Any

import gevent
from gevent.event import Event
from locust.env import Environment
from locust.runners import STATE_RUNNING, STATE_SPAWNING

from swarmproof.core.redaction import redact_data
from swarmproof.load.fleet.distributed import loopback_targets
from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.process.processes.conclusion import RunConclusion
from swarmproof.load.process.processes.run_records import RunRecords
from swarmproof.load.process.verdicts.verdict import stream_of
from swarmproof.load.script.background_errors import background_errors
from swarmproof.load.script.pending_checks import PendingChecks
from swarmproof.load.script.script_exit import script_exit
from swarmproof.load.tracking.internal_errors import internal_errors
from swarmproof.targets.runtime.ending import handling
lazy from swarmproof.core.features import FEATURES

logger = logging.getLogger("swarmproof.fleet")

# Lets the threads run that the script's listeners of `quitting` have woken.
_WAKE_UP_S = 0.005


class Shutdown:
    """The steps in the order of Locust's events: `begin` and `conclude` on `quitting`, and `finish` on `quit`."""

    def __init__(self, environment: Environment, records: RunRecords, conclusion: RunConclusion) -> None:
        self._environment, self._records, self._conclusion = environment, records, conclusion
        self._quitter: Any = None  # the greenlet that shuts Locust down
        self._is_cancelled = False  # whether Ctrl-C has interrupted the shutdown

    @property
    def has_begun(self) -> bool:
        return self._quitter is not None

    def begin(self, *, awaits_workers: bool) -> None:
        if self._quitter not in (None, gevent.getcurrent()):
            # After SIGTERM, Locust's main greenlet starts a second shutdown while the first one waits for something.
            while True:
                try:
                    Event().wait()
                except KeyboardInterrupt:
                    if self._quitter.dead:
                        raise
                    gevent.kill(self._quitter, KeyboardInterrupt)
        self._quitter = gevent.getcurrent()
        if awaits_workers:
            with self._conclusion.publishing_progress(self._records.run):
                self._records.workers.wait_after_quit()

    def conclude(self, pending_checks: PendingChecks, *, is_recording: bool) -> None:
        """Conclude the last test and set the exit code. Call it after the script's listeners of `quitting`."""
        environment, records, conclusion = self._environment, self._records, self._conclusion
        if is_recording and runner_of(environment).state in (STATE_SPAWNING, STATE_RUNNING):
            runner_of(environment).quit()  # after a signal, Locust would choose the exit code before it stops the test
        records.chosen_exit_code = conclusion.apply_script_exit_code(records.workers_exit_code)
        try:
            if is_recording and not environment.web_ui:
                gevent.sleep(_WAKE_UP_S)
                background_errors.count_all()
                pending_checks.report()
            if not conclusion.wait() and is_recording and conclusion.is_needed:
                assert records.run is not None
                self._finish_records()
                conclusion.conclude(records.run, records.store)
            if records.run is not None:
                conclusion.fail_without_verdict(records.run, records.recorded)
        except KeyboardInterrupt:  # it ends the final reads or the check, and the missing verdict counts as unknown
            self._is_cancelled = True
            conclusion.cancel_export()
        finally:
            conclusion.verdicts.set_exit_code(records.run)

    def finish(self, *, prints_summary: bool) -> None:
        """Complete the run's files and print the result. `prints_summary` applies to a test without a verdict."""
        records = self._records
        records.chosen_exit_code = records.chosen_exit_code or script_exit.code or 0  # from a listener of `quit`
        records.note_quit()
        # The event loop, through which gevent delivers signals, does not run any more.
        signals = (signal.SIGINT, signal.SIGTERM) if records.writes_exports else ()
        with contextlib.suppress(KeyboardInterrupt), handling(signals, signal.default_int_handler):
            if not self._is_cancelled:
                self._finish_records()  # the workers' last reports came after test_stop
                if records.run is not None:
                    self._conclusion.list_records(records.run)
                self._print_result(prints_summary=prints_summary)
                records.export()
        self._conclusion.verdicts.print_report()  # if a signal came before it was printed
        records.warn_of_missing_exports()

    def _finish_records(self) -> None:
        """A record that cannot be written rules out a pass, but the result is still printed."""
        try:
            self._records.finish(is_last=True)
        except OSError as error:
            internal_errors.add_and_log(error)

    def _print_result(self, *, prints_summary: bool) -> None:
        records = self._records
        if advice := records.health.advice():
            logger.warning("%s", advice)
        if advice := records.offered.advice():
            logger.error("%s", advice)
        total = self._environment.stats.total
        if total.num_requests == total.num_failures > 0 and (hosts := loopback_targets.hosts_of(self._environment)):
            logger.warning("every request to %s failed; is that the right host?", redact_data(" ".join(hosts)))
        if self._conclusion.verdicts.is_due:
            self._conclusion.verdicts.print_report()
        elif records.run and prints_summary:
            print_summary = FEATURES["locust-summary"]
            print_summary(records.run, records.recorded().measured(), stream_of(self._environment.parsed_options))
