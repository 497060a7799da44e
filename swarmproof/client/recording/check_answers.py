"""Reads the answer of a function by which the script checks a reply: a user's `check`, or one in `expect=`."""

from typing import Final

#: numpy has a bool of its own, with either name.
_BOOLS: Final = ("bool", "bool_")


def error_in(answer: object, *, needs_answer: bool = False) -> str:
    """Return what the check found wrong, or "". Raises TypeError for an ambiguous answer, such as 0 or []."""
    if isinstance(answer, str):
        return answer
    if answer is None and needs_answer:  # a failed re.match returns None too
        raise TypeError("a function for a member of expect= returned None; return a bool")
    if answer is None:  # it only asserts
        return ""
    if type(answer).__name__ in _BOOLS:
        return "" if answer else "not as expected"
    raise TypeError(f"a check returned a value of type {type(answer).__name__}; return a bool, a message or None")
