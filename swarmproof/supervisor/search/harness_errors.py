"""Separates the runs that say something about the system under test from those in which swarmproof itself failed."""

import errno
import os
from typing import Final

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.core.registry import plugin_failure
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError
from swarmproof.supervisor.api.execution import PLAN_ERRORS
from swarmproof.supervisor.search.trial import SeriesTrial
from swarmproof.targets.runtime.program import common_errors

#: The C library's messages. A service that fails on a full disk gives no errno, only this in its quoted log.
_NO_SPACE: Final = (os.strerror(errno.ENOSPC), os.strerror(errno.EDQUOT))


class HarnessError(Exception):
    """Ends a series: further runs would probably fail in the same way. `trial` is the run that failed."""

    def __init__(self, trial: SeriesTrial, problem: str = "") -> None:
        problem = problem or f"had a harness error, and does not count: {trial.reason}"
        super().__init__(f"run {trial.number:03} {problem}")
        self.trial = trial


def is_bug(error: BaseException) -> bool:
    """Whether it is an unexpected exception of swarmproof, for which no message to the user is prepared."""
    expected = (HarnessError, OSError, MemoryError, *PLAN_ERRORS, *common_errors())
    return isinstance(error, Exception) and not isinstance(error, expected) and not plugin_failure(error)


def is_sample(trial: SeriesTrial, *, may_not_start: bool) -> bool:
    """Whether the run counts. One that was cut short by the crash of a service does, although it exits with 3.

    `may_not_start`: it has a setup of its own, such as a simulated disk, and failing to start with that is a result.
    """
    if trial.exit_code != EXIT_HARNESS:
        return True
    try:
        info = read_run_info(RunDirectory(trial.directory))
    except RunDirectoryError, OSError:
        return False
    if any(text in trial.reason for text in _NO_SPACE):
        return False
    if not info:  # it is written when the services are ready
        return may_not_start
    problems = set(info.harness_problems)
    return trial.result is not None and bool(problems) and problems <= set(info.unexpected_deaths or ())
