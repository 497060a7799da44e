"""Compares a result with what a script passed as `expect=`."""

import re
from collections.abc import Mapping
from types import FunctionType, GenericAlias, UnionType
from typing import Any, Final, NamedTuple

from swarmproof.client.recording.check_answers import error_in
from swarmproof.client.recording.failures import ServerError
from swarmproof.core.read_only import ReadOnlyDict
from swarmproof.core.redaction import HIDDEN, redact
from swarmproof.core.redaction.names import is_secret
from swarmproof.records.measurements.violations import PAYLOAD
from swarmproof.targets.stores.store import NotDone

#: The default of `expect=`, since None can be a result.
ANY: Final[Any] = ...
#: With the first two, a check says that a result reports an error. The third is a mistake in the check.
_NO_FINDINGS: Final = (ServerError, NotDone, NameError)
_MISSING: Final = object()
#: Any other subclass of dict must equal the result.
_DICTS_OF_PATHS: Final = (dict, ReadOnlyDict)
#: These look like conditions. Compared as values, they would blame the server for every reply.
_UNSUPPORTED: Final = (set, frozenset, range, re.Pattern, GenericAlias, UnionType)
# Values are shown in the records, cut.
_SHOWN_CHARS: Final = 80
# A value is redacted before it is cut, because a part of a secret may not be recognized. This bounds that work.
_REDACTED_CHARS: Final = 4096


class Wrong(NamedTuple):
    """`text` is the same for the same mistake, whatever the values: it is the row of the error table."""

    kind: str
    text: str
    detail: str = ""
    expected: str = ""


def wrong_result(expect: Any, result: Any) -> Wrong | None:
    """Compare a call's result with a value, a type, a dict of paths and values, or a function."""
    if type(expect) is FunctionType or (type(expect) is not dict and _is_function(expect)):
        return ask(expect, result, _NO_FINDINGS)
    if type(expect) in _DICTS_OF_PATHS and expect:
        return wrong_fields(expect, result)
    if _matches(expect, result):
        return None
    if isinstance(expect, type):
        return Wrong(PAYLOAD, f"the result is {type(result).__name__}, not {expect.__name__}")
    expect = _without_functions(expect)
    return Wrong(
        PAYLOAD, f"the result is {_shown('', result)} instead of {_shown('', expect)}", "", _redacted("", expect)
    )


def wrong_fields(fields: Mapping[str, Any], body: Any) -> Wrong | None:
    """Compare the members of a decoded body, which `fields` names by their paths."""
    for key, value in fields.items():
        found = body[key] if type(body) is dict and key in body else field(body, str(key))
        if type(found) is type(value) and found == value:
            continue
        path = str(key)
        if found is _MISSING:
            return Wrong(PAYLOAD, f"{path} is missing", expected=_redacted(path, _without_functions(value)))
        if _is_function(value):
            if wrong := ask(value, found, _NO_FINDINGS, needs_answer=True):
                message = f", and the check says {_shown('', wrong.text)}" if _may_be_quoted(path, found) else ""
                return Wrong(PAYLOAD, f"{path} has an unexpected value", f"it is {_shown(path, found)}{message}")
        elif not _matches(value, found):
            expected = _without_functions(value)
            detail = f"it is {_shown(path, found)} instead of {_shown(path, expected)}"
            return Wrong(PAYLOAD, f"{path} has an unexpected value", detail, _redacted(path, expected))
    return None


def is_match(match: Any, payload: Any) -> bool:
    """Whether a payload fits `match=`. That has the forms of `expect=`, but a function must return a true value."""
    if type(match) in _DICTS_OF_PATHS and match:
        for key, value in match.items():
            found = payload[key] if type(payload) is dict and key in payload else field(payload, str(key))
            if found is _MISSING or not (value(found) if _is_function(value) else _matches(value, found)):
                return False
        return True
    return bool(match(payload)) if _is_function(match) else _matches(match, payload)


def _is_function(expect: Any) -> bool:
    return callable(expect) and not isinstance(expect, (type, GenericAlias))


def _matches(expect: Any, found: Any) -> bool:
    """Compare two values. At any depth, a type or a function in `expect` is a condition. Raises TypeError."""
    if isinstance(expect, type):
        # JSON has one type of number, and True is none.
        return type(found) is expect or (expect is float and type(found) is int)
    if found == expect:
        return (type(found) is bool) == (type(expect) is bool)
    if isinstance(expect, _UNSUPPORTED) and type(found) is not type(expect):
        raise TypeError(f"expect= cannot compare with a {type(expect).__name__}; use a value, a type or a function")
    if isinstance(expect, dict) and isinstance(found, dict):
        return expect.keys() == found.keys() and all(_matches(value, found[key]) for key, value in expect.items())
    if isinstance(expect, list | tuple) and isinstance(found, list | tuple):
        return len(expect) == len(found) and all(map(_matches, expect, found))
    return callable(expect) and not ask(expect, found, _NO_FINDINGS, needs_answer=True)


def field(body: Any, path: str) -> Any:
    """What stands at `path` (`user.emails.0`); _MISSING if nothing does. A key may have dots of its own."""
    if isinstance(body, dict):
        if path in body:
            return body[path]
        for cut in (place for place, character in enumerate(path) if character == "."):
            if path[:cut] in body:
                found = field(body[path[:cut]], path[cut + 1 :])
                if found is not _MISSING:
                    return found
    elif isinstance(body, list):
        index, _, rest = path.partition(".")
        if index.isdecimal() and int(index) < len(body):
            return field(body[int(index)], rest) if rest else body[int(index)]
    return _MISSING


def ask(
    function: Any, response: Any, passed_on: tuple[type[Exception], ...] = (), needs_answer: bool = False
) -> Wrong | None:
    """Call a script's check. Its exceptions are findings, except those in `passed_on`."""
    try:
        said = function(response)
    except passed_on:
        raise
    except AssertionError as error:
        return Wrong(PAYLOAD, str(error) or "an assertion failed")
    except Exception as error:  # the response is not what the function thought
        return Wrong(PAYLOAD, f"{type(error).__name__} in the check", str(error))
    return Wrong(PAYLOAD, text) if said is not True and (text := error_in(said, needs_answer=needs_answer)) else None


def _redacted(path: str, value: Any) -> str:
    """Return the value as text. It is recorded without its name, so only here can the name mark it as a secret."""
    items = value[:_SHOWN_CHARS] if isinstance(value, list) else [value]
    texts = [str(item)[:_REDACTED_CHARS] for item in items]
    if any(is_secret(name, text) for name in {path, *path.split(".")} for text in texts):
        return HIDDEN
    return redact(repr(value)[:_REDACTED_CHARS])


def _may_be_quoted(path: str, value: Any) -> bool:
    """A check's message can quote any part of the value without its name, so all of it must have been searched."""
    is_cut = (isinstance(value, list) and len(value) > _SHOWN_CHARS) or len(repr(value)) > _REDACTED_CHARS
    return not is_cut and HIDDEN not in _redacted(path, value)


def _without_functions(expect: Any) -> Any:
    """Prepare an expectation for display. A function would print its address, which differs between calls."""
    if isinstance(expect, dict):
        return {key: _without_functions(value) for key, value in expect.items()}
    if type(expect) in (list, tuple):
        return type(expect)(map(_without_functions, expect))
    return "<function>" if _is_function(expect) else expect


def _shown(path: str, value: Any) -> str:
    text = _redacted(path, value)
    return text if len(text) <= _SHOWN_CHARS else f"{text[:_SHOWN_CHARS]}..."
