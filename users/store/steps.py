"""The steps of transactions: with whole numbers in the history, and as the text that a store keeps.

["append", "k", 7]      adds "7," to the text of k, which is a list
["w", "k", 7]           sets a register to "7"
["r", "k", None]        gives [3, 7], or 7
"""

from collections.abc import Sequence
from typing import Any, Final

from swarmproof.targets.stores.answering import WrongAnswer

APPEND: Final = "append"
WRITE: Final = "w"
READ: Final = "r"

#: One thing that a transaction does: what, to which key, and the value.
Step = Sequence[Any]

#: For a write that belongs in the other kind of transaction.
_ADVICE: Final = {
    WRITE: "; pass lists=False to every transaction on registers, also to one that only reads",
    APPEND: "; append in a separate transaction, without lists=False",
}


def as_text(steps: Sequence[Step], *, lists: bool) -> list[list[Any]]:
    """Errors: ValueError for what is no such step, in one sentence."""
    write = APPEND if lists else WRITE
    texts: list[list[Any]] = []
    for step in steps:
        what, key, value = step
        if what == READ:
            texts.append([READ, key, None])
        elif what == write and type(value) is int and value >= 0:
            texts.append([write, key, f"{value}," if lists else str(value)])
        else:
            about = "lists" if lists else "registers"
            advice = _ADVICE.get(what, "") if what != write else ""
            raise ValueError(
                f"a transaction on {about} has steps [r, key, None] and [{write}, key, number], not {step}{advice}"
            )
    return texts


def as_values(steps: Sequence[Step], answer: Any, *, lists: bool) -> list[list[Any]]:
    """The steps with what the store read. Errors: WrongAnswer."""
    if not isinstance(answer, Sequence) or len(answer) != len(steps):
        raise WrongAnswer(f"transaction() must return its {len(steps)} steps, not {type(answer).__name__}")
    values = []
    for (what, key, value), (_, _, found) in zip(steps, answer, strict=True):
        if what == READ:
            text = found.decode("utf-8", "replace") if isinstance(found, bytes) else found
            if not isinstance(text, str | None):
                raise WrongAnswer(f"transaction() must give text for what it read, not {type(text).__name__}")
            read = _elements(text or "") if lists else None if text is None else _number(text)
            values.append([what, key, read])
        else:
            values.append([what, key, value])
    return values


def _elements(text: str) -> list[int | str]:
    """What is no number was written by nobody, and stays as it is."""
    *elements, rest = text.split(",")
    return [*map(_number, elements), *([rest] if rest else [])]


def _number(text: str) -> int | str:
    return int(text) if text.isascii() and text.isdecimal() else text
