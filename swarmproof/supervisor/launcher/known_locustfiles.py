"""Remembers what this process has learned about locustfiles, so that a command imports each at most once."""

from collections.abc import Mapping, Sequence
from pathlib import Path

from swarmproof.load.startup.arguments import LocustfileInfo

_inspected: dict[frozenset[tuple[Path, int]], tuple[Mapping[str, str] | None, LocustfileInfo]] = {}


def remember_info(files: Sequence[Path], env: Mapping[str, str] | None, info: LocustfileInfo) -> None:
    """Keep the result of an import. `env` is None for a command line without a plan: that result suits any `env`."""
    _inspected[_versions(files)] = env, info


def known_info(files: Sequence[Path], env: Mapping[str, str] | None) -> LocustfileInfo | None:
    """The remembered result for these files and variables; None if there is none, or a file has changed since."""
    known_env, info = _inspected.get(_versions(files), (None, None))
    return info if known_env is None or known_env == (env or {}) else None


def _versions(files: Sequence[Path]) -> frozenset[tuple[Path, int]]:
    return frozenset((file.resolve(), file.stat().st_mtime_ns if file.exists() else 0) for file in files)
