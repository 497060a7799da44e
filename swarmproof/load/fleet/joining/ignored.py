"""Which files Git ignores. Without a repository or a usable `git`, the rules in the project's folders decide."""

import os
import subprocess
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Any, Final

lazy from pathspec import GitIgnoreSpec

from swarmproof.core.portable.text import with_slashes

_GIT_WITHIN_S: Final = 30


def ignored_among(files: Iterable[Path]) -> set[Path]:
    """A file behind a symbolic link is ignored if the link or its target is. The paths are absolute."""

    @cache
    def places_of(path: Path) -> tuple[Path, ...]:
        """Return the links on the way, and last the real path. Git refuses a path that leads through a link."""
        if path == path.parent:
            return (path,)
        *links, folder = places_of(path.parent)
        place = folder / path.name
        return (*links, place, place.resolve()) if place.is_symlink() else (*links, place)

    @cache
    def checkout_of(folder: Path) -> Path:
        return folder if folder == folder.parent or os.path.exists(folder / ".git") else checkout_of(folder.parent)

    places = {file: places_of(file) for file in files}
    by_checkout: dict[Path, set[Path]] = defaultdict(set)
    for place in set[Path]().union(*places.values()):
        by_checkout[checkout_of(place.parent)].add(place)
    ignored: set[Path] = set()
    for checkout, paths in by_checkout.items():
        if checkout != checkout.parent and not Path.cwd().is_relative_to(checkout) and ignored_among([checkout]):
            ignored |= paths  # a repository in an ignored folder
        else:
            answer = _ask_git(checkout, paths)
            ignored |= _by_rules(checkout, paths) if answer is None else answer
    return {file for file, own in places.items() if not ignored.isdisjoint(own)}


def _ask_git(checkout: Path, paths: set[Path]) -> set[Path] | None:
    """Only Git knows the user's global rules, and which files are tracked despite a rule."""
    command = ["git", "-c", "core.fsmonitor=", "check-ignore", "-z", "--stdin"]
    names = b"\0".join(map(os.fsencode, paths))
    if os.path.exists(checkout / ".git"):
        with suppress(OSError, subprocess.TimeoutExpired):
            done = subprocess.run(
                command, input=names, cwd=checkout, capture_output=True, timeout=_GIT_WITHIN_S, check=False
            )
            if done.returncode in (0, 1):
                return {Path(os.fsdecode(name)) for name in done.stdout.split(b"\0") if name}
    return None


def _by_rules(top: Path, paths: set[Path]) -> set[Path]:
    @cache
    def rules_in(folder: Path) -> list[tuple[Path, Any]]:
        """Those that take precedence come first."""
        above = _read_rules(top, ".git/info/exclude") if folder == top else rules_in(folder.parent)
        return [*_read_rules(folder, ".gitignore"), *above]

    @cache
    def is_ignored(path: Path) -> bool:
        if path == top:
            return False
        if is_ignored(path.parent):
            return True
        end = "/" if path.is_dir() else ""
        for folder, rule in rules_in(path.parent):
            name = with_slashes(str(path).removeprefix(os.path.join(folder, ""))) + end
            # For pathspec, a rule about a folder also applies to its contents. For Git, an exception does not.
            if rule.match_file(name) and (rule.include or end or not rule.match_file(f"{os.path.dirname(name)}/")):
                return bool(rule.include)
        return False

    return set(filter(is_ignored, paths))


def _read_rules(folder: Path, name: str) -> list[tuple[Path, Any]]:
    rules: list[Any] = []
    with suppress(OSError):
        for line in reversed((folder / name).read_text("utf-8-sig", "surrogateescape").splitlines()):
            with suppress(ValueError):  # Git skips an invalid pattern too
                rules += GitIgnoreSpec.from_lines([line]).patterns
    return [(folder, rule) for rule in rules if rule.include is not None]
