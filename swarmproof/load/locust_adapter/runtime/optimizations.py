"""The guard of every patch that only saves time.

Such a patch asks its `Optimization` before it acts, and otherwise leaves the work to the library's code. This module is
imported before gevent patches the process, so it imports no library at the top.
"""

import functools
import os
import re
import sys
from collections.abc import Callable
from importlib import import_module
from typing import Final, NamedTuple

#: Any value but "" and "0" turns all optimizations off. It is no option, since some act before those are parsed.
SWITCH: Final = "SWARMPROOF_NO_OPTIMIZATIONS"
PYTHON: Final = "Python"
#: The minor release with which tests/load/locust_adapter has passed. pyproject.toml has the same bounds for the
#: libraries, but a later `pip install` can override those.
TESTED: Final = {
    PYTHON: (3, 15),
    "gevent": (26, 9),
    "geventhttpclient": (2, 7),
    "locust": (2, 49),
    "requests": (2, 34),
    "urllib3": (2, 8),
}


class OptimizationObstacle(NamedTuple):
    """A library, function or setting, and the rest of the sentence that says why it prevents an optimization."""

    subject: str
    predicate: str


class Unsupported(Exception):
    """A self-test raises it with the fields of an `OptimizationObstacle`."""


#: Gets the name of an optimization, and a sentence that says why it is not used.
NoteListener = Callable[[str, str], None]

_SWITCHED_OFF: Final = OptimizationObstacle(SWITCH, "is set")
_notes: Final[dict[str, str]] = {}
_listener: NoteListener | None = None
_is_off_in_master = False


def are_switched_off() -> bool:
    return _is_off_in_master or os.environ.get(SWITCH, "") not in ("", "0")


def follow_master(*, is_off: bool) -> None:
    """Apply the master's switch in a worker, in addition to the worker's."""
    global _is_off_in_master
    _is_off_in_master = is_off


def report_unused(listener: NoteListener) -> None:
    """Pass the notes so far, and all later ones, to `listener`. It replaces the previous one."""
    global _listener
    _listener = listener
    for name, text in _notes.items():
        listener(name, text)


class Optimization:
    """`libraries` are the keys of `TESTED` that it depends on.

    `self_test` runs once, and only with tested versions. It fails by returning False or raising an exception, and must
    not be able to crash the process.
    """

    def __init__(self, name: str, libraries: tuple[str, ...], self_test: Callable[[], bool]) -> None:
        self._name, self._libraries, self._self_test = name, libraries, self_test

    def applies(self) -> bool:
        """Whether to use it now. If not, the user gets a note."""
        if self.find_obstacle() is None:
            return True
        self.note_if_unused()
        return False

    def note_if_unused(self) -> None:
        """Call it where the optimization would help. Each is noted once, and the switch is not noted here."""
        obstacle = self.find_obstacle()
        if obstacle and obstacle is not _SWITCHED_OFF and self._name not in _notes:
            reason = f"{obstacle.subject} {obstacle.predicate}"
            text = _notes[self._name] = f'the optimization "{self._name}" is off, because {reason}'
            import_module("logging").getLogger("swarmproof.fleet").warning("%s", text)
            if _listener:
                _listener(self._name, text)

    def find_obstacle(self, *, with_self_test: bool = True) -> OptimizationObstacle | None:
        """Return why it cannot be used, without a note."""
        if are_switched_off():
            return _SWITCHED_OFF
        for library in self._libraries:
            if obstacle := _untested(library, _version_of(library), TESTED[library]):
                return obstacle
        return self._failure if with_self_test else None

    @functools.cached_property
    def _failure(self) -> OptimizationObstacle | None:
        try:
            return None if self._self_test() else OptimizationObstacle("its self-test", "failed")
        except Unsupported as reason:
            return OptimizationObstacle(*reason.args)
        except Exception as error:
            return OptimizationObstacle("its self-test", f"raised {type(error).__name__}: {error}")


@functools.cache  # each new connection asks
def _untested(library: str, version: str, tested: tuple[int, int]) -> OptimizationObstacle | None:
    if tuple(map(int, re.findall(r"\d+", version)[:2])) == tested:
        return None
    return OptimizationObstacle(library, "{} is not the tested version, {}.{}".format(version, *tested))


def _version_of(library: str) -> str:
    if library == PYTHON:
        return "{}.{}".format(*sys.version_info)
    return str(getattr(sys.modules.get(library) or import_module(library), "__version__", "without a version"))
