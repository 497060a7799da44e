"""`swarmproof mark`: record a fault that somebody else causes."""

from pathlib import Path
from typing import Annotated

import typer

from swarmproof.commands.options import say
from swarmproof.records.run_directory import RUNS
lazy from swarmproof.core.portable import system
lazy from swarmproof.core.redaction import redact
lazy from swarmproof.records.marks import (
    MARKS_JSONL,
    MarkError,
    add_later,
    finished_load,
    is_loading,
    length_s,
    live_marks,
    mark_now,
    take_back,
)
lazy from swarmproof.records.moments import seconds_into_load
lazy from swarmproof.records.periods import parse_duration_s
lazy from swarmproof.records.run_directory import RunDirectory


def mark(
    name: Annotated[str, typer.Argument(help="What happens, such as failover.")],
    length: Annotated[
        str | None, typer.Option("--for", metavar="TIME", help="How long it lasts; by default it ends at once.")
    ] = None,
    run: Annotated[
        Path | None,
        typer.Option("--run", metavar="RUN_DIR", help="The run; by default the newest whose load is running."),
    ] = None,
    at: Annotated[
        str | None,
        typer.Option(
            "--at", metavar="TIME", help="For a finished run: seconds since the start of the load, or a clock time."
        ),
    ] = None,
    *,
    is_taken_back: Annotated[
        bool, typer.Option("--take-back", help="Take back the newest mark of this name, while the load is running.")
    ] = False,
) -> None:
    """Record somebody else's fault, such as a failover by hand, so that the recovery from it is judged.

    Example: `swarmproof mark failover`, `swarmproof mark failover --run runs/latest --at 14:03:20`
    """
    try:
        for_s = 0.0 if length is None else parse_duration_s(length)
    except ValueError as error:
        raise MarkError(f"--for: {error}") from None
    if is_taken_back and (at is not None or length is not None):
        raise MarkError(f"--take-back takes no --at or --for; to remove a later mark, delete its line in {MARKS_JSONL}")
    try:
        if is_taken_back:
            _take_back(_running(run), name)
        elif at is None:
            _mark_now(_running(run), name, for_s)
        elif run is None:
            raise MarkError("--at adds a mark to a finished run; name that with --run, such as --run runs/latest")
        else:
            _add_later(RunDirectory.open(run), name, at, for_s)
    except OSError as error:
        raise MarkError(f"cannot store the mark in {error.filename or run}: {error.strerror or error}") from error


def _running(path: Path | None) -> RunDirectory:
    # Names begin with the time, so the newest comes first.
    folders = sorted({folder.resolve() for folder in RUNS.glob("*")}, reverse=True)
    if found := next(filter(is_loading, [RunDirectory.open(path)] if path else map(RunDirectory, folders)), None):
        return found
    elsewhere = "" if path else "name a run elsewhere with --run, or "
    raise MarkError(
        f"no load is running in {path or f'{RUNS}/'}; {elsewhere}add a mark to a finished run with --run DIR --at TIME"
    )


def _mark_now(run: RunDirectory, name: str, for_s: float) -> None:
    record = mark_now(run, name, for_s)
    say(f'marked "{record.target}" at {record.elapsed_s:.1f} s of {run.path}')


def _take_back(run: RunDirectory, name: str) -> None:
    if not (named := [mark for mark in live_marks(run) if mark.target == redact(name.strip())]):
        raise MarkError(f'{run.path} has no mark "{name}"')
    record = take_back(run, named[-1].id)
    say(f'took back "{record.target}" at {record.elapsed_s:.1f} s of {run.path}')


def _add_later(run: RunDirectory, name: str, at: str, for_s: float) -> None:
    load = finished_load(run)
    try:
        at_s = seconds_into_load(at, load.start_time, length_s(load))
    except ValueError as error:
        raise MarkError(f"--at: {error}") from None
    added = add_later(run, name, at_s, for_s)
    say(f'added "{added.name}" at {added.at_s:.1f} s to the run\'s {MARKS_JSONL}; to remove it, delete its line there')
    say(f"for the result with it, run `swarmproof report {system.quote(str(run.path))}`")
