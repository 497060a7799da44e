"""Parses a plan's TOML within fixed limits, writes it, and produces the copy without secrets that a run stores."""

import contextlib
import re
import tomllib
from collections.abc import Iterator, Mapping
from typing import Any, Final

import tomli_w

from swarmproof.core.redaction import redact, redact_data
from swarmproof.supervisor.plan.errors import PlanError, line_of

#: Later steps copy and redact the values recursively.
MAX_DEPTH: Final = 32
#: Of an integer, which must also fit a float.
MAX_DIGITS: Final = 200
#: Of a text that is parsed further, such as a rate or a threshold. Those in _PASSED_ON have no limit of their own.
MAX_TEXT_CHARS: Final = 2_000
_PASSED_ON: Final = frozenset(
    {"title", "host", "command", "before", "init", "leader", "check", "heal", "migrate"}
    | {"arguments", "env", "options", "settings"}
)
MAX_TABLES: Final = {"target": 256, "fault": 1_000}

_TOO_DEEP: Final = f"keys or values are nested more than {MAX_DEPTH} levels deep"
_TOO_MANY_DIGITS: Final = f"a number has more than {MAX_DIGITS} digits"


def parse_toml(text: str, where: str) -> dict[str, Any]:
    """Errors: PlanError."""
    try:
        values = tomllib.loads(text)
    except tomllib.TOMLDecodeError as error:
        reason = f"{str(error)[:1].lower()}{str(error)[1:]}{_advice_on_line(text, error)}"
        raise PlanError(f"{where} is not TOML: {reason}") from error
    except RecursionError:
        raise PlanError(f"{where}: {_TOO_DEEP}") from None
    except ValueError:  # Python's own limit for integers
        raise PlanError(f"{where}: {_TOO_MANY_DIGITS}") from None
    for name, most in MAX_TABLES.items():
        if isinstance(tables := values.get(name), list) and len(tables) > most:
            raise PlanError(f"{where} has {len(tables)} [[{name}]] tables; a plan may have {most}")
    for place, reason in _oversized(values, ()):
        raise PlanError(f"{where}, line {line_of(text, place) or 1}: {reason}")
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


def _oversized(value: Any, place: tuple[int | str, ...]) -> Iterator[tuple[tuple[int | str, ...], str]]:
    """Yield the place and the reason of each value that passes a limit."""
    if len(place) > MAX_DEPTH:
        yield place, _TOO_DEEP
    elif isinstance(value, int) and abs(value) >= 10**MAX_DIGITS:
        yield place, _TOO_MANY_DIGITS
    elif _is_long(value, *place[-1:]) and _PASSED_ON.isdisjoint(place):
        yield place, f"a string is longer than {MAX_TEXT_CHARS} characters"
    elif isinstance(value, dict | list):
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _oversized(item, (*place, key))


def _is_long(*values: Any) -> bool:
    return any(isinstance(one, str) and len(one) > MAX_TEXT_CHARS for one in values)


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


def dump_toml(values: Mapping[str, Any]) -> str:
    """Errors: TypeError for a value that TOML does not have.

    Each target and fault gets a header, where tomli-w would write short ones as an array, to which none can be added.
    """
    plain, sections = {}, []
    for key, value in values.items():
        if key in MAX_TABLES and isinstance(value, list) and {type(one) for one in value} == {dict}:
            sections += [f"[[{key}]]\n" + tomli_w.dumps({key: one}).removeprefix(f"[{key}]\n") for one in value]
        elif isinstance(value, Mapping):
            sections.append(tomli_w.dumps({key: value}))
        else:
            plain[key] = value
    return "\n".join(filter(None, [tomli_w.dumps(plain), *sections]))
