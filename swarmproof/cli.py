"""The command line. Each command is a thin door: parse, call, print, exit with the right code.

Mistakes of the user are one sentence on stderr and exit code 3; typer's own usage errors ("no such option") exit with 2
and begin with "Usage:". Modules are imported inside the commands: `--help` should not wait for numpy.
"""

import sys
import traceback
from collections.abc import Callable
from typing import Annotated

import typer
import typer.core

from swarmproof.aliases import keep_released_names
from swarmproof.commands import acceptance, clean, results, targets
from swarmproof.commands.faults import faults, proxy
from swarmproof.commands.plans import RunCommand, plans, run
from swarmproof.commands.raft import app as raft_app
from swarmproof.exit_codes import EXIT_HARNESS, EXIT_INTERRUPTED, EXIT_TERMINATED
from swarmproof.new.commands import app as new_app
from swarmproof.redaction import remember_process
from swarmproof.redaction.streams import redact_streams
from swarmproof.runtime.ending import Terminated, install_signal_handlers
from swarmproof.runtime.memory import OUT_OF_MEMORY, check_memory, is_out_of_memory
from swarmproof.zoo.commands import app as zoo_app

app = typer.Typer(
    name="swarmproof",
    help="Load that judges: drive a server or a replicated store, break it on schedule, and get a verdict.",
    no_args_is_help=True,
    add_completion=False,
    rich_markup_mode="markdown",
    pretty_exceptions_enable=False,
    context_settings={"help_option_names": ["-h", "--help"]},
)
app.add_typer(zoo_app)
app.add_typer(raft_app)
app.add_typer(new_app)

for command in (
    targets.up,
    run,
    plans,
    targets.status,
    targets.fault,
    faults,
    targets.heal,
    proxy,
    targets.down,
    clean.clean,
    results.check,
    results.report,
    results.compare,
    results.export,
    results.trend,
):
    app.command(cls=RunCommand if command is run else None)(command)
app.command("integration-test", cls=acceptance.BadClientsMayLackANumber)(acceptance.integration_test)
app.command("election-test")(acceptance.election_test)


def _say_version(wanted: bool) -> None:
    if wanted:
        from swarmproof.fleet.load_facts import versions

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
    """What can be said without a command."""


def main() -> None:
    run_as_program(_command_line)


def _command_line() -> None:
    from swarmproof.plan.text import with_home

    app(args=[with_home(word) for word in sys.argv[1:]])


def run_as_program(program: Callable[[], None]) -> None:
    """Turn errors into exit codes. Never a traceback for a user's mistake, and never 1, which means invalid."""
    install_signal_handlers()
    remember_process()
    redact_streams("stderr")  # standard output is left to Printer: an exported history must pass unchanged
    try:
        check_memory()
        _run_command(program)
    except Exception as error:
        if is_out_of_memory(error):
            print(f"error: {OUT_OF_MEMORY}", file=sys.stderr)
        else:
            traceback.print_exc()
            print("error: this is a fault of swarmproof itself; please report it with the lines above", file=sys.stderr)
        sys.exit(EXIT_HARNESS)


def _run_command(program: Callable[[], None]) -> None:
    from rich.console import Console

    try:
        program()
    except KeyboardInterrupt:
        sys.exit(EXIT_INTERRUPTED)
    except Terminated:
        sys.exit(EXIT_TERMINATED)
    except SystemExit as end:
        if isinstance(end.__context__, BrokenPipeError):
            sys.exit(EXIT_HARNESS)  # the reader of our output went away; typer says 1, which means invalid here
        raise
    except _mistakes() as error:
        Console(stderr=True, highlight=False, soft_wrap=True, markup=False).print(f"error: {error}")
        sys.exit(EXIT_HARNESS)
    except OSError as error:  # a missing permission, a full disk: what and where, not how we came there
        place = f" ({error.filename})" if error.filename else ""
        print(f"error: {error.strerror or error}{place}", file=sys.stderr)
        sys.exit(EXIT_HARNESS)


def _mistakes() -> tuple[type[Exception], ...]:
    """The exceptions whose text is a sentence for the user."""
    from swarmproof.commands.trend import TrendError
    from swarmproof.faults.schedule import FaultMistake
    from swarmproof.network.proxy.toxics import ToxicMistake
    from swarmproof.new.protocol import NewFilesError
    from swarmproof.plan.errors import PlanError
    from swarmproof.records.operations import HistoryError
    from swarmproof.records.run_directory import RunDirectoryError
    from swarmproof.report.gate import GateError
    from swarmproof.runtime.control import ControlError
    from swarmproof.runtime.errors import TargetError

    return (
        ControlError,
        FaultMistake,
        GateError,
        HistoryError,
        NewFilesError,
        PlanError,
        RunDirectoryError,
        TargetError,
        ToxicMistake,
        TrendError,
    )


keep_released_names(__name__)

if __name__ == "__main__":
    main()
