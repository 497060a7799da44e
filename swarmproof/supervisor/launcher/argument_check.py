"""Checks a command line against the locustfile's own parser, before anything is started.

That takes a process of its own, because importing Locust patches the standard library. It runs the `inspect` job.
"""

import contextlib
import json
import os
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from swarmproof.core.portable import system
from swarmproof.core.redaction import remember, remember_secret
from swarmproof.core.redaction.logs import read_tail
from swarmproof.core.redaction.options import remember_secret_flags
from swarmproof.load.startup.arguments import LocustfileInfo, Question, SortedArguments
from swarmproof.load.startup.jobs import IMPORT_WITHIN_S, LOCUST_PROGRAM, InspectJob, job_environment
from swarmproof.supervisor.launcher.known_locustfiles import remember_info
from swarmproof.supervisor.launcher.last_words import last_words, why_not_loaded
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.own_python import own_environment, own_program

_TAIL_BYTES: Final = 16 * 1024


class InvalidLoad(TargetError):
    """The locustfile cannot be imported, because one of its `Load`s is invalid."""


def check_arguments(question: Question, env: Mapping[str, str] | None = None) -> SortedArguments:
    """Import the locustfile with the additional variables `env`, and sort the command line. Raises TargetError."""
    with tempfile.TemporaryFile() as result, tempfile.TemporaryFile() as log:
        job = job_environment(InspectJob(question, result_fd=0))  # Windows passes on only the standard streams
        with system.start_group(
            own_program(LOCUST_PROGRAM),
            stdin=result,
            stdout=log,
            stderr=log,
            env={**os.environ, **(env or {}), **own_environment(env), **job},
        ) as process:
            try:
                system.wait_for(process)
            finally:  # also what the locustfile has started
                with contextlib.suppress(ProcessLookupError, PermissionError):
                    system.signal_group(process.pid, system.KILL)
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
    if process.returncode == system.TIMED_OUT:
        raise TargetError(f"importing the locustfile took more than {IMPORT_WITHIN_S} s")
    raise (InvalidLoad if found.get("has_invalid_load") else TargetError)(
        found.get("refused") or why_not_loaded(lines) or f"the locustfile cannot be run: {last_words(lines)}"
    )
