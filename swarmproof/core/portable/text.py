"""Commands, paths and streams in the form that their reader needs."""

import glob
import io
import os
import site
import sys
from collections.abc import Callable, Iterable
from functools import lru_cache
from pathlib import Path

from swarmproof.core.portable import system


def shell_command(words: Iterable[str]) -> str:
    """Return a command for the user's shell."""
    return " ".join(map(system.quote, words))


def with_slashes(path: str | Path) -> str:
    """Return a path in the form that every system reads."""
    return os.fspath(path).replace(os.sep, "/")


def relative_path(path: str | Path, start: str | Path = os.curdir) -> str:
    """As `os.path.relpath`, with slashes. A path on another drive stays absolute."""
    try:
        return with_slashes(os.path.relpath(path, start))
    except ValueError:
        return with_slashes(os.path.abspath(path))


def in_folders(folders: Iterable[str | Path]) -> Callable[[str], bool]:
    """Return a quick test of whether a source file is below one of the folders. Windows ignores case."""
    prefixes = tuple(os.path.normcase(os.path.join(folder, "")) for folder in folders)
    return lru_cache(lambda file: os.path.normcase(file).startswith(prefixes))


def site_folders() -> list[str]:
    """As `site.getsitepackages`. On Windows that also lists the environment itself, which may hold the user's files."""
    return [folder for folder in site.getsitepackages() if folder not in site.PREFIXES]


def with_patterns_expanded(paths: list[Path]) -> list[Path]:
    """The shells of Windows leave `*` and `?` in arguments to the program."""
    if system.IS_UNIX:
        return paths
    found = (sorted(map(Path, glob.glob(str(path).replace("[", "[[]")))) or [path] for path in paths)
    return [path for matches in found for path in matches]


def write_utf8() -> None:
    """For output that another program reads: write UTF-8, whatever the locale."""
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(encoding="utf-8", errors=stream.errors)


def encodable(text: str, stream: object) -> str:
    """As `escape_unencodable`, for a stream that belongs to another program."""
    encoding = getattr(stream, "encoding", None) or "utf-8"
    return text.encode(encoding, "backslashreplace").decode(encoding)


def escape_unencodable() -> None:
    """Print an escape for a character that a legacy code page lacks, as Python does on standard error."""
    if (
        isinstance(stream := sys.__stdout__, io.TextIOWrapper)
        and not stream.closed
        and stream.encoding.lower() != "utf-8"
    ):
        stream.reconfigure(errors="backslashreplace")
