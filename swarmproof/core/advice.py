"""A message that says both what happened and what to do, and keeps the two apart."""

from collections.abc import Sequence
from typing import Self

from swarmproof.core.listing import and_more


class Advised(str):
    """Reads `sentence; next_step` wherever a text is expected, as in a log, an exception or the reason of a check."""

    __slots__ = ("next_step", "sentence")
    sentence: str
    next_step: str

    def __new__(cls, sentence: str, next_step: str = "", *, in_full: str = "") -> Self:
        """`in_full` is how it reads instead, if it has details that a headline has no room for."""
        text = super().__new__(cls, in_full or (f"{sentence}; {next_step}" if next_step else sentence))
        text.sentence, text.next_step = sentence, next_step
        return text

    @classmethod
    def of(cls, text: str, next_step: str = "") -> "Advised":
        """Accept any text. `next_step` is the part of it that a record has stored separately."""
        return text if isinstance(text, Advised) else cls(text.removesuffix(f"; {next_step}"), next_step)


def prefixed(prefix: str, text: str) -> Advised:
    """Return `prefix + text` with the next step of `text`, which plain concatenation would drop."""
    advised = Advised.of(text)
    return Advised(prefix + advised.sentence, advised.next_step, in_full=prefix + text)


def joined(texts: Sequence[str]) -> Advised:
    """Return all the texts in one, whose sentence and next step are those of the first."""
    first, more = Advised.of(texts[0]), and_more(len(texts) - 1, before=" (", after=")")
    return Advised(first.sentence + more, first.next_step, in_full="; ".join(texts))
