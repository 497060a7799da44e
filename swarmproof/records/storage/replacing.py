"""Replaces the files of a stored result, and keeps their earlier versions:

    RUN/verdict.json
    RUN/earlier/1/verdict.json
    RUN/earlier/1/counterexample.json

The new files are written in full, and the old ones are kept, before anything is replaced. So a failed write changes
nothing. A file whose new version is the same is left alone.
"""

import errno
import filecmp
import os
import shutil
import tempfile
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Final

from swarmproof.core.listing import name_some
from swarmproof.core.portable import system
from swarmproof.records.run_directory import RUN_JSON, RunDirectory, is_stream
from swarmproof.records.storage.locking import locked

EARLIER: Final = "earlier"


@dataclass(frozen=True, slots=True)
class Kept:
    """The earlier versions that one command has kept."""

    folder: Path
    names: tuple[str, ...]

    @property
    def text(self) -> str:
        return f"the earlier {name_some(self.names)} {'are' if self.names[1:] else 'is'} kept in {self.folder}"


@dataclass(slots=True)
class Replacement:
    #: Write the new files into this empty directory.
    drafts: RunDirectory
    #: The files that go, unless they have a draft.
    outdated: set[str] = field(default_factory=set)
    #: Is set at the end of the block, if an existing file has changed.
    kept: Kept | None = None


@contextmanager
def replacing(folder: Path, *, keeps: bool = True) -> Iterator[Replacement]:
    """Move the files that the block writes into `folder`, unless it raises. Errors: OSError."""
    with tempfile.TemporaryDirectory(dir=folder, prefix=".drafts-", ignore_cleanup_errors=True) as drafts:
        yield (new := Replacement(RunDirectory(Path(drafts))))
        with locked(folder):
            written = {draft.name: draft for draft in new.drafts.path.iterdir()}
            changed = sorted(name for name, draft in written.items() if not _is_same(folder / name, draft))
            removed = sorted(new.outdated - written.keys())
            new.kept = _keep(folder, [*changed, *removed]) if keeps else None
            for name in changed:
                if (folder / name).is_file():
                    shutil.copymode(folder / name, written[name])
                _move(written[name], folder / name)
            for name in removed:
                (folder / name).unlink(missing_ok=True)


def write_output[Result](path: Path, write: Callable[[Path], Result]) -> tuple[Result, Kept | None]:
    """Write a file that the user may have named. Outside a run it is no stored result, and is only replaced.

    Errors: OSError.
    """
    if is_stream(path):
        return write(path), None
    path = path.resolve()
    is_in_run = (path.parent / RUN_JSON).exists()
    if not is_in_run and path.is_file() and not os.access(path.parent, os.W_OK):
        with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as drafts:
            result = write(draft := Path(drafts, path.name))
            shutil.copyfile(draft, path)
        return result, None
    with replacing(path.parent, keeps=is_in_run) as new:
        result = write(new.drafts.file(path.name))
    return result, new.kept


def set_aside(folder: Path, names: Iterable[str], *, under: Path | None = None) -> Kept | None:
    """Move those of these files and directories that exist into `earlier/` of `folder`, or into `under`.

    Errors: OSError.
    """
    if not (present := tuple(name for name in names if (folder / name).exists())):
        return None
    kept = Kept(under or _next_folder(folder), present)
    kept.folder.mkdir(parents=True, exist_ok=True)
    for name in present:
        system.when_unused(partial(os.rename, folder / name, kept.folder / name))
    return kept


def _move(draft: Path, file: Path) -> None:
    """A bind-mounted file can only be overwritten. Its kept version is a copy, since no hard link crosses a mount."""
    try:
        system.when_unused(partial(os.replace, draft, file))
    except OSError as error:
        if error.errno != errno.EBUSY:
            raise
        shutil.copyfile(draft, file)


def _is_same(file: Path, draft: Path) -> bool:
    try:
        return filecmp.cmp(file, draft, shallow=False)
    except OSError:
        return False


def _keep(folder: Path, names: Iterable[str]) -> Kept | None:
    """The files also stay in their place, so that a reader never misses one."""
    if not (present := tuple(name for name in names if (folder / name).is_file())):
        return None
    kept = Kept(_next_folder(folder), present)
    try:
        for name in present:
            try:
                os.link((folder / name).resolve(), kept.folder / name)  # a history may be too large to copy
            except OSError:
                shutil.copy2(folder / name, kept.folder)
    except OSError:
        shutil.rmtree(kept.folder, ignore_errors=True)
        raise
    return kept


def _next_folder(folder: Path) -> Path:
    taken = (int(path.name) for path in (folder / EARLIER).glob("*") if path.name.isdecimal())
    (path := folder / EARLIER / str(max(taken, default=0) + 1)).mkdir(parents=True)
    return path
