"""From pydantic's list of errors to one sentence: where, which key, what stands there, what is allowed."""

import difflib
import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from pydantic import BaseModel, ValidationError

from swarmproof.core.redaction import redact, redact_data

_MAX_MESSAGE_CHARS = 2_000

#: The path of a key, such as ("target", 1, "env").
Place = tuple[int | str, ...]


class PlanError(Exception):
    """A plan is invalid or cannot be read. The message says what to change; secrets in it are redacted."""

    def __str__(self) -> str:
        text, half = redact(super().__str__()), _MAX_MESSAGE_CHARS // 2
        return text if len(text) <= _MAX_MESSAGE_CHARS else f"{text[:half]}...{text[-half:]}"


class PlacedError(ValueError):
    """An error in the value at `place`. `excerpt` finds the line within a value that has several."""

    def __init__(self, message: str, place: Place, excerpt: str = "") -> None:
        super().__init__(message)
        self._place = place
        self._excerpt = excerpt

    def located(self, text: str, where: str) -> str:
        """The message with the plan's name and the line in its `text`."""
        first = line_of(text, self._place)
        lines = enumerate(text.split("\n")[(first or 1) - 1 :], first or 1)
        line = next((n for n, one in lines if self._excerpt in one and not one.lstrip().startswith("#")), first)
        return f"{where}, line {line}: {self}" if line else f"{where}: {self}"


def sentence_for(
    error: ValidationError, models: Mapping[str, type[BaseModel]], kinds: Sequence[str], text: str, where: str
) -> str:
    """The first mistake as a sentence; how many more there are, if there are more."""
    mistakes = error.errors(include_url=False)
    # A key that is not known explains a missing one: the misspelt key comes first.
    mistakes.sort(key=lambda mistake: mistake["type"] != "extra_forbidden")
    first = mistakes[0]
    if isinstance(cause := first.get("ctx", {}).get("error"), PlacedError):
        return cause.located(text, where)
    place = [part for depth, part in enumerate(first["loc"]) if depth != 2 or part not in kinds]
    place = [
        part for part in place if not (isinstance(part, str) and part.startswith(("function-", "tuple[", "list[")))
    ]
    line = line_of(text, place)
    at = f"{where}, line {line}" if line else where
    more = f" ({len(mistakes) - 1} more after that)" if len(mistakes) > 1 else ""
    return f"{at}: {_what(first, place, models, kinds)}{more}"


def _what(
    mistake: Mapping[str, Any], place: Sequence[int | str], models: Mapping[str, type[BaseModel]], kinds: Sequence[str]
) -> str:
    table, key = _words_for(place)
    value, kind = mistake["input"], mistake["type"]
    if kind == "extra_forbidden":
        model = next((models[part] for part in reversed(mistake["loc"][:-1]) if part in models), models[""])
        model = models.get(".".join(map(str, mistake["loc"][:-1])), model)  # a table may be named like a kind
        allowed = sorted(field.alias or name for name, field in model.model_fields.items())
        guess = difflib.get_close_matches(str(place[-1]), allowed, n=1, cutoff=0.7)
        hint = f"did you mean {guess[0]!r}? " if guess else ""
        return f"{table} has no key {str(place[-1])!r}; {hint}the keys are: {', '.join(allowed)}"
    if kind == "missing":
        return f"{table} lacks the key {str(place[-1])!r}"
    if kind == "union_tag_not_found":
        return f"{table or key} lacks the key 'kind'; it can be {', '.join(kinds)}"
    if kind == "union_tag_invalid":
        other = 'for any other program use kind = "command", with `nodes` for a cluster (see `swarmproof new cluster`)'
        return f"there is no target kind {mistake['ctx']['tag']!r}; there are: {', '.join(kinds)}; {other}"
    if advice := _misplaced_table(kind, value, place):
        return advice
    subject = f"{key} = {_shown(_redacted(value, place))} in {table}" if place else "the plan"
    if kind == "literal_error":
        return f"{subject} must be {mistake['ctx']['expected'].replace(' or ', ', ').replace(', ', ' or ')}"
    if kind == "value_error":
        reason = str(mistake["ctx"]["error"])
        return f"{table}: {reason}" if not place or isinstance(place[-1], int) else f"{subject}: {reason}"
    message = mistake["msg"].partition(", unable to parse")[0]
    message = message.replace("Input should be", "must be").replace("a valid", "a")
    message = message.replace("integer", "whole number").replace("string", "text")
    return f"{subject} {message[:1].lower()}{message[1:]}"


def _misplaced_table(kind: str, value: object, place: Sequence[int | str]) -> str:
    """Advice where TOML has made a table or a list that the author did not intend, or ""."""
    match place, value:
        case [("target" | "fault")] | ["load", "stage"], dict() if kind == "list_type":
            name = ".".join(map(str, place))
            return f"write [[{name}]] with double brackets, once for each {place[-1]}, instead of [{name}]"
        case [("load" | "thresholds" | "evidence") as name], [dict(), *_]:
            return f"write [{name}] with single brackets instead of [[{name}]]; a plan has only one"
        case ["load", "classes", *names], _ if kind in ("dict_type", "model_type"):
            return f"write the load of a class as a table, such as [load.classes.{names[0] if names else 'NAME'}]"
        case ["thresholds", name], dict(inner) if digits := next((key for key in inner if key[:1].isdecimal()), ""):
            return f'a key with a dot needs quotes: write "{name}.{digits}" = ... in [thresholds]'
    return ""


def refuse_booleans_as_numbers(written: Any, checked: Any, place: Place, text: str, where: str) -> None:
    """Errors: PlanError if pydantic has turned a `true` in `written` into a 1 in `checked`."""
    parts: Iterable[tuple[int | str, Any, Any]] = ()
    if isinstance(checked, BaseModel):
        fields = type(checked).model_fields.items()
        checked = {field.alias or name: getattr(checked, name) for name, field in fields}
    if isinstance(written, Mapping) and isinstance(checked, Mapping):
        parts = ((key, written[key], checked[key]) for key in written if key in checked)
    elif isinstance(written, list) and isinstance(checked, list | tuple):
        parts = zip(range(len(written)), written, checked, strict=False)
    elif isinstance(written, bool) and type(checked) in (int, float):
        table, key = _words_for(place)
        raise PlanError(
            PlacedError(f"{key} = {_shown(written)} in {table} must be a number", place).located(text, where)
        )
    for part, one, other in parts:
        refuse_booleans_as_numbers(one, other, (*place, part), text, where)


def _words_for(place: Sequence[int | str]) -> tuple[str, str]:
    """("[[fault]] number 2", "at") for ("fault", 1, "at"); ("the plan", "seed") for ("seed",)."""
    if len(place) >= 2 and isinstance(place[1], int):
        return f"[[{place[0]}]] number {place[1] + 1}", ".".join(map(str, place[2:]))
    if len(place) >= 4 and tuple(place[:2]) == ("load", "classes"):
        return f"[load.classes.{place[2]}]", str(place[3])
    if len(place) >= 2:
        return f"[{place[0]}]", ".".join(map(str, place[1:]))
    return "the plan", ".".join(map(str, place))


def line_of(text: str, place: Sequence[int | str]) -> int | None:
    """The line of the key in the TOML text (or of its table); None when it is written in a way not understood here."""
    table: list[int | str] = []
    counts: dict[Place, int] = {}
    best: int | None = None
    for number, line in enumerate(text.splitlines(), start=1):
        header = re.match(r"\s*(\[\[?)\s*([A-Za-z0-9_.\"-]+)\s*\]\]?", line)
        if header:
            table, names = [], header[2].split(".")
            for depth, name in enumerate(names, start=1):
                path = (*table, name)
                if header[1] == "[[" and depth == len(names):
                    counts[path] = counts.get(path, -1) + 1
                table = [*path, counts[path]] if path in counts else [*path]
            if table and table in (list(place[: len(table)]), [*place, 0]):
                best = number
            continue
        key = re.match(r"\s*(\"?)([^\"=\s]+)\"?\s*=", line)
        if key and [*table, key[2] if key[1] else key[2].partition(".")[0]] == list(place[: len(table) + 1]):
            return number
    return best


def _redacted(value: Any, place: Sequence[int | str]) -> Any:
    """Its keys decide whether a value is a secret, so it is redacted under them."""
    keys = [part for part in place if isinstance(part, str)]
    for key in reversed(keys):
        value = {key: value}
    value = redact_data(value)
    for _ in keys:
        (value,) = value.values()
    return value


def _shown(value: object) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    text = repr(value) if not isinstance(value, str) else f'"{value}"'
    return text if len(text) <= 60 else text[:57] + "..."
