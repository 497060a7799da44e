"""The start of the command line: what a command needs first, and how its errors are reported."""

import sys
from collections.abc import Callable
from typing import Final

from swarmproof.core.portable import system
from swarmproof.load.locust_adapter.runtime.logs import redact_logs
from swarmproof.supervisor.api.startup import import_quickly, import_supervisor
from swarmproof.targets.runtime.home import with_home
from swarmproof.targets.runtime.platform_support import require_unix
from swarmproof.targets.runtime.program import Errors, run_as_program
lazy from swarmproof.commands.new.protocol import NewFilesError
lazy from swarmproof.report.comparison.gate import GateError
lazy from swarmproof.supervisor.api.execution import PLAN_ERRORS
lazy from swarmproof.supervisor.launcher.spare import start_spare
lazy from swarmproof.systems.reference.f00d_trend import TrendError

#: They start targets or inject faults, whatever their arguments.
_UNIX_COMMANDS: Final = frozenset(
    {"explore", "shrink", "up", "fault", "heal", "proxy", "integration-test", "election-test", "raft", "zoo"}
)

#: Returns the function that executes a command line. It is called late, so that Locust can start meanwhile.
Commands = Callable[[], Callable[[list[str]], None]]


def start(commands: Commands) -> None:
    """Run the command line of this process, and exit."""
    redact_logs()
    run_as_program(lambda: _command_line(commands), _user_errors)


def _command_line(commands: Commands) -> None:
    has_plan = sys.argv[1:2] == ["up"] and any(word.endswith(".toml") for word in sys.argv)
    if {"-h", "--help"} & set(sys.argv):
        import_quickly("typer.rich_utils")
    elif _UNIX_COMMANDS.intersection(sys.argv[1:2]) and not system.IS_UNIX:
        require_unix(f"`swarmproof {sys.argv[1]}`")
    elif sys.argv[1:2] in (["run"], ["try"], ["election-test"]) or has_plan:
        if sys.argv[1] in ("run", "try") and "--dry-run" not in sys.argv:
            start_spare()
        import_supervisor()
    commands()([with_home(word) for word in sys.argv[1:]])


def _user_errors() -> Errors:
    return *PLAN_ERRORS, GateError, NewFilesError, TrendError
