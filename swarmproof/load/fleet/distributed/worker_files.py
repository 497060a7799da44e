"""Finds where a worker's copy of the project has behaved unlike the project on the master's machine.

When its users stop, a worker reports the paths that it did not find, what its listings showed, and what it has
written. The master compares the first two with its own files, and keeps the last from passing for unchanged.
"""

import glob
import os
import stat
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import cache
from itertools import islice
from pathlib import Path
from types import CodeType
from typing import Any, Final

from locust import events
from locust.env import Environment
from locust.exception import RPCError
from locust.runners import MasterRunner

from swarmproof.core.portable.text import relative_path, with_slashes
from swarmproof.core.redaction import redact
from swarmproof.load.fleet.joining.file_list import shortened
from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.locust_adapter.listeners import prepend_listener
from swarmproof.load.locust_adapter.runtime.path_watch import LIST, MATCH, READ, WRITE, watch_paths
from swarmproof.load.options.plan_context import PLAN_CONTEXT
from swarmproof.load.startup.used_files import is_installed
from swarmproof.records.run.load_info import LoadInfo

_MESSAGE: Final = "swarmproof_worker_files"
#: Beyond so many uses, a path is represented by its folder; and beyond twice as many, by the whole copy.
_MAX_USES: Final = 10_000
#: More than a run could send.
_MAX_LISTED: Final = 20_000
_MAX_RECORDED: Final = 20

#: A kind of `path_watch`, and a path.
_Use = tuple[str, str]


def _found(kind: str, path: str) -> set[str]:
    """The names that a use finds on this machine."""
    with suppress(OSError, ValueError):
        if kind == MATCH:
            names: Iterable[str] = glob.iglob(path, recursive=True)
        elif kind == LIST:
            names = (os.path.join(path, name) for name in os.listdir(path))
        else:
            names = [path] if os.path.lexists(path) else []
        return {
            with_slashes(os.path.normpath(name)) for name in islice(names, _MAX_LISTED) if "__pycache__" not in name
        }
    return set()


def _version(path: str) -> tuple[int, ...] | None:
    with suppress(OSError, ValueError):
        status = os.stat(path)
        return () if os.path.isdir(path) else (status.st_mtime_ns, status.st_size)
    return None


class ProjectCopy:
    """A worker's side. Create it before the locustfile is imported. `root` is the folder that has the copy."""

    def __init__(self, root: str) -> None:
        self._root, self._cwd = os.path.join(root, ""), os.getcwd()
        self._uses: set[_Use] = set()
        self._absent: set[str] = set()
        self._versions: dict[str, tuple[int, ...] | None] = {}
        watch_paths(lambda file: file.startswith(self._root), self._on_use)
        prepend_listener(events.init, self._on_init)

    def _name(self, path: str) -> str:
        """The path by which the master knows it."""
        whole = os.path.abspath(path)
        is_relative = not os.path.isabs(path) or path.startswith(self._root) or whole + os.sep == self._root
        return relative_path(whole, self._cwd) if is_relative else with_slashes(whole)

    def _on_use(self, kind: str, path: str) -> None:
        if (kind, path) in self._uses:
            return
        if len(self._uses) >= 2 * _MAX_USES:
            self._uses.add((MATCH, f"{self._root}**"))
        elif len(self._uses) >= _MAX_USES and kind in (READ, WRITE):
            self._uses.add((LIST if kind == READ else kind, os.path.dirname(path) or "."))
        else:
            self._uses.add((kind, path))
            if kind == READ and not os.path.lexists(path):
                self._absent.add(self._name(path))

    def _snapshot(self) -> dict[str, tuple[int, ...] | None]:
        """It also shows what C code and child processes have written in the copy."""
        walked = (os.path.join(top, name) for top, folders, names in os.walk(self._root) for name in folders + names)
        paths = [*islice(walked, _MAX_LISTED), *(path for kind, path in self._uses.copy() if kind == WRITE)]
        kept = (path for path in paths if "__pycache__" not in path and not path.startswith(("/dev/", "/proc/")))
        return {self._name(path): _version(path) for path in kept}

    def _on_init(self, environment: Environment, **_: Any) -> None:
        self._runner = runner_of(environment)
        self._versions = self._snapshot()  # the master's import has written the same
        # After the locustfile's listeners, and before the last report, for which the final reads wait.
        environment.events.test_stop.add_listener(self._on_test_stop)

    def _on_test_stop(self, **_: Any) -> None:
        now, before = self._snapshot(), self._versions
        written = [name for name in now.keys() | before.keys() if now.get(name) != before.get(name)]
        listings = {(kind, self._name(path)) for kind, path in self._uses.copy() if kind in (LIST, MATCH)}
        seen = [(kind, name, list(_found(kind, name))) for kind, name in listings]
        seen += [(READ, name, []) for name in self._absent.copy()]
        with suppress(RPCError):  # the master then counts this worker as lost
            self._runner.send_message(_MESSAGE, {"seen": seen, "written": written})


@cache
def _is_script(file: str) -> bool:
    return not file.startswith("<") and not is_installed(Path(file))


class _WorkerFiles:
    """The master's side."""

    def __init__(self) -> None:
        self._unsent: set[str] = set()
        self._written: set[str] = set()
        self._blocks: dict[object, set[_Use]] = {}
        self._is_watching = False
        self._environment: Environment | None = None

    def listen(self, runner: MasterRunner) -> None:
        self._environment = runner.environment
        runner.register_message(_MESSAGE, self._on_report)

    def load_info(self) -> LoadInfo:
        """The unsent files are written as the plan's `files` needs them."""
        plan = PLAN_CONTEXT.get(self._environment) if self._environment else None
        unsent = [redact(relative_path(path, plan.folder if plan else os.curdir)) for path in self._unsent]
        written = sorted(map(_shown, self._written))[:_MAX_RECORDED]
        return LoadInfo(unsent_files=shortened(unsent, _MAX_RECORDED), unfetched_files=written).without_empty()

    @contextmanager
    def watching(self, *functions: Callable[..., Any] | None) -> Iterator[list[str]]:
        """At the end of the block, the list has the paths that workers wrote and that it used or `functions` name."""
        stale: list[str] = []
        if not self._written:
            yield stale
            return
        if not self._is_watching:
            self._is_watching = True
            watch_paths(_is_script, self._on_use)
        uses = self._blocks[key := object()] = {(READ, path) for path in _open_for_reading()}
        try:
            yield stale
        finally:
            del self._blocks[key]
        texts = (text for one in functions for text in _strings_in(getattr(one, "__code__", None)))
        uses |= {(READ, word) for text in texts for word in (text, *text.split()) if "." in word.strip(".")}
        stale += sorted(map(_shown, self._written_among(uses)))

    def _on_use(self, kind: str, path: str) -> None:
        for uses in self._blocks.values():
            uses.add((kind, path) if len(uses) < _MAX_USES else (MATCH, "/**"))

    def _written_among(self, uses: set[_Use]) -> set[str]:
        found = {os.path.abspath(path) for kind, path in uses if kind == READ} & self._written
        for kind, path in uses:
            if kind == LIST:
                found |= {one for one in self._written if os.path.dirname(one) == os.path.abspath(path)}
            elif kind == MATCH:
                top, is_deep, _ = os.path.abspath(path).partition("**")
                found |= {one for one in self._written if (one.startswith(top) if is_deep else Path(one).match(top))}
        return found

    def _on_report(self, msg: Any, **_: Any) -> None:
        written = set(map(os.path.abspath, msg.data["written"]))
        self._written |= written
        homes = [one for one in (Path.cwd(), Path.home()) if one != one.parent]
        for kind, name, there in msg.data["seen"]:
            # Other absolute paths, such as /etc/hosts, belong to the machine.
            if not os.path.isabs(name) or any(map(Path(name).is_relative_to, homes)):
                missed = set(map(os.path.abspath, _found(kind, name).difference(there)))
                self._unsent |= missed if kind == READ else missed - written


def _shown(path: str) -> str:
    return redact(relative_path(path) if Path(path).is_relative_to(Path.cwd()) else path)


def _strings_in(code: Any) -> Iterator[str]:
    for one in code.co_consts if isinstance(code, CodeType) else ():
        yield from [one] if isinstance(one, str) else _strings_in(one)


def _open_for_reading() -> Iterator[str]:
    """The files that were opened earlier, such as an SQLite database during the import. Linux only."""
    for link in glob.glob("/proc/self/fd/*"):
        with suppress(OSError):
            if os.lstat(link).st_mode & stat.S_IRUSR:
                yield os.readlink(link)


WORKER_FILES: Final = _WorkerFiles()
