"""A spare Locust process, which imports Locust on another core while the supervisor imports its own modules.

It starts before the plan is known. So the load uses it only if a new process would have the same surroundings, and
otherwise it is discarded. That of the main job also imports the users, and reads the command line with their options.

This module is imported first and must stay light.
"""

import atexit
import contextlib
import json
import os
import select
import subprocess
import sys
from collections.abc import Mapping, Sequence
from typing import IO, Any, NamedTuple

from swarmproof.load.startup.spare_messages import ANSWER_MARK, SPARE_FLAG, Answer, MainCommand
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.guard import HAS_KEEPERS, Guard, start_under_keeper
from swarmproof.targets.runtime.own_python import own_environment, own_program
from swarmproof.targets.runtime.tree import ProcessTree


class _Spare(NamedTuple):
    tree: ProcessTree
    pipe: IO[bytes]
    inherited: object
    #: Whether it has imported the users of the main job, and with them the extension.
    has_users: bool


_spares: list[_Spare] = []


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
    output = subprocess.PIPE if command else subprocess.DEVNULL
    tree = start_under_keeper(program, stdin=subprocess.PIPE, stdout=output, env=env)
    pipe = tree.root.stdin
    assert pipe is not None
    _spares.append(_Spare(tree, pipe, inherited, has_users=bool(command)))
    atexit.register(discard_spare)  # the command may fail before the load
    pipe.write(json.dumps(command).encode() + b"\n")
    pipe.flush()
    return tree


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
            for line in self._output:
                text, mark, rest = line.partition(ANSWER_MARK)
                sys.stderr.write(text.decode(errors="replace"))
                if not mark:
                    continue
                answer = Answer(*json.loads(rest))
                if answer.job is not None:
                    return answer.job
                if answer.exit_code < 0:  # a signal
                    break
                sys.exit(answer.exit_code)
        raise TargetError("Locust ended while it imported the users of the main job")


def discard_spare() -> None:
    """End the spare, if there is one."""
    while _spares:
        spare = _spares.pop()
        with contextlib.suppress(OSError):
            spare.pipe.close()
        spare.tree.end()
        spare.tree.wait()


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
                tree, pipe = _spares[0].tree, _spares[0].pipe
                arguments = command[len(own_program("")) :]
                with pipe:
                    pipe.write(json.dumps([arguments, env, os.path.abspath(output.name)]).encode())
                self._guard.adopt(tree)
                return _spares.pop().tree
        discard_spare()
        return self._guard.spawn(command, output=output, env=env, **more)

    def _can_use(self, spare: _Spare) -> bool:
        is_too_late = spare.has_users and self._has_script
        return self._guard.starts_plainly and spare.inherited == _inherited() and not is_too_late
