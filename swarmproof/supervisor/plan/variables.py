"""`{env.NAME}` in the texts of a plan. It is replaced after parsing, so a value needs no quoting.

Programs such as Caddy have the same syntax. So in a text for a program, one that is not set is passed on with a
warning, unless it would become a password or an address.
"""

import os
import re
import shlex
from collections.abc import Mapping
from contextlib import suppress
from typing import Any, Final

from swarmproof.core.redaction import redact_data, remember
from swarmproof.core.redaction.urls import remember_url_path, remember_url_tokens
from swarmproof.supervisor.plan.errors import Place, PlacedError, PlanError
from swarmproof.supervisor.plan.literal_braces import is_for_program, protect_script_variables
lazy from swarmproof.targets.command_lines import split_commands
lazy from swarmproof.targets.shell import mark_variable, quote_variables

_REFERENCE: Final = re.compile(
    r"\{(?P<literal>\{env\.\w+\})\}|(?<!\$)\{env\.(?:(?P<name>[A-Za-z_]\w*)\}|(?P<malformed>[^{}\s'\"]{0,200})\})?",
    re.ASCII,
)
_COMMAND_LISTS: Final = (("target", "before"), ("target", "init"), ("fault", "migrate"))
#: Stands for a variable's value, to find out what that would be used as.
_SAMPLE: Final = "samplevalue"
_ADDRESS_NAME: Final = r"(?i:(?<![a-z])(?:host|hostname|hosts|url|urls|uri|dsn|addr|address|endpoint)(?![a-z]))"
_AS_ADDRESS: Final = re.compile(
    rf"://(?:[^\s/@]*@)?[\w.-]*{_SAMPLE}|{_SAMPLE}[^\s/]*@|{_ADDRESS_NAME}[= ]['\"]?{_SAMPLE}"
)


def with_variables(values: Mapping[str, Any], text: str, where: str) -> dict[str, Any]:
    """The parsed `text` with its variables replaced. Errors: PlanError with the line of one that is not set."""
    return Expansion(values, text, where).result


class Expansion:
    """`result`: the values with their variables replaced; `warnings`: about those that were not."""

    def __init__(self, values: Mapping[str, Any], text: str, where: str) -> None:
        self._values = values
        self._text = text
        self._where = where
        self.warnings: list[str] = []
        self.result = {key: self.expand(value, (key,)) for key, value in values.items()}

    def expand(self, value: Any, place: Place) -> Any:
        if place[::2] in _COMMAND_LISTS and len(place) == 3:  # split first, as below
            try:
                value = split_commands(value)
            except ValueError as error:
                raise self._error(place, "", f"{place[2]}: {error}") from error
        if is_command_line := self._is_command_line(place):
            value = self._with_script_variables(value, place)
        if isinstance(value, dict):
            return {key: self.expand(item, (*place, key)) for key, item in value.items()}
        if isinstance(value, list):
            return [self.expand(item, (*place, number)) for number, item in enumerate(value)]
        if not isinstance(value, str) or "{env." not in value:
            return value
        match place:
            case ("fault", _, "command" | "check" | "heal") if not is_command_line:
                return self._for_shell(value, place)
            case ("target", _, "leader") if not value.startswith("log:"):
                return self._for_shell(value, place)
            case _ if is_command_line:  # split first: a value with spaces or quotes stays one argument
                try:
                    return self.expand(shlex.split(value), place)
                except ValueError as error:
                    raise self._error(place, "", f"the command is not a command line: {error}") from error

        def replace(found: re.Match[str]) -> str:
            replacement = found["literal"] or self._value(found, place)
            return found[0] if replacement is None else replacement

        expanded = _REFERENCE.sub(replace, value)
        if place[::2] == ("target", "url") and len(place) == 3 and self._at(place[:2]).get("kind") == "external":
            remember_url_path(expanded)
        return expanded

    def _is_command_line(self, place: Place) -> bool:
        """Whether it is the command of a target, or of its new version. No shell runs those."""
        match place:
            case ("target", _, "command"):
                return True
            case ("fault", int(), "command"):
                return bool(self._at(place[:2]).get("kind") != "command")
        return False

    def _with_script_variables(self, command: Any, place: Place) -> Any:
        with suppress(ValueError):  # unbalanced quotes are reported later
            words = shlex.split(command) if isinstance(command, str) and "{data}" in command else command
            is_valid = isinstance(words, list) and all(isinstance(word, str) for word in words)
            if is_valid and (protected := protect_script_variables(words)) != words:
                if " ".join(protected).count("{{data}}/") > " ".join(words).count("{{data}}/"):
                    reason = "{data} is left to the script, which defines `data`; rename that to get the data folder"
                    self._warn(place, "{data}/", reason)
                return protected
        return command

    def _for_shell(self, script: str, place: Place) -> str:
        """The shell reads the variable itself, so its value is neither recorded nor taken for shell syntax."""

        def mark(found: re.Match[str]) -> str:
            if found["literal"] or self._value(found, place) is None:
                return found["literal"] or found[0]
            return mark_variable(found["name"])

        if "\0" in script:
            raise self._error(place, "", f"{place[-1]} contains a NUL character")
        try:
            return quote_variables(_REFERENCE.sub(mark, script))
        except ValueError as error:
            raise self._error(place, "{env.", f"cannot replace the variables in {place[-1]}: {error}") from error

    def _value(self, found: re.Match[str], place: Place) -> str | None:
        """None if the braces are passed on as they are."""
        name = found["name"]
        if name is None or name not in os.environ:
            self._pass_on(found, place)
            return None
        variable = {name: os.environ[name]}
        # A title is meant to be shown, even with a commit id, which looks like a token.
        remember(variable if place == ("title",) else {"env": variable})
        if place != ("title",):
            remember_url_tokens(variable[name])
        if self._set_for_program(name, place) not in (None, variable[name]):
            advice = f"write {{{found[0]}}} if the program reads it"
            self._warn(place, found[0], f"{found[0]} is taken from your environment, not the target's `env`; {advice}")
        return variable[name]

    def _pass_on(self, found: re.Match[str], place: Place) -> None:
        """Warn about a variable without a value. Errors: PlanError where its literal text is of no use."""
        braces, name = found[0], found["name"]
        reason = f"the environment variable {name} is not set"
        if name is None:
            reason = "write a variable as {env.NAME}, with letters, digits and _ in its name"
        if not self._may_be_literal(place):
            raise self._error(place, braces, reason)
        if name and self._set_for_program(name, place) is not None:
            reason = f"{name} is set only in the target's `env`, so the program must replace it"
        elif self._is_secret_or_address(found, place):
            raise self._error(place, braces, reason + (f" (write {{{braces}}} for the literal text)" if name else ""))
        if braces.endswith("}"):  # otherwise it is code, such as {env.get('HOME')}
            self._warn(place, braces, f"{braces} is passed on as written: {reason}")

    def _may_be_literal(self, place: Place) -> bool:
        match place:
            case ("title",) | ("fault", _, "command" | "check" | "heal") | ("load", "options", *_):
                return True
            case ("target", _, "arguments" | "settings", *_):
                return True
            case ("target", int(), key, *_):
                table = self._at(place[:2])
                return is_for_program(table.get("kind"), key, str(table[key]))
        return False

    def _set_for_program(self, name: str, place: Place) -> str | None:
        """The value that the target's own `env` gives this variable, unless that comes from our environment."""
        env = (
            self._at(place[:2]).get("env")
            if place[0] == "target" and len(place) > 2 and type(place[1]) is int
            else None
        )
        value = env.get(name) if isinstance(env, dict) else None
        return value if isinstance(value, str) and "{env." not in value else None

    def _is_secret_or_address(self, found: re.Match[str], place: Place) -> bool:
        """Judged by the variable's name, its key, and the text or arguments around it."""
        if place == ("title",) or not found[0].endswith("}"):
            return False
        place = place[:-1] if isinstance(place[-1], int) else place
        value, key = self._at(place), str(place[-1])
        words = [str(word) for word in value] if isinstance(value, list) else [value]
        if key in ("command", "check", "heal") and isinstance(value, str):
            with suppress(ValueError):
                words = shlex.split(value)
        words = [word.replace(found[0], _SAMPLE) for word in words]
        name = found["name"] or found["malformed"].partition(":")[0]
        as_used = {"env": {key: words[0] if len(words) == 1 else words}}, {"env": {name: _SAMPLE}}
        if any(str(redact_data(one)).count(_SAMPLE) < str(one).count(_SAMPLE) for one in as_used):
            return True
        is_whole = _SAMPLE in words  # then the variable's name says what the value is
        return bool(_AS_ADDRESS.search(f"{key}={' '.join(words)}") or (is_whole and re.search(_ADDRESS_NAME, name)))

    def _at(self, place: Place) -> Any:
        value: Any = self._values
        for part in place:
            value = value[part]
        return value

    def _warn(self, place: Place, braces: str, reason: str) -> None:
        self.warnings.append(PlacedError(reason, place, braces).located(self._text, self._where))

    def _error(self, place: Place, reference: str, reason: str) -> PlanError:
        return PlanError(PlacedError(reason, place, reference).located(self._text, self._where))
