"""Checks a command line against the locustfile's own parser, before anything is started.

That takes a process of its own, because importing Locust patches the standard library. It runs the `inspect` job.
The process is a copy of the spare if there is one, unless additional variables might affect the import of Locust.
"""

import contextlib
import json
import os
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import IO, Final

from swarmproof.core.portable import system
from swarmproof.core.redaction import remember, remember_secret
from swarmproof.core.redaction.logs import read_tail
from swarmproof.core.redaction.options import remember_secret_flags
from swarmproof.load.startup.arguments import LocustfileInfo, Question, SortedArguments
from swarmproof.load.startup.jobs import IMPORT_WITHIN_S, LOCUST_PROGRAM, InspectJob, job_environment
from swarmproof.supervisor.launcher.known_locustfiles import remember_info
from swarmproof.supervisor.launcher.last_words import last_words, why_not_loaded
from swarmproof.supervisor.launcher.spare import run_in_copy_of_spare
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.own_python import own_environment, own_program

_TAIL_BYTES: Final = 16 * 1024


class InvalidLoad(TargetError):
    """The locustfile cannot be imported, because one of its `Load`s is invalid."""


def check_arguments(question: Question, env: Mapping[str, str] | None = None) -> SortedArguments:
    """Import the locustfile with the additional variables `env`, and sort the command line. Raises TargetError."""
    with tempfile.TemporaryFile() as result, tempfile.TemporaryFile() as log:
        job = job_environment(InspectJob(question, result_fd=0))  # Windows passes on only the standard streams
        if env or (exit_code := run_in_copy_of_spare(job, result, log)) is None:
            exit_code = _run_in_new_process({**(env or {}), **own_environment(env), **job}, result, log)
        result.seek(0)
        found = json.loads(result.read() or "{}")
        lines = read_tail(log, _TAIL_BYTES).splitlines()
    if "answer" in found:
        answer = SortedArguments(**found["answer"] | {"defines": LocustfileInfo(**found["answer"]["defines"])})
        files = [Path(file) for file in found["files"]]
        remember_info(files, (env or {}) if question.locustfiles else None, answer.defines)
        for secret in answer.secrets:
            remember_secret(secret)
        remember(answer.overrides)
        remember_secret_flags(answer.secret_flags)
        return answer
    if exit_code == system.TIMED_OUT:
        raise TargetError(f"importing the locustfile took more than {IMPORT_WITHIN_S} s")
    raise (InvalidLoad if found.get("has_invalid_load") else TargetError)(
        found.get("refused") or why_not_loaded(lines) or f"the locustfile cannot be run: {last_words(lines)}"
    )


def _run_in_new_process(variables: Mapping[str, str], stdin: IO[bytes], log: IO[bytes]) -> int:
    for file in stdin, log:
        file.truncate(0)  # a copy of the spare may have begun
    env = {**os.environ, **variables}
    with system.start_group(own_program(LOCUST_PROGRAM), stdin=stdin, stdout=log, stderr=log, env=env) as process:
        try:
            return system.wait_for(process)
        finally:  # also what the locustfile has started
            with contextlib.suppress(ProcessLookupError, PermissionError):
                system.signal_group(process.pid, system.KILL)
