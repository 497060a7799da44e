"""The command line. Each command only parses its arguments, calls a function and prints the result.

A user's error is one message on stderr and exit code 3; typer's own usage errors ("no such option") exit with 2
and begin with "Usage:". Modules are imported inside the commands: `--help` should not wait for numpy.
"""

import sys
from collections.abc import Callable, Sequence
from typing import Annotated, Any, Final

import typer
import typer.core

from swarmproof.commands import acceptance, clean, results, search, targets
from swarmproof.commands.faults import faults, proxy
from swarmproof.commands.new.commands import app as new_app
from swarmproof.commands.plans import RunCommand, plans, run
from swarmproof.commands.raft import app as raft_app
from swarmproof.commands.rehearsal import TryCommand, try_
from swarmproof.commands.worker import worker
from swarmproof.commands.zoo.commands import app as zoo_app
from swarmproof.core.portable import system
from swarmproof.load.locust_adapter.runtime.logs import redact_logs
from swarmproof.running.api.startup import import_quickly, import_supervisor
from swarmproof.targets.runtime.home import with_home
from swarmproof.targets.runtime.platform_support import require_unix
from swarmproof.targets.runtime.program import Errors, run_as_program

#: The groups of `--help`, in order.
_BY_TASK: Final[dict[str, Sequence[Callable[..., Any]]]] = {
    "Start here": (new_app, try_, run, plans, faults),
    "Add machines": (worker,),
    "Search for limits and bugs": (search.capacity, search.explore, search.shrink),
    "Read results": (results.report, results.compare, results.check, results.export),
    "Inject faults by hand": (targets.up, targets.status, targets.fault, targets.heal, targets.down, proxy),
    "Clean up": (clean.clean,),
    "Reference servers and self-tests": (
        acceptance.integration_test,
        acceptance.election_test,
        results.trend,
        raft_app,
        zoo_app,
    ),
}
#: They start targets or inject faults, whatever their arguments.
_UNIX_COMMANDS: Final = frozenset(
    {"explore", "shrink", "up", "fault", "heal", "proxy", "integration-test", "election-test", "raft", "zoo"}
)


def _name_of(command: Callable[..., Any]) -> str:
    return command.__name__.rstrip("_").replace("_", "-")


def _hide_types_of_flags(ctx: Any) -> None:
    """Typer would print `<bool>` after a flag, as if it took a value."""
    for parameter in ctx.command.get_params(ctx):
        if getattr(parameter, "is_flag", False):
            parameter.metavar = ""
    for command in getattr(ctx.command, "commands", {}).values():
        _hide_types_of_flags(type(ctx)(command, parent=ctx, **command.context_settings))


class _Commands(typer.core.TyperGroup):
    """The top-level group. `swarmproof COMMAND --help` passes through its options first."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        _hide_types_of_flags(ctx)
        return super().parse_args(ctx, args)

    def get_help_option(self, ctx: Any) -> Any:
        """Give `--help` the default False: to convert the usual None, typer imports pydantic (0.2 s)."""
        option = super().get_help_option(ctx)
        if option is not None:
            option.default = False
        return option

    def list_commands(self, ctx: Any) -> list[str]:
        """In the order of `_BY_TASK`. Typer would put the commands that have subcommands last."""
        listed = [command for commands in _BY_TASK.values() for command in commands]
        names = [one.info.name if isinstance(one, typer.Typer) else _name_of(one) for one in listed]
        return sorted(self.commands, key=names.index)


app = typer.Typer(
    name="swarmproof",
    cls=_Commands,
    help="Load test an application or a store, inject faults, and check what its clients saw and what it lost.",
    no_args_is_help=True,
    add_completion=False,
    rich_markup_mode="markdown",
    pretty_exceptions_enable=False,
    context_settings={"help_option_names": ["-h", "--help"]},
)
_CLASSES: Final[dict[object, Any]] = {
    run: RunCommand,
    try_: TryCommand,
    acceptance.integration_test: acceptance.BadClientsMayLackANumber,
}

for task, commands in _BY_TASK.items():
    for command in commands:
        if isinstance(command, typer.Typer):
            app.add_typer(command, rich_help_panel=task)
        else:
            app.command(_name_of(command), cls=_CLASSES.get(command), rich_help_panel=task)(command)


def _say_version(wanted: bool) -> None:
    if wanted:
        from swarmproof.records.run.versions import versions

        found = versions()
        print(f"swarmproof {found.pop('swarmproof')} ({', '.join(f'{name} {one}' for name, one in found.items())})")
        raise typer.Exit


@app.callback()
def options(
    *,
    version: Annotated[
        bool, typer.Option("--version", "-V", callback=_say_version, is_eager=True, help="Show the version and exit.")
    ] = False,
) -> None:
    """Options that need no command."""


def main() -> None:
    redact_logs()
    run_as_program(_command_line, _user_errors)


def _command_line() -> None:
    has_plan = sys.argv[1:2] == ["up"] and any(word.endswith(".toml") for word in sys.argv)
    if {"-h", "--help"} & set(sys.argv):
        import_quickly("typer.rich_utils")
    elif _UNIX_COMMANDS.intersection(sys.argv[1:2]) and not system.IS_UNIX:
        require_unix(f"`swarmproof {sys.argv[1]}`")
    elif sys.argv[1:2] in (["run"], ["try"], ["election-test"]) or has_plan:
        if sys.argv[1] in ("run", "try") and "--dry-run" not in sys.argv:
            from swarmproof.running.launcher.spare import start_spare

            start_spare()
        import_supervisor()
    app(args=[with_home(word) for word in sys.argv[1:]])


def _user_errors() -> Errors:
    from swarmproof.commands.new.protocol import NewFilesError
    from swarmproof.report.comparison.gate import GateError
    from swarmproof.running.api.execution import PLAN_ERRORS
    from swarmproof.systems.reference.f00d_trend import TrendError

    return *PLAN_ERRORS, GateError, NewFilesError, TrendError


if __name__ == "__main__":
    main()
