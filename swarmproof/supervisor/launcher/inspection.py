"""Finds out what a locustfile defines, by importing it in another process."""

from collections.abc import Mapping, Sequence
from pathlib import Path

from swarmproof.load.startup.arguments import LocustfileInfo, Question
from swarmproof.supervisor.launcher.argument_check import check_arguments
from swarmproof.supervisor.launcher.known_locustfiles import known_info
from swarmproof.supervisor.launcher.scenarios import is_built_in

__all__ = ["LocustfileInfo", "inspect_locustfile"]


def inspect_locustfile(
    files: Sequence[Path], env: Mapping[str, str] | None = None, arguments: Sequence[str] = ()
) -> LocustfileInfo:
    """Return what the locustfiles define. Raises TargetError if they cannot be imported.

    `env` has additional environment variables. `arguments` are Locust's, for a script that reads `sys.argv`.
    The import takes about a second and runs the script's top-level code, so call this only when the answer matters.
    An earlier answer of this process, such as that of the command line check, is reused.
    """
    if (info := known_info(files, env)) is not None:
        return info
    names, built_in = ",".join(map(str, files)), all(map(is_built_in, files))
    return check_arguments(Question(list(arguments), {}, names, built_in, True, checks_words=False), env).defines
