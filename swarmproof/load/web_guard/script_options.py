"""The options that a script may post to `/swarm` although the start form does not show them.

None of them can read or overwrite a file, run a program or change who has access. They are set here because Locust
would store them unchecked, and mostly where it never reads them again.
"""

import math
import os
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Final

from locust.env import Environment
from locust.runners import STATE_RUNNING, STATE_SPAWNING
from locust.util.timespan import parse_timespan

from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.locust_adapter.tags import are_tasks_filtered, unknown_tags
from swarmproof.load.options.own import is_planned, own_name, own_option


class FormRefused(Exception):
    """Why the fields of a request are not accepted, in one sentence."""


def _boolean(text: str) -> bool:
    return {"true": True, "false": False}[text.lower()]


def _seconds(text: str) -> float:
    seconds = float(parse_timespan(text) if text.endswith(("h", "m", "s")) else text)
    if not 0 <= seconds < math.inf:
        raise ValueError(text)
    return seconds


def _exit_code(text: str) -> int:
    if not 0 <= int(text) <= 255:
        raise ValueError(text)
    return int(text)


#: A function that parses a field, and a description of what it accepts.
_Format = tuple[Callable[[str], Any], str]

_BOOLEAN: Final[_Format] = (_boolean, "true or false")
_INTEGER: Final[_Format] = (int, "a whole number")
_TAGS: Final[_Format] = (lambda text: sorted(tag.strip() for tag in text.split(",")), "tags separated by commas")

#: Locust has used these before its web UI starts. A locustfile may still read them.
_READ_AT_STARTUP: Final[dict[str, _Format]] = {
    "equal_weights": _BOOLEAN,
    "expect_workers": _INTEGER,
    "expect_workers_max_wait": _INTEGER,
    "loglevel": (str, "a log level"),
    "only_summary": _BOOLEAN,
    "print_stats": _BOOLEAN,
    "stats_history_enabled": _BOOLEAN,
}
_FORMATS: Final[dict[str, _Format]] = {
    "enable_rebalancing": _BOOLEAN,
    "exclude_tags": _TAGS,
    "exit_code_on_error": (_exit_code, "a whole number from 0 to 255"),
    "json": _BOOLEAN,
    "reset_stats": _BOOLEAN,
    "stop_timeout": (_seconds, "a duration such as 2, 20s or 3m"),
    "tags": _TAGS,
    **_READ_AT_STARTUP,
}
#: Locust reads its environment's copies of these.
_IN_ENVIRONMENT: Final = ("reset_stats", "stop_timeout")


class ScriptOptions:
    """Create it before the first test, while the options are those of the command line."""

    def __init__(self, environment: Environment) -> None:
        self._environment = environment
        self._options = options = environment.parsed_options
        self._run_dir = own_name(options, "run_dir")
        names = (*_FORMATS, self._run_dir)
        self.names = frozenset(name for name in names if hasattr(options, name))
        self._fixed = {self._run_dir} if own_option(options, "run_dir") else set()
        if is_planned(options):  # the supervisor's deadlines and its reading of the exit code depend on these
            self._fixed |= {"stop_timeout", "exit_code_on_error"}

    def changes(self, fields: Mapping[str, list[str]]) -> dict[str, Any]:
        """Parse the fields, and return those that differ from their option. Errors: FormRefused."""
        values = {name: self._parse(name, ",".join(texts)) for name, texts in fields.items() if any(texts)}
        changes = {name: value for name, value in values.items() if value != self._current(name)}
        for name, value in changes.items():
            if name not in self._fixed and (why := self._why_refused(name, value)):
                raise FormRefused(why)
        return changes

    def apply(self, changes: Mapping[str, Any]) -> list[str]:
        """Set the options. Returns the names of those that take effect only on the command line."""
        for name in changes.keys() - self._fixed:
            setattr(self._options, name, changes[name])
            if name in _IN_ENVIRONMENT:
                setattr(self._environment, name, changes[name])
        return [name for name in changes if name in self._fixed or name in _READ_AT_STARTUP]

    def _current(self, name: str) -> Any:
        value = getattr(self._options, name)
        return sorted(value) if isinstance(value, list) else value

    def _parse(self, name: str, text: str) -> Any:
        parse: Callable[[str], Any]
        if name == self._run_dir:
            parse = _subdirectory
            expected = "a relative path below the working directory, without hidden folders"
        else:
            parse, expected = _FORMATS[name]
        try:
            return parse(text)
        except ValueError, KeyError, OverflowError:
            raise FormRefused(f"{name} must be {expected}") from None

    def _why_refused(self, name: str, value: Any) -> str:
        environment = self._environment
        if name in ("reset_stats", self._run_dir) and runner_of(environment).state in (STATE_SPAWNING, STATE_RUNNING):
            return f"{name} cannot be changed during a test; stop the test first"
        if name == self._run_dir and os.path.lexists(value):
            return f"{name} exists already; choose a new directory"
        if name in ("tags", "exclude_tags"):
            if are_tasks_filtered(environment):
                return f"{name} cannot be changed once a test has run; start Locust again"
            return next((f"{name}: {sentence}" for sentence in unknown_tags(environment, value)), "")
        return ""


def _subdirectory(text: str) -> str:
    path = Path(text)
    is_inside = not path.is_absolute() and Path(os.path.realpath(path)).is_relative_to(Path.cwd())
    if not is_inside or any(part.startswith(".") for part in path.parts):
        raise ValueError(text)
    return str(path.absolute())
