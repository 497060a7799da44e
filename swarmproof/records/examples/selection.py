"""Decides which failures are kept as examples. Each process does so, and then the master for the whole run.

Two failures have the same reason if their words are the same, apart from ids and times. There is room for few, so
repetitions and variations of a reason must not use up the room for one that comes later.
"""

import re
from collections import Counter
from typing import Final

from swarmproof.records.examples.stored import MAX_EXAMPLES

EXAMPLES_PER_REASON: Final = 3
#: For one request name and status.
MAX_REASONS: Final = 20
#: So many reasons are kept that differ only in the same words, such as the name of a field, or of each user.
MAX_VARIANTS: Final = 5

_WORD: Final = re.compile(r"\w+(?:[-:.]\w+)*")
_DIGIT: Final = re.compile(r"\d")
#: A longer word with a digit is an id or a time. A shorter one may be an error code.
_CODE_CHARS: Final = 5
_ANY: Final = "#"

Words = tuple[str, ...]


def words_of(text: str, code_chars: int = _CODE_CHARS) -> Words:
    """Return its words, with `#` for each one that has a digit and is longer than `code_chars`."""
    return tuple(_ANY if len(word) > code_chars and _DIGIT.search(word) else word for word in _WORD.findall(text))


class Selection:
    def __init__(self) -> None:
        self._reasons: dict[tuple[Words, str], Counter[Words]] = {}
        #: The same without regard to the request.
        self._replies: set[tuple[str, Words]] = set()
        self._total = 0

    @property
    def is_full(self) -> bool:
        return self._total >= MAX_EXAMPLES

    def admits(self, operation: str, status: str, error: str, reply: str) -> bool:
        """Return whether to keep this failure, and count it if so."""
        if self.is_full:
            return False
        group, said = (words_of(operation, 0), status), words_of(reply)
        reasons, reason = self._reasons.get(group, Counter()), words_of(error) + said
        answer = status, said if said or status else reason
        # The second half of the room is for new reasons, and the last quarter for those that no other request had.
        if reason in reasons:
            is_wanted = reasons[reason] < EXAMPLES_PER_REASON and self._total < MAX_EXAMPLES // 2
        elif answer in self._replies and self._total >= MAX_EXAMPLES * 3 // 4:
            is_wanted = False
        else:
            is_wanted = len(reasons) < MAX_REASONS and not _has_enough_variants(reason, reasons)
        if is_wanted:
            self._reasons.setdefault(group, reasons)[reason] += 1
            self._replies.add(answer)
            self._total += 1
        return is_wanted


def _has_enough_variants(reason: Words, kept: Counter[Words]) -> bool:
    """Whether the most similar reasons differ from this one only in words in which they also differ from each other."""
    alike = [other for other in kept if len(other) == len(reason)]
    if len(alike) < MAX_VARIANTS:
        return False
    nearest = sorted(alike, key=lambda other: sum(map(str.__ne__, other, reason)))[:MAX_VARIANTS]
    return all(
        set(others) == {word} or len(set(others)) > MAX_VARIANTS // 2
        for word, *others in zip(reason, *nearest, strict=True)
    )
