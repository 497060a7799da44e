"""Files of a run in progress, cached so that a page view or a scrape does not read an hour of records again."""

import contextlib
from collections.abc import Callable
from typing import Any, cast

from swarmproof.records.run_directory import RunDirectory, RunDirectoryError


class RunFiles:
    """Caches what is parsed from a run's files until their sizes or modification times change."""

    def __init__(self) -> None:
        self._cache: dict[str, tuple[object, object]] = {}

    def read[T](self, run: RunDirectory, pattern: str, read: Callable[[RunDirectory], T]) -> T:
        """`read(run)`, called again only when a file that matches `pattern` has changed."""
        stamp: list[object] = [run.path]
        for path in sorted(run.path.glob(pattern)):
            with contextlib.suppress(OSError):
                state = path.stat()
                stamp.append((path, state.st_size, state.st_mtime_ns))
        if pattern not in self._cache or self._cache[pattern][0] != stamp:
            self._cache[pattern] = stamp, read(run)
        return cast("T", self._cache[pattern][1])

    def json(self, run: RunDirectory, name: str) -> dict[str, Any]:
        """Return the object in the JSON file `name`, or {} if the file is missing or incomplete."""
        try:
            value = self.read(run, name, lambda run: run.read_json(name))
        except RunDirectoryError, OSError:
            return {}
        return value if isinstance(value, dict) else {}
