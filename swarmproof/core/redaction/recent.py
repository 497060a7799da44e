"""An index for secrets that keep arriving during a run, such as a new token for each connection.

Neither adding one nor searching a text gets much slower with their number, and the oldest make room for new ones.
"""

from bisect import bisect_left, insort
from collections.abc import Iterable, Iterator
from typing import Final

from swarmproof.core.prefixes import common_prefix
from swarmproof.core.redaction.patterns import Span
from swarmproof.core.redaction.pieces import has_fragment

#: The length of the shortest distinctive value.
_HEAD_CHARS: Final = 6
#: Two generations are kept. One holds about 50,000 short tokens, or 15,000 long JWTs.
_GENERATION_BYTES: Final = 16 << 20
_OVERHEAD_BYTES: Final = 300


class _Generation:
    def __init__(self) -> None:
        self.values: set[str] = set()
        self.size_bytes = 0
        #: The values that begin alike, sorted.
        self._by_head: dict[str, list[str]] = {}
        self._longest = 0

    def add(self, value: str) -> None:
        self.values.add(value)
        self.size_bytes += len(value) + _OVERHEAD_BYTES
        self._longest = max(self._longest, len(value))
        insort(self._by_head.setdefault(value[:_HEAD_CHARS], []), value)

    def find(self, text: str) -> Iterator[Span]:
        by_head, covered = self._by_head, 0
        for at in range(len(text) - _HEAD_CHARS + 1 if by_head else 0):
            if at >= covered and (alike := by_head.get(text[at : at + _HEAD_CHARS])):
                covered = at + self._secret_length(text[at : at + self._longest], alike)
                if covered > at:
                    yield at, covered

    def _secret_length(self, text: str, alike: list[str]) -> int:
        """How many characters at the start of the text are a secret, or the beginning of one that was cut."""
        place = bisect_left(alike, text)
        neighbours = alike[max(0, place - 1) : place + 1]
        shared = max((common_prefix(text, value) for value in neighbours), key=len)
        if has_fragment(shared):
            return len(shared)
        return next((end for end in range(len(shared), 0, -1) if shared[:end] in self.values), 0)


class RecentSecrets:
    """Finds its values in a text, also where their end is missing, as in the reason of a WebSocket close."""

    def __init__(self) -> None:
        self.clear()

    def clear(self) -> None:
        self._older, self._newer = _Generation(), _Generation()

    def __bool__(self) -> bool:
        return bool(self._newer.values)

    def is_fresh(self, value: str) -> bool:
        """Whether adding it again would not keep it any longer."""
        return value in self._newer.values

    def add(self, values: Iterable[str]) -> None:
        if self._newer.size_bytes > _GENERATION_BYTES:
            self._older, self._newer = self._newer, _Generation()
        for value in values:
            if not self.is_fresh(value):
                self._newer.add(value)

    def find(self, text: str) -> list[Span]:
        return [*self._newer.find(text), *self._older.find(text)] if self._newer.values else []
