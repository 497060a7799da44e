"""Keeps the runs of a series within a size, removing first what is least likely to be needed."""

import contextlib
import os
import shutil
from collections.abc import Iterator, Sequence
from pathlib import Path

from swarmproof.records.run_directory import COUNTEREXAMPLE_JSON, VERDICT_JSON, RunDirectory
from swarmproof.records.storage.replacing import EARLIER, set_aside
from swarmproof.supervisor.search.trial import SeriesTrial, worst_of

_BLOCK_BYTES = 512


class DiskLimit:
    def __init__(self, max_bytes: int) -> None:
        self.max_bytes = max_bytes
        self.removed_runs = 0
        self.removed_data = False
        self._sizes: dict[Path, int] = {}

    def apply(self, trials: Sequence[SeriesTrial]) -> None:
        """The nodes' data goes first, then whole runs: valid ones, older ones. The worst run always stays.

        The verdict of a removed run is kept in `earlier/` beside it.
        A run with the originals of damaged data is never removed.
        """
        for trial in trials:
            if trial.directory not in self._sizes:
                self._sizes[trial.directory] = size_bytes(trial.directory)
        for run, path in self._removable(trials):
            if sum(self._sizes.values()) <= self.max_bytes:
                return
            kept = run.parent / EARLIER / run.name
            try:
                set_aside(run, (VERDICT_JSON, COUNTEREXAMPLE_JSON) if path == run else (), under=kept)
            except OSError:
                continue
            shutil.rmtree(path, ignore_errors=True)
            self._sizes[run] = size_bytes(run) + size_bytes(kept)
            self.removed_runs += path == run and not run.exists()
            self.removed_data = True

    def _removable(self, trials: Sequence[SeriesTrial]) -> Iterator[tuple[Path, Path]]:
        runs = [trial.directory for trial in sorted(trials, key=lambda one: one.severity) if trial.directory.is_dir()]
        originals = {run: RunDirectory(run).originals for run in runs}
        for run in runs:
            folders = (path for path in run.glob("nodes/*/*") if path.is_dir() and path not in originals[run])
            yield from ((run, path) for path in folders if not _is_elsewhere(path))
        if worst := worst_of(trials):
            yield from (
                (run, run) for run in runs if run != worst.directory and not (originals[run] or _has_mount(run))
            )


def _is_elsewhere(path: Path) -> bool:
    return path.is_symlink() or _has_mount(path)


def _has_mount(folder: Path) -> bool:
    """A simulated disk that a crash left mounted may show the user's own data."""
    return any(os.path.ismount(parent) for parent, _, _ in os.walk(folder))


def size_bytes(folder: Path) -> int:
    """On the disk, so a sparse file counts with what it holds."""
    total = 0
    for parent, _, names in os.walk(folder):
        for name in names:
            with contextlib.suppress(OSError):
                total += os.lstat(os.path.join(parent, name)).st_blocks * _BLOCK_BYTES
    return total
