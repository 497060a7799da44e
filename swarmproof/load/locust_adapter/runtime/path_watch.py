"""Reports the paths that the script's code uses, directly or through a library.

It sees what Python audits, and `os.stat` and its relatives, which `exists` calls. It does not see what C code opens.
"""

import os
import sys
import threading
from collections.abc import Callable
from pathlib import Path
from types import BuiltinFunctionType, FrameType
from typing import Any, Final

from swarmproof.load.locust_adapter.patches import wrap

#: The kinds of use. READ includes looking for a path. The path of MATCH is a pattern.
READ: Final = "read"
WRITE: Final = "write"
LIST: Final = "list"
MATCH: Final = "match"

_EVENTS: Final = frozenset(
    {"open", "sqlite3.connect", "os.listdir", "os.scandir", "glob.glob/2", "pathlib.Path.glob", "pathlib.Path.rglob"}
)
#: They search the import path, which has the project.
_IMPORTERS: Final = ("importlib", "_frozen_importlib", "pkg_resources")


def watch_paths(is_script: Callable[[str], bool], on_use: Callable[[str, str], None]) -> None:
    """From now on, call `on_use(kind, path)`. `is_script` is given the file of a function."""
    state = threading.local()  # both callbacks may look at paths themselves
    is_finalizing = sys.is_finalizing  # the hooks outlive this module's globals

    def report(kind: str, path: Any, caller: FrameType) -> None:
        if getattr(state, "is_reporting", False) or _module_of(caller).startswith(_IMPORTERS):
            return
        state.is_reporting = True
        try:
            frame: FrameType | None = caller
            while frame is not None and not is_script(frame.f_code.co_filename):
                if _module_of(frame).startswith("swarmproof."):  # such as the records, which the master gets
                    return
                frame = frame.f_back
            if frame is not None and isinstance(path, str | bytes | os.PathLike):
                on_use(kind, os.fsdecode(path))
        finally:
            state.is_reporting = False

    def on_event(event: str, arguments: tuple[Any, ...]) -> None:
        if not is_finalizing() and event in _EVENTS and (caller := sys._getframe().f_back):
            for kind, path in _uses(event, arguments, caller):
                report(kind, path, caller)

    def watched(function: Any) -> Any:
        def call(path: Any, *arguments: Any, **options: Any) -> Any:
            is_watched = not is_finalizing() and options.get("dir_fd") is None
            if is_watched and _module_of(caller := sys._getframe(1)) != "glob" and not _resolves(caller):
                report(READ, path, caller)
            return function(path, *arguments, **options)

        for able in (os.supports_fd, os.supports_dir_fd, os.supports_follow_symlinks, os.supports_effective_ids):
            if function in able:
                able.add(call)
        return call

    sys.addaudithook(on_event)
    for name in ("stat", "lstat", "access"):
        wrap(os, name, watched)
    for name in ("exists", "lexists", "isfile", "isdir"):
        if isinstance(getattr(os.path, name), BuiltinFunctionType):  # on Windows, they bypass `os.stat`
            wrap(os.path, name, watched)


def _module_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__"))


def _resolves(caller: FrameType) -> bool:
    """Resolving a path, such as that of a feed, works without its file."""
    frames = filter(None, (caller, caller.f_back))
    return any(frame.f_code in (os.path.realpath.__code__, Path.resolve.__code__) for frame in frames)


def _uses(event: str, arguments: tuple[Any, ...], caller: FrameType) -> list[tuple[str, Any]]:
    path = arguments[0]
    if event == "open":
        flags = arguments[2]
        reads = not flags & (os.O_WRONLY | os.O_TRUNC | os.O_EXCL)
        return [(READ, path)] * reads + [(WRITE, path)] * bool(flags & (os.O_WRONLY | os.O_RDWR))
    if event == "sqlite3.connect":
        return [(READ, path), (WRITE, path)]
    if event == "glob.glob/2":
        return [(MATCH, os.path.join(os.fsdecode(arguments[2] or ""), os.fsdecode(path)))]
    if event.startswith("pathlib"):
        return [(MATCH, os.path.join(path, "**" if event.endswith("rglob") else "", arguments[1]))]
    # The result of a pattern does not depend on the other names in its folders.
    is_for_pattern = caller.f_code.co_name == "_scandir" and caller.f_back and caller.f_back.f_code.co_name != "walk"
    return [] if is_for_pattern or _module_of(caller) == "glob" else [(LIST, "." if path is None else path)]
