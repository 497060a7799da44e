"""`expect=`: what a response must be, beside arriving.

    expect=200                                  this status
    expect={200, 404}                           one of these
    expect={"user.name": "Ann", "items.0": 7}   these fields of the JSON body, by their path
    expect=lambda response: "no total" if "total" not in response.text else ""
    expect=(200, {"ok": True}, check)           all of these

A function says what is wrong in a few words, or gives False; "", None and True mean that all is well. An assertion that
fails in it is its answer, too. Any other value raises TypeError.
"""

from collections.abc import Mapping, Set
from types import FunctionType
from typing import Any, Final

from swarmproof.client.recording.expectations import Wrong, ask, wrong_fields
from swarmproof.records.measurements.violations import PAYLOAD, STATUS

# Whether the usual types of expectation are about the status: `isinstance` is slow with abstract classes.
_IS_STATUS: Final[dict[type, bool]] = {int: True, range: True, set: True, dict: False, FunctionType: False}


def check_form(expect: Any) -> None:
    """Raises TypeError for what is no expectation."""
    if type(expect) in _IS_STATUS:
        return
    if isinstance(expect, tuple):
        for one in expect:
            check_form(one)
    elif isinstance(expect, bool) or not (isinstance(expect, (int, range, Set, Mapping)) or callable(expect)):
        raise TypeError(
            "expect= takes a status, a set or range of them, a dict of JSON paths and values, a function, "
            f"or a tuple of these, not {expect!r}"
        )


def wrong(expect: Any, response: Any) -> Wrong | None:
    """What is not as expected, if anything is not."""
    if isinstance(expect, tuple):
        for one in expect:
            if found := wrong(one, response):
                return found
        return None
    if names_status(expect):
        status = response.status_code
        if status == expect if isinstance(expect, int) else status in expect:
            return None
        return Wrong(STATUS, f"status {status} instead of {_statuses(expect)}", expected=_statuses(expect))
    return _wrong_fields(expect, response) if isinstance(expect, (dict, Mapping)) else ask(expect, response)


def _statuses(expect: Any) -> str:
    if isinstance(expect, range):
        return f"{expect.start} to {expect.stop - 1}"
    return str(expect) if isinstance(expect, int) else " or ".join(map(str, sorted(expect)))


def names_status(expect: Any) -> bool:
    """Whether the status is part of what is expected: then it alone decides which one is a failure."""
    if (known := _IS_STATUS.get(type(expect))) is not None:
        return known
    if isinstance(expect, tuple):
        return any(map(names_status, expect))
    return isinstance(expect, (int, range, Set))


def _wrong_fields(fields: Mapping[str, Any], response: Any) -> Wrong | None:
    try:
        body = response.json()
    except ValueError, TypeError:
        return Wrong(PAYLOAD, "the body is not JSON")
    return wrong_fields(fields, body)
