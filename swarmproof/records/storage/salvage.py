"""Reads what is left of damaged records.

Given a plain `RunDirectory`, the readers of this package raise an error for a damaged file. Given a `SalvagedRun`, they
return the records before the damage, and note it in `damage`. A file of a newer format is refused either way.
"""

import contextlib
from collections.abc import Callable, Iterator
from pathlib import Path

from swarmproof.core.yielding import interruptible
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.storage.formats import is_newer_format


class SalvagedRun(RunDirectory):
    """A run directory that collects the damage which its readers find."""

    def __init__(self, path: Path) -> None:
        super().__init__(path)
        #: By the name of a file, such as "events/worker-1.msgpack": a clause that says what is wrong with it.
        self.damage: dict[str, str] = {}
        #: Files of which no part can be trusted; `files_in` leaves them out.
        self.untrusted: set[Path] = set()
        #: Whether the files were compared with the run's list of them.
        self.is_listed = False


def note_damage(run: object, path: Path, problem: str) -> None:
    """Note damage that a reader skips. `problem` follows the file's name, as in "is cut short". The first one stays."""
    if isinstance(run, SalvagedRun):
        name = path.relative_to(run.path).as_posix()
        run.damage.setdefault(name, f"{name} {problem}")


@contextlib.contextmanager
def salvaging(run: object, path: Path, *errors: type[Exception]) -> Iterator[None]:
    """Note OSError and `errors` from the block as damage to `path`, if `run` is a `SalvagedRun`."""
    caught: tuple[type[Exception], ...] = (OSError, *errors)
    try:
        yield
    except caught as error:
        if not isinstance(run, SalvagedRun) or is_newer_format(error):
            raise
        problem = str(error).removeprefix(str(path)).lstrip(": ")
        if isinstance(error, OSError):
            problem = f"cannot be read: {error.strerror or error}"
        note_damage(run, path, problem)


def files_in(run: object, folder: Path, pattern: str) -> list[Path]:
    """Return the record files in `folder`, in order. Hidden files are left out, because archivers add some."""
    untrusted = run.untrusted if isinstance(run, SalvagedRun) else ()
    return [path for path in sorted(folder.glob(pattern)) if not path.name.startswith(".") and path not in untrusted]


def parsed_lines[T](run: RunDirectory, path: Path, parse: Callable[[str], T | None]) -> Iterator[T]:
    """Parse each line of a file, if it exists. A line for which `parse` returns None is damaged. Errors: OSError."""
    lines: list[bytes] = []
    with salvaging(run, path), contextlib.suppress(FileNotFoundError):
        lines = path.read_bytes().splitlines()
    for number, line in enumerate(interruptible(lines), 1):
        if (record := parse(line.decode(errors="replace"))) is not None:
            yield record
        elif line.strip():
            note_damage(run, path, f"is damaged in line {number}")
