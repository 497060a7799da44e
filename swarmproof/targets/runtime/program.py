"""The outermost layer of each of our programs: signals, redaction, and errors as messages and exit codes."""

import atexit
import os
import sys
import threading
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager

lazy from rich.console import Console

from swarmproof.core.exit_codes import EXIT_HARNESS, EXIT_INTERRUPTED, EXIT_TERMINATED
from swarmproof.core.fleet_key import FleetKeyError, take_key
from swarmproof.core.machine_errors import machine_failure
from swarmproof.core.portable.text import escape_unencodable
from swarmproof.core.redaction import remember_process
from swarmproof.core.redaction.streams import redact_writes
from swarmproof.targets.runtime.ending import Terminated, install_signal_handlers
from swarmproof.targets.runtime.lost_output import flush_or_drop, ignore_write_errors
from swarmproof.targets.runtime.memory import OUT_OF_MEMORY, check_memory, is_out_of_memory
lazy from swarmproof.core.registry import PluginError, plugin_failure
lazy from swarmproof.records.histories.operations import HistoryError
lazy from swarmproof.records.run_directory import RunDirectoryError
lazy from swarmproof.targets.runtime.control import ControlError
lazy from swarmproof.targets.runtime.errors import TargetError

Errors = tuple[type[Exception], ...]


def common_errors() -> Errors:
    """The exceptions of this layer and below whose text is a message for the user."""
    return ControlError, FleetKeyError, HistoryError, PluginError, RunDirectoryError, TargetError


def run_as_program(program: Callable[[], None], user_errors: Callable[[], Errors] = tuple) -> None:
    """Turn errors into exit codes, never 1, which means invalid. `user_errors()` are printed without a traceback."""
    escape_unencodable()
    # A closed terminal must not disturb the cleanup that SIGHUP starts. Results lost in a pipe or a file are an error.
    if sys.stdout is None or sys.stdout.isatty():
        ignore_write_errors("stdout")
    ignore_write_errors("stderr")
    install_signal_handlers()
    remember_process()
    take_key()
    redact_writes("stderr")  # standard output is left to Printer: an exported history must pass unchanged
    try:
        check_memory()
        _run_command(program, user_errors)
    except Exception as error:
        if is_out_of_memory(error):
            print(f"error: {OUT_OF_MEMORY}", file=sys.stderr)
        else:
            traceback.print_exc()
            print("error: this is a bug in swarmproof; please report it with the lines above", file=sys.stderr)
        sys.exit(EXIT_HARNESS)
    finally:
        flush_or_drop(sys.stdout)


@contextmanager
def exiting_without_teardown() -> Iterator[None]:
    """End the process at SystemExit without freeing its objects one by one, which takes long after a run.

    It is for a program that has closed its files. Exit handlers run, and threads that are no daemons finish as usual.
    """
    try:
        yield
    except SystemExit as end:
        others = [thread for thread in threading.enumerate() if thread is not threading.current_thread()]
        if not isinstance(end.code, int) or not all(thread.daemon for thread in others):
            raise
        atexit._run_exitfuncs()
        flush_or_drop(sys.stdout)
        flush_or_drop(sys.stderr)
        os._exit(end.code)


def _run_and_flush(program: Callable[[], None]) -> None:
    """Buffered results that cannot be written fail like any other write."""
    try:
        program()
    except SystemExit as end:
        if end.code not in (EXIT_INTERRUPTED, EXIT_TERMINATED):
            sys.stdout.flush()
        raise
    sys.stdout.flush()


def _run_command(program: Callable[[], None], user_errors: Callable[[], Errors]) -> None:
    try:
        _run_and_flush(program)
    except KeyboardInterrupt:
        sys.exit(EXIT_INTERRUPTED)
    except Terminated:
        sys.exit(EXIT_TERMINATED)
    except SystemExit as end:
        if isinstance(end.__context__, BrokenPipeError):
            sys.exit(EXIT_HARNESS)  # the reader of our output went away; typer says 1, which means invalid here
        raise
    except Exception as error:
        # The common errors first: the imports of `user_errors` may fail for the same reason.
        if any(isinstance(error, kinds()) for kinds in (common_errors, user_errors)):
            message = str(error)
        elif not is_out_of_memory(error) and (of_plugin := plugin_failure(error)):
            message = of_plugin
        elif isinstance(error, OSError):  # a missing permission, a full disk
            failure = machine_failure(error)
            problem = f"{error.strerror or error}" + (f" ({error.filename})" if error.filename else "")
            message = "; ".join(filter(None, (problem, failure.remedy if failure else "")))
        elif failure := machine_failure(error):
            message = failure.with_remedy
        else:
            raise
        Console(stderr=True, highlight=False, soft_wrap=True, markup=False, emoji=False).print(f"error: {message}")
        sys.exit(EXIT_HARNESS)
