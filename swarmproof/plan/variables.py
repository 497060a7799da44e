"""`{env.NAME}` in the texts of a plan. It is replaced after parsing, so a value needs no quoting."""

import os
import re
import shlex
from collections.abc import Mapping
from typing import Any, Final

from swarmproof.plan.errors import Place, PlacedError, PlanError
from swarmproof.redaction import remember
from swarmproof.targets.command_lines import split_commands

_REFERENCE: Final = re.compile(r"\{(?P<literal>\{env\.\w+\})\}|(?<!\$)\{env\.(?:(?P<name>[A-Za-z_]\w*)\})?", re.ASCII)
_SHELL_PART: Final = re.compile(r"""'[^']*'|"(?:[^"\\]|\\.)*+"|(?:[^'"\\]|\\.)++|.+""", re.DOTALL)


def with_variables(values: Mapping[str, Any], text: str, where: str) -> dict[str, Any]:
    """The parsed `text` with its variables replaced. Errors: PlanError with the line of one that is not set."""
    expansion = _Expansion(text, where)
    return {key: expansion.expand(value, (key,)) for key, value in values.items()}


class _Expansion:
    def __init__(self, text: str, where: str) -> None:
        self._text = text
        self._where = where

    def expand(self, value: Any, place: Place) -> Any:
        if place[::2] in (("target", "before"), ("target", "init")) and len(place) == 3:  # split first, as below
            try:
                value = split_commands(value)
            except ValueError as error:
                raise self._error(place, "", f"{place[2]}: {error}") from error
        if isinstance(value, dict):
            return {key: self.expand(item, (*place, key)) for key, item in value.items()}
        if isinstance(value, list):
            return [self.expand(item, (*place, number)) for number, item in enumerate(value)]
        if not isinstance(value, str) or "{env." not in value:
            return value
        match place:
            case ("fault", _, "command" | "check" | "heal"):
                return _SHELL_PART.sub(lambda part: self._for_shell(part[0], place), value)
            case ("target", _, "leader") if not value.startswith("log:"):
                return _SHELL_PART.sub(lambda part: self._for_shell(part[0], place), value)
            case ("target", _, "command"):  # split first: a value with spaces or quotes stays one argument
                try:
                    return self.expand(shlex.split(value), place)
                except ValueError as error:
                    raise self._error(place, "", f"the command is not a command line: {error}") from error
        return _REFERENCE.sub(lambda found: found["literal"] or self._value(found, place), value)

    def _for_shell(self, part: str, place: Place) -> str:
        """The shell reads the variable itself, so its value is neither recorded nor taken for shell syntax."""
        before, after = {'"': ("", ""), "'": ("'\"", "\"'")}.get(part[0], ('"', '"'))

        def reference(found: re.Match[str]) -> str:
            if found["literal"]:
                return found["literal"]
            self._value(found, place)
            return f"{before}${{{found['name']}}}{after}"

        return _REFERENCE.sub(reference, part)

    def _value(self, found: re.Match[str], place: Place) -> str:
        name = found["name"]
        if name is None:
            raise self._error(place, found[0], "write a variable as {env.NAME}, with letters, digits and _ in its name")
        if name not in os.environ:
            raise self._error(place, found[0], f"the environment variable {name} is not set")
        variable = {name: os.environ[name]}
        # A title is meant to be shown, even with a commit id, which looks like a token.
        remember(variable if place == ("title",) else {"env": variable})
        return variable[name]

    def _error(self, place: Place, reference: str, reason: str) -> PlanError:
        return PlanError(PlacedError(reason, place, reference).located(self._text, self._where))
