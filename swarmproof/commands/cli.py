"""The command line. Each command only parses its arguments, calls a function and prints the result.

A user's error is one message on stderr and exit code 3; typer's own usage errors ("no such option") exit with 2
and begin with "Usage:". Modules are imported inside the commands: `--help` should not wait for numpy.
"""

import copy
from collections.abc import Callable, Sequence
from typing import Annotated, Any, Final

import typer
import typer.core

from swarmproof.commands import acceptance, clean, results, search, targets
from swarmproof.commands.comparison import CompareCommand, compare
from swarmproof.commands.faults import faults, proxy
from swarmproof.commands.mark import mark
from swarmproof.commands.new.commands import app as new_app
from swarmproof.commands.plans import RunCommand, plans, run
from swarmproof.commands.raft import app as raft_app
from swarmproof.commands.rehearsal import TryCommand, try_
from swarmproof.commands.starting import start
from swarmproof.commands.worker import worker
from swarmproof.commands.zoo.commands import app as zoo_app
lazy from swarmproof.records.run.versions import versions

#: The groups of `--help`, in order.
_BY_TASK: Final[dict[str, Sequence[Callable[..., Any]]]] = {
    "Start here": (new_app, try_, run, plans, faults),
    "Add machines": (worker,),
    "Search for limits and bugs": (search.capacity, search.explore, search.shrink),
    "Read results": (results.report, compare, results.check, results.export),
    "Inject faults by hand": (targets.up, targets.status, targets.fault, targets.heal, mark, targets.down, proxy),
    "Clean up": (clean.clean,),
    "Reference servers and self-tests": (
        acceptance.integration_test,
        acceptance.election_test,
        results.trend,
        raft_app,
        zoo_app,
    ),
}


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
    description="Load test an application or a store, inject faults, and check what its clients saw and what it lost.",
    no_args_is_help=True,
    add_completion=False,
    rich_markup_mode="markdown",
    pretty_exceptions_enable=False,
    context_settings={"help_option_names": ["-h", "--help"]},
)
_CLASSES: Final[dict[object, Any]] = {
    run: RunCommand,
    try_: TryCommand,
    compare: CompareCommand,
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


def execute(words: list[str]) -> None:
    """Run a command line. Typer prepares every command that it knows, so it gets only the one that is named."""
    named = [command for command in app.registered_commands if [command.name] == words[:1]]
    chosen = copy.copy(app)
    if named:
        chosen.registered_commands, chosen.registered_groups = named, []
    chosen(args=words)


def main() -> None:
    start(lambda: execute)


if __name__ == "__main__":
    main()
