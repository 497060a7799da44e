"""Spare processes, which import their modules before it is known what they will do.

A spare Locust process imports Locust on another core while the supervisor imports its own modules. Copies of it inspect
the locustfile. That of the main job also imports the users, and reads the command line with their options.
Meanwhile, spare servers import theirs.
A spare is used only if a new process would have the same surroundings, and is otherwise discarded.

This module is imported first and must stay light.
"""

import atexit
import contextlib
import json
import os
import select
import subprocess
import sys
import threading
from collections.abc import Mapping, Sequence
from typing import IO, Any, Final, NamedTuple

from swarmproof.load.startup.spare_messages import FORK_MARK, ForkedJob, MainCommand, read_answer
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.guard import HAS_KEEPERS, Guard, start_under_keeper
from swarmproof.targets.runtime.own_python import SPARE_FLAG, SPARE_READY, own_environment, own_program
from swarmproof.targets.runtime.tree import ProcessTree
lazy from swarmproof.targets.runtime.process import node_variables

#: A spare server whose imports take longer is replaced by a new process, which has the usual deadline.
_IMPORTS_WITHIN_S: Final = 30.0


class _Spare(NamedTuple):
    tree: ProcessTree
    inherited: object
    #: Whether it has imported the users of the main job, and with them the extension.
    has_users: bool


class _SpareServer(NamedTuple):
    tree: ProcessTree
    #: Its command, without arguments.
    program: list[str]
    env: Mapping[str, str]
    inherited: object


_spares: list[_Spare] = []
_servers: list[_SpareServer] = []
_servers_lock: Final = threading.Lock()


def _inherited() -> object:
    """Return what a child inherits and the supervisor may change before the load."""
    import resource

    network = os.readlink("/proc/self/ns/net") if HAS_KEEPERS else ""
    return os.getcwd(), dict(os.environ), network, resource.getrlimit(resource.RLIMIT_NOFILE)


def start_spare() -> None:
    """Start the spare, if there is a core for it. Call it from the main thread: the spare dies with that."""
    if HAS_KEEPERS and len(os.sched_getaffinity(0)) >= 2:
        with contextlib.suppress(OSError):
            _start(None)


def _start(command: MainCommand | None) -> ProcessTree:
    inherited, env = _inherited(), {**os.environ, **own_environment()}
    program = own_program("swarmproof.load.process.locust_with_records", SPARE_FLAG)
    tree = start_under_keeper(program, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=env)
    pipe = tree.root.stdin
    assert pipe is not None
    _spares.append(_Spare(tree, inherited, has_users=bool(command)))
    atexit.register(discard_spare)  # the command may fail before the load
    pipe.write(json.dumps(command).encode() + b"\n")
    pipe.flush()
    return tree


def run_in_copy_of_spare(variables: dict[str, str], stdin: IO[bytes], log: IO[bytes]) -> int | None:
    """Run the job in `variables`, and return its exit code. None if there is no spare that fits, or it has died."""
    if not _spares or _spares[0].has_users or _spares[0].inherited != _inherited():
        return None
    spare, exit_code = _spares.pop(), None
    requests, answers = spare.tree.root.stdin, spare.tree.root.stdout
    assert requests is not None
    assert answers is not None
    job = ForkedJob(variables, *(f"/proc/{os.getpid()}/fd/{file.fileno()}" for file in (stdin, log)))
    try:
        with contextlib.suppress(OSError):
            requests.write(FORK_MARK + json.dumps(job).encode() + b"\n")
            requests.flush()
            if answer := read_answer(answers, lambda _: None):
                exit_code = answer.exit_code
    finally:
        if exit_code is None:  # also after Ctrl-C: this ends the copy too
            _discard(spare.tree)
        else:
            _spares.append(spare)
    return exit_code


class CommandReader:
    """Starts the spare of the main job, from the main thread, and lets it read the command. Raises OSError."""

    def __init__(self, command: MainCommand) -> None:
        output = _start(command).root.stdout
        assert output is not None
        self._output = output

    def is_busy(self) -> bool:
        """Whether the spare has written nothing yet."""
        return not select.select([self._output], [], [], 0)[0]

    def job(self) -> dict[str, Any]:
        """Wait for the fields of the job, and show what Locust prints. If it refuses the command, exit as it does."""
        with self._output:
            answer = read_answer(self._output, lambda text: sys.stderr.write(text.decode(errors="replace")))
        if answer is not None and answer.job is not None:
            return answer.job
        if answer is None or answer.exit_code < 0:  # a signal
            raise TargetError("Locust ended while it imported the users of the main job")
        sys.exit(answer.exit_code)


def discard_spare() -> None:
    """End the spare, if there is one."""
    while _spares:
        _discard(_spares.pop().tree)


def _discard(tree: ProcessTree) -> None:
    for pipe in filter(None, (tree.root.stdin, tree.root.stdout)):
        with contextlib.suppress(OSError):
            pipe.close()
    tree.end()
    tree.wait()


def _send_job(tree: ProcessTree, command: Sequence[str], env: Mapping[str, str], output: IO[bytes]) -> None:
    """Raises OSError if the spare has died."""
    assert tree.root.stdin is not None
    assert tree.root.stdout is not None
    tree.root.stdout.close()
    with tree.root.stdin as pipe:
        pipe.write(json.dumps([command[len(own_program("")) :], env, os.path.abspath(output.name)]).encode())


def start_spare_server(module: str) -> None:
    """Start the interpreter of a reference server. Call it from the main thread: the server dies with that."""
    if not HAS_KEEPERS:
        return
    program, env = own_program(module), {**os.environ, **own_environment(), **node_variables()}
    atexit.register(discard_spare_servers)  # the command may fail before the servers start
    with contextlib.suppress(OSError):  # the start of its target reports that
        tree = start_under_keeper([*program, SPARE_FLAG], stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=env)
        _servers.append(_SpareServer(tree, program, env, _inherited()))


def use_spare_server(command: Sequence[str], env: Mapping[str, str], output: IO[bytes]) -> ProcessTree | None:
    """Let a spare server run this command, if one fits. Any thread may call it.

    One that has printed anything during its imports is discarded: a new process writes that into the log.
    """
    with _servers_lock:
        wanted = (list(command[: len(own_program(""))]), env)
        server = next((one for one in _servers if (one.program, one.env) == wanted), None)
        if server is None or server.inherited != _inherited():
            return None
        _servers.remove(server)
    assert server.tree.root.stdout is not None
    with contextlib.suppress(OSError), server.tree.root.stdout as printed:
        has_printed = select.select([printed], [], [], _IMPORTS_WITHIN_S)[0]
        if has_printed and os.read(printed.fileno(), len(SPARE_READY)) == SPARE_READY:
            _send_job(server.tree, command, {}, output)
            return server.tree
    _discard(server.tree)
    return None


def discard_spare_servers() -> None:
    """End the spare servers that no target has used."""
    with _servers_lock:
        while _servers:
            _discard(_servers.pop().tree)


class SpareFirst:
    """Takes the place of a `Guard` for one Locust process: it gives the job to the spare if that is possible.

    For a script of the user's, the extension reads variables when it is imported, which the main job's spare has done.
    """

    def __init__(self, guard: Guard, *, has_script: bool) -> None:
        self._guard = guard
        self._has_script = has_script
        self.release = guard.release

    def spawn(self, command: Sequence[str], *, output: IO[bytes], env: Mapping[str, str], **more: Any) -> ProcessTree:
        """As `Guard.spawn`, for a command of `own_program` whose variables do not affect the import of Locust."""
        with contextlib.suppress(OSError):  # the spare may have died
            if _spares and self._can_use(_spares[0]):
                _send_job(_spares[0].tree, command, env, output)
                self._guard.adopt(_spares[0].tree)
                return _spares.pop().tree
        discard_spare()
        return self._guard.spawn(command, output=output, env=env, **more)

    def _can_use(self, spare: _Spare) -> bool:
        is_too_late = spare.has_users and self._has_script
        return self._guard.starts_plainly and spare.inherited == _inherited() and not is_too_late
