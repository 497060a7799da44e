"""What a locustfile defines, and this process's memory of the locustfiles that it has inspected."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class LocustfileInfo:
    """What one or several locustfiles define once they are imported."""

    #: The names of the user classes.
    user_classes: Sequence[str] = ()
    #: The names of the `LoadTestShape` classes.
    shapes: Sequence[str] = ()
    #: The long command line options of Locust, swarmproof and the script, such as "--users".
    options: Sequence[str] = ()
    #: Whether all user classes follow `--rate`.
    follows_rate: bool = False

    @property
    def has_shape(self) -> bool:
        """Whether a load shape controls the users, and can end the load without a run time."""
        return bool(self.shapes)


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
