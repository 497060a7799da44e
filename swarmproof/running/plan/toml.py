"""Parses a plan's TOML within fixed limits, and produces the copy without secrets that a run stores."""

import contextlib
import re
import tomllib
from collections.abc import Iterator
from typing import Any, Final

from swarmproof.core.redaction import redact, redact_data
from swarmproof.running.plan.errors import PlanError, line_of
from swarmproof.running.plan.for_locustfile import toml_text

#: tomllib recurses for each bracket, and needs memory that grows with the square of a dotted key's length.
MAX_DEPTH: Final = 32
MAX_WORD_CHARS: Final = 200
#: Of a text that is parsed further, such as a rate or a threshold. Those in _PASSED_ON have no limit of their own.
MAX_TEXT_CHARS: Final = 2_000
_PASSED_ON: Final = frozenset(
    {"title", "host", "command", "before", "init", "leader", "check", "heal", "migrate"}
    | {"arguments", "env", "options", "settings"}
)
MAX_TABLES: Final = {"target": 256, "fault": 1_000}

_BARE_KEY: Final = re.compile(r"[A-Za-z0-9_-]{1,64}")
_TOKEN: Final = re.compile(
    r'''"""(?>[^"\\]|\\.|"(?!""))*+"{0,5}|"(?>[^"\\\n]|\\.)*+"?'''
    r"""|'''(?>[^']|'(?!''))*+'{0,5}|'[^'\n]*+'?|#[^\n]*+|(?P<word>[\w-]++)|[\[\]{}.,\n]""",
    re.DOTALL,
)


def parse_toml(text: str, where: str) -> dict[str, Any]:
    """Errors: PlanError."""
    _check_shape(text, where)
    try:
        values = tomllib.loads(text)
    except tomllib.TOMLDecodeError as error:
        reason = f"{str(error)[:1].lower()}{str(error)[1:]}{_advice_on_line(text, error)}"
        raise PlanError(f"{where} is not TOML: {reason}") from error
    for name, most in MAX_TABLES.items():
        if isinstance(tables := values.get(name), list) and len(tables) > most:
            raise PlanError(f"{where} has {len(tables)} [[{name}]] tables; a plan may have {most}")
    if place := next(_long_texts(values, ()), None):
        line = line_of(text, place) or 1
        raise PlanError(f"{where}, line {line}: a string is longer than {MAX_TEXT_CHARS} characters")
    return values


def _advice_on_line(text: str, error: tomllib.TOMLDecodeError) -> str:
    """Name what tomllib gives only a place for: remains of pasting, and a key such as `p99.9` without its quotes."""
    lines, number = text.rstrip().split("\n"), re.search(r"at line (\d+)", str(error))
    line = lines[min(int(number[1]), len(lines)) - 1] if number else lines[-1]
    if line.startswith("```"):
        return "; delete the lines with Markdown's ```"
    if error.doc.startswith("\N{NO-BREAK SPACE}", error.pos):
        return "; that is a no-break space: replace it with an ordinary one"
    key = re.match(r"\s*(p\d+\.\d+(?:\{.*\})?|\w+\{.*\})\s*=", line)
    return f'; this key needs quotes: write "{key[1]}" = ...' if key else ""


def _long_texts(value: Any, place: tuple[int | str, ...]) -> Iterator[tuple[int | str, ...]]:
    if any(isinstance(one, str) and len(one) > MAX_TEXT_CHARS for one in (value, *place[-1:])):
        yield place
    elif isinstance(value, dict | list):
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            if key not in _PASSED_ON:
                yield from _long_texts(item, (*place, key))


def _check_shape(text: str, where: str) -> None:
    outer: list[int] = []
    depth = 0
    for token in _TOKEN.finditer(text):
        match token[0]:
            case "[" | "{":
                depth += 1
                outer.append(depth)
            case "]" | "}" if outer:
                depth = outer.pop() - 1
            case ".":
                depth += 1
            case "," | "\n":
                depth = outer[-1] if outer else 0
        if depth > MAX_DEPTH:
            reason = f"keys or values are nested more than {MAX_DEPTH} levels deep"
        elif len(token["word"] or "") > MAX_WORD_CHARS:
            reason = f"a key or number is longer than {MAX_WORD_CHARS} characters"
        else:
            continue
        line = text.count("\n", 0, token.start()) + 1
        raise PlanError(f"{where}, line {line}: {reason}")


def redact_plan_text(text: str) -> str:
    """Still the same plan. It loses its layout only if a secret cannot be replaced in place, as with escapes in it."""
    in_place = redact(text)
    try:
        wanted = redact_data(tomllib.loads(text))
    except tomllib.TOMLDecodeError:  # a program may pass any text with its plan
        return in_place
    with contextlib.suppress(tomllib.TOMLDecodeError):
        if tomllib.loads(in_place) == wanted:
            return in_place
    return dump_toml(wanted)


def dump_toml(values: dict[str, Any]) -> str:
    return "".join(f"{pair}\n" for pair in _pairs(values))


def format_plan(values: dict[str, Any]) -> str:
    """As `dump_toml`, with a header for each table, as people write plans."""
    top, sections = {}, []
    for key, value in values.items():
        if isinstance(value, dict):
            sections.append(f"[{key}]\n{dump_toml(value)}")
        elif isinstance(value, list) and value and all(isinstance(one, dict) for one in value):
            sections += [f"[[{key}]]\n{dump_toml(one)}" for one in value]
        else:
            top[key] = value
    return "\n".join([dump_toml(top), *sections])


def _pairs(table: dict[str, Any]) -> list[str]:
    return [f"{key if _BARE_KEY.fullmatch(key) else toml_text(key)} = {_inline(value)}" for key, value in table.items()]


def _inline(value: Any) -> str:
    if isinstance(value, dict):
        return f"{{ {', '.join(_pairs(value))} }}"
    if isinstance(value, list):
        return f"[{', '.join(map(_inline, value))}]"
    return toml_text(value) if isinstance(value, str) else str(value).lower()
