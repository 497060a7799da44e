"""The copy of a data folder that the run did not create, made before a fault may damage it.

It is the whole folder, because a node that meets a damaged file may change the others too. It is never copied back: the
node may have repaired itself, and a cluster has moved on since.
"""

import contextlib
import errno
import os
import shutil
import stat
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from swarmproof.records.run_directory import ORIGINALS_PREFIX, make_originals_folder

#: What must stay free after the copy, for the node and the run's records.
_SPARE_BYTES: Final = 64 << 20
#: The name of the copy until all of it is on the disk.
_INCOMPLETE_SUFFIX: Final = ".incomplete"


class NotKept(Exception):
    """The copy could not be made. The text says why, and what to do."""


class Originals:
    """`home` is the node's folder in the run directory, whose contents are neither exported nor uploaded."""

    def __init__(self, folder: Path, home: Path) -> None:
        self.folder, self._home = folder.resolve(), home.resolve()
        self._copy: Path | None = None
        self._is_needed = False
        self._lock = threading.Lock()

    def prepare(self) -> None:
        """Make the copy while the node does not run yet, so that it is consistent. `keep` reports a failure."""
        with self._lock, contextlib.suppress(OSError):
            self._copy = self._copy or self._make()

    def check(self) -> None:
        """Errors: NotKept, if `keep` is sure to fail."""
        with self._lock, self._explaining():
            if self._copy is None:
                self._require_room()

    def keep(self) -> Path:
        """Return the copy, which is on the disk and now outlasts the run. Errors: NotKept."""
        with self._lock, self._explaining():
            self._copy = self._copy or self._make()
            self._is_needed = True
            return self._copy

    def discard_if_unused(self) -> None:
        with self._lock:
            if self._copy is not None and not self._is_needed:
                shutil.rmtree(self._copy.parent, ignore_errors=True)
                self._copy = None

    @contextlib.contextmanager
    def _explaining(self) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            cause = f"{error.strerror or error}{f': {error.filename}' if error.filename else ''}"
            step = (
                "choose an --out with room for it"
                if error.errno in (errno.ENOSPC, errno.EDQUOT)
                else "check that you can read all of it and write to the run directory"
            )
            raise NotKept(
                f"{self.folder} was not damaged, because no copy of it could be kept ({cause}); "
                f"{step}, or test on data in {{data}}"
            ) from error

    def _make(self) -> Path:
        self._require_room()
        private = make_originals_folder(self._home)
        name = self.folder.name or "data"
        try:
            self._copy_to(incomplete := private / (name + _INCOMPLETE_SUFFIX))
            incomplete.rename(private / name)
            _sync(private)
            for parent in private.parents:  # the run directory is new, too
                with contextlib.suppress(OSError):
                    _sync(parent)
        except BaseException:
            shutil.rmtree(private, ignore_errors=True)
            raise
        return private / name

    def _require_room(self) -> None:
        self._home.mkdir(parents=True, exist_ok=True)
        size_bytes = sum(status.st_size for _, status in self._entries(self.folder))
        if size_bytes + _SPARE_BYTES > (free_bytes := shutil.disk_usage(self._home).free):
            raise OSError(errno.ENOSPC, f"it has {size_bytes:,} bytes, and only {free_bytes:,} are free")

    def _entries(self, folder: Path) -> Iterator[tuple[Path, os.stat_result]]:
        """Yield each folder after its contents. A running node may remove files meanwhile."""
        for path in folder.iterdir():
            with contextlib.suppress(FileNotFoundError):
                if not stat.S_ISDIR((status := path.lstat()).st_mode):
                    yield path, status
                elif not (self.is_of_a_run(path) or self._is_of_the_volume(path)):
                    yield from self._entries(path)
        yield folder, folder.stat()

    def _is_of_the_volume(self, path: Path) -> bool:
        """The root of a volume has a folder for `fsck`. A fault cannot damage it either, if it cannot be read."""
        return path == self.folder / "lost+found" and not os.access(path, os.R_OK | os.X_OK)

    def is_of_a_run(self, path: Path) -> bool:
        """Whether a path of the data folder is among this run's records, or in the copy of an earlier run."""
        run = self._home.parent.parent
        is_in_copy = any(part.startswith(ORIGINALS_PREFIX) for part in path.relative_to(self.folder).parts)
        return is_in_copy or (path.is_relative_to(run) and run.is_relative_to(self.folder))

    def _copy_to(self, destination: Path) -> None:
        for path, status in self._entries(self.folder):
            copy, mode = destination / path.relative_to(self.folder), status.st_mode
            if stat.S_ISDIR(mode):
                copy.mkdir(parents=True, exist_ok=True)
                copy.chmod(stat.S_IMODE(mode) | stat.S_IRWXU)
            elif stat.S_ISREG(mode) or stat.S_ISLNK(mode):
                copy.parent.mkdir(parents=True, exist_ok=True)
                try:
                    shutil.copy2(path, copy, follow_symlinks=False)
                except FileNotFoundError:
                    if os.path.lexists(path):
                        raise
                    continue
            else:  # a socket or a pipe holds no data
                continue
            with contextlib.suppress(OSError):  # only root can
                os.chown(copy, status.st_uid, status.st_gid, follow_symlinks=False)
            if not stat.S_ISLNK(mode):
                _sync(copy)


def _sync(path: Path) -> None:
    handle = os.open(path, os.O_RDONLY)
    try:
        os.fsync(handle)
    finally:
        os.close(handle)
