"""A spare Locust process, which imports Locust on another core while the supervisor imports its own modules.

It starts before the plan is known. So the load uses it only if a new process would have the same surroundings, and
otherwise it is discarded. This module is imported first and must stay light.
"""

import atexit
import contextlib
import json
import os
import subprocess
from collections.abc import Mapping, Sequence
from typing import IO, Any, NamedTuple

from swarmproof.targets.runtime.guard import HAS_KEEPERS, Guard, start_under_keeper
from swarmproof.targets.runtime.own_python import own_environment, own_program
from swarmproof.targets.runtime.tree import ProcessTree


class _Spare(NamedTuple):
    tree: ProcessTree
    pipe: IO[bytes]
    inherited: object


_spares: list[_Spare] = []


def _inherited() -> object:
    """Return what a child inherits and the supervisor may change before the load."""
    import resource

    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    return os.getcwd(), dict(os.environ), os.readlink("/proc/self/ns/net"), limits


def start_spare() -> None:
    """Start the spare, if there is a core for it. Call it from the main thread: the spare dies with that."""
    if not HAS_KEEPERS or len(os.sched_getaffinity(0)) < 2:
        return
    with contextlib.suppress(OSError):
        inherited, command = (
            _inherited(),
            own_program("swarmproof.load.process.locust_with_records", "--swarmproof-spare"),
        )
        env = {**os.environ, **own_environment()}
        tree = start_under_keeper(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, env=env)
        assert tree.root.stdin is not None
        _spares.append(_Spare(tree, tree.root.stdin, inherited))
        atexit.register(discard_spare)  # the command may fail before the load


def discard_spare() -> None:
    """End the spare, if there is one."""
    while _spares:
        spare = _spares.pop()
        with contextlib.suppress(OSError):
            spare.pipe.close()
        spare.tree.end()
        spare.tree.wait()


class SpareFirst:
    """Takes the place of a `Guard` for one Locust process: it gives the job to the spare if that is possible."""

    def __init__(self, guard: Guard) -> None:
        self._guard = guard
        self.release = guard.release

    def spawn(self, command: Sequence[str], *, output: IO[bytes], env: Mapping[str, str], **more: Any) -> ProcessTree:
        """As `Guard.spawn`, for a command of `own_program` whose variables do not affect the import of Locust."""
        with contextlib.suppress(OSError):  # the spare may have died
            if _spares and self._guard.starts_plainly and _spares[0].inherited == _inherited():
                tree, pipe, _ = _spares[0]
                arguments = command[len(own_program("")) :]
                with pipe:
                    pipe.write(json.dumps([arguments, env, os.path.abspath(output.name)]).encode())
                self._guard.adopt(tree)
                return _spares.pop().tree
        discard_spare()
        return self._guard.spawn(command, output=output, env=env, **more)
