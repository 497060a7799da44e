"""Replaces a `locust` command that runs the main job by its supervisor.

`locustfiles/_main.py` does that when Locust loads it. Nearly all the time until then goes into importing Locust, which
the supervisor does not need. So a command that can only lead there is replaced at the beginning of that import.
"""

import os
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Final, NoReturn
lazy import tomllib

lazy from swarmproof.targets.runtime.lost_output import flush_or_drop
lazy from swarmproof.targets.runtime.own_python import own_environment, own_program

_PROGRAM: Final = "swarmproof.commands.main_job"
_LOCUSTFILE: Final = "locustfiles/_main.py"
#: These can name another locustfile, or change what the command does.
_OTHER_FILES: Final = ("~/.locust.conf", "locust.conf", "locustfile.py")
#: With these options, or their abbreviations, a command may not run the main job.
_OTHER_OPTIONS: Final = (
    "--locustfile",
    "--config",
    "--worker",
    "--list",
    "--show-task-ratio-json",
    "--help",
    "--version",
)
#: Short options can be combined, so only these are known to be harmless.
_SHORT_OPTIONS: Final = ("-u", "-r", "-t", "-H", "-P")


def hand_over(folder: Path) -> NoReturn:
    """`folder` is that of the main job's locustfile."""
    command = own_program(_PROGRAM, str(folder), *sys.argv[1:])
    flush_or_drop(sys.stdout)
    os.execve(command[0], command, os.environ | own_environment())


def hand_over_early() -> None:
    """Hand over if this process is certain to get there. Any doubt is left to Locust's parser."""
    is_command = sys.orig_argv[1:] == sys.argv or sys.orig_argv[1:3] == ["-m", "locust"]  # not a program that sets argv
    if os.name == "posix" and is_command and is_surely_main_job(sys.argv[1:]):
        hand_over(Path(_LOCUSTFILE).absolute().parent)


def is_surely_main_job(arguments: Sequence[str]) -> bool:
    """Whether `locust` with these arguments runs the main job in the working directory."""
    if any(map(_may_change_job, arguments)) or any(name.startswith("LOCUST_") for name in os.environ):
        return False
    if any(os.path.lexists(os.path.expanduser(name)) for name in _OTHER_FILES):
        return False
    try:
        if Path(_LOCUSTFILE).read_bytes() != (Path(__file__).parents[2] / _LOCUSTFILE).read_bytes():
            return False
        settings = tomllib.loads(Path("pyproject.toml").read_text("utf-8"))["tool"]["locust"]
    except OSError, ValueError, KeyError, TypeError:
        return False
    return bool(settings == {"locustfile": _LOCUSTFILE})


def _may_change_job(word: str) -> bool:
    if word.startswith("--"):
        return any(option.startswith(word.partition("=")[0]) for option in _OTHER_OPTIONS)
    return word.startswith("-") and word[:2] not in _SHORT_OPTIONS
