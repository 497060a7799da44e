"""A text without the escapes and colours that disguise the punctuation around a secret."""

import re
from bisect import bisect_right
from typing import Final

# Quotes, brackets and separators, as URLs, nginx, JSON and HTML write them.
_ESCAPE: Final = re.compile(
    r"(?:%|\\++x|\\++u00)(2[027cC]|3[aA]|[57][bBdD])|&(quot|#34|#x22);|&(apos|#39|#x27);|\x1b\[[0-9;]*+m|(\\++)"
)
_MARKS: Final = re.compile(r"%[2357]|\\x[2357]|\\u00|&(?:quot|apos|#)|\x1b")


def has_escapes(text: str) -> bool:
    return _MARKS.search(text) is not None


class Unescaped:
    """`text` is the plain text, and `original` leads back from a part of it."""

    def __init__(self, escaped: str) -> None:
        parts: list[str] = []
        #: From each of these offsets in the plain text on, the escaped text is ahead by the corresponding shift.
        self._offsets, self._shifts = [0], [0]
        #: Where a colour was removed, and its length.
        self._removed: dict[int, int] = {}
        position = 0
        for found in _ESCAPE.finditer(escaped):
            if found[4]:  # matched only so that a run of backslashes is read once
                continue
            plain = chr(int(found[1], 16)) if found[1] else '"' if found[2] else "'" if found[3] else ""
            parts += (escaped[position : found.start()], plain)
            position = found.end()
            offset = found.start() - self._shifts[-1] + len(plain)
            self._offsets.append(offset)
            self._shifts.append(position - offset)
            if not plain:
                self._removed[offset] = self._removed.get(offset, 0) + len(found[0])
        self.text = "".join(parts) + escaped[position:]

    def original(self, start: int, end: int) -> tuple[int, int]:
        """Where `text[start:end]` is in the escaped text, without the colours around it."""
        first, last = (at + self._shifts[bisect_right(self._offsets, at) - 1] for at in (start, end))
        return first, max(first, last - self._removed.get(end, 0))
