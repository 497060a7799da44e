"""The life of a spare Locust process until it has a job. `supervisor.launcher.spare` is the other side."""

import contextlib
import io
import json
import os
import sys
import traceback
from pathlib import Path
from typing import Final, NoReturn, cast

lazy from gevent.os import fork_gevent

from swarmproof.core.portable import system
from swarmproof.core.quick_imports import importing_quickly, without_spinning_threads
from swarmproof.core.redaction import remember_process
from swarmproof.load.locust_adapter.startup import import_locust_quickly
from swarmproof.load.startup.spare_messages import ANSWER_MARK, FORK_MARK, Answer, ForkedJob, MainCommand
from swarmproof.load.startup.used_files import SCENARIOS_PACKAGE
from swarmproof.targets.runtime.own_python import take_job_of_spare
lazy from swarmproof.load.control.pauses import prepare_worker
lazy from swarmproof.load.process.preparation.main_command import read_main_command

#: What every job needs. Its import must not depend on the job's arguments or variables.
_FOR_ANY_LOAD: Final = ("swarmproof.load.process.extension",)
#: What mixed.py imports. Locust executes that file itself, so importing it here would register its listeners twice.
_FOR_MAIN_JOB: Final = (
    "swarmproof.load.process.always_record",
    *(f"{SCENARIOS_PACKAGE}.{name}" for name in ("envelope", "f00d", "raft_kv", "websocket_echo", "websocket_rpc")),
)


def wait_as_spare() -> None:
    """Import Locust, answer a command of the main job, and then take over the job's arguments, variables and log.

    It also returns in the copy that is made for a `ForkedJob`.
    """
    messages = cast(io.BufferedReader, sys.stdin.buffer)
    command = json.loads(messages.readline() or "null")
    with contextlib.suppress(Exception), importing_quickly() if command else without_spinning_threads():
        import_locust_quickly(*(_FOR_MAIN_JOB if command else _FOR_ANY_LOAD))  # the next import raises any error again
    if command:
        _send(answer := _answer(MainCommand(*command)))
        if answer.job is not None:
            prepare_worker()  # while the servers start
    while messages.peek().startswith(FORK_MARK):
        if _fork_for(ForkedJob(*json.loads(messages.readline().removeprefix(FORK_MARK)))):
            return
    take_job_of_spare()
    if command:
        remember_process()  # the extension was attached before the supervisor had passed on its secrets


def _send(answer: Answer) -> None:
    sys.stdout.buffer.write(ANSWER_MARK + json.dumps(answer).encode() + b"\n")
    sys.stdout.flush()


def _fork_for(job: ForkedJob) -> bool:
    """Return True in a copy that has taken over the job, and False in this process when the copy has ended."""
    sys.stdout.flush()
    with open(job.stdin, "r+b") as stdin, open(job.log, "ab") as log:
        if not (child := fork_gevent()):
            os.setsid()
            sys.argv[1:] = []
            os.environ.update(job.variables)
            for source, descriptor in ((stdin, 0), (log, 1), (log, 2)):
                os.dup2(source.fileno(), descriptor)
            return True
    exit_code = _wait_for(child)
    with contextlib.suppress(ProcessLookupError, PermissionError):
        system.signal_group(child, system.KILL)  # what the locustfile has started
    _send(Answer(None, exit_code))
    return False


def _wait_for(child: int) -> int:
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])


def _answer(command: MainCommand) -> Answer:
    """Read the command in a copy of this process, which keeps the effects of the script and the parser out of it."""
    sys.stdout.flush()
    reading, writing = os.pipe()
    if not (child := fork_gevent()):
        _write_job_and_exit(command, writing)
    open(writing, "wb").close()  # gevent's os.close would wait for the event loop
    with open(reading, "rb") as pipe:
        job = json.loads(pipe.read() or "null")
    return Answer(job, _wait_for(child))


def _write_job_and_exit(command: MainCommand, descriptor: int) -> NoReturn:
    """An error ends this process as it would end `locust`."""
    code = 1
    try:
        os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
        sys.argv = ["locust", *command.arguments]
        job = json.dumps(read_main_command(Path(command.folder)))
        with open(descriptor, "wb") as pipe:
            pipe.write(job.encode())
        code = 0
    except SystemExit as end:
        if isinstance(end.code, int | None):
            code = end.code or 0
        else:
            print(end.code, file=sys.stderr)
    except BaseException:
        traceback.print_exc()
    finally:
        with contextlib.suppress(OSError, ValueError):
            sys.stdout.flush()
            sys.stderr.flush()
        os._exit(code)
