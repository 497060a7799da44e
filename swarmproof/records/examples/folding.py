"""Folds failure texts that differ only in ids, times and counts. Processes, the master and the report use one rule.

Texts have the same shape if they differ only in words with a digit. A place in a shape that has had more than a few
values shows `#` from then on. Statuses and error codes may have many more.
"""

import re
from collections import Counter
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import Final

OTHERS: Final = "other texts"
ANY_ID: Final = "#"
FEW_VALUES: Final = 5
#: A place with more values holds an id, even if it follows a word such as "error".
MAX_CODES: Final = 100
#: The texts of one request name, and of all. Each name can have one, and as many again can be `OTHERS` with a code.
MAX_TEXTS_OF_NAME: Final = 200
MAX_TEXTS: Final = 2_000

#: These bound the work and memory for a long text. All that follows is one place.
_COMPARED_CHARS: Final = 1_000
_MAX_PLACES: Final = 50
_SEARCHED_CHARS: Final = 8_000
_ANY_REST: Final = "…"

_ID: Final = re.compile(r"(?a)(?<![\w-])(?:[A-Za-z_-]*\d[\w-]*(?:[.:]\d[\w-]*)*|#(?![\w#]))")
#: What precedes a status or an error code.
CODE_LABEL: Final = r"(?:\bHTTP(?:/[\d.]+)?|status|code|errno|error|sqlstate)"
_CODE: Final = re.compile(rf"""(?i){CODE_LABEL}[\\'" :=(]{{1,6}}([a-z]{{0,3}}-?\d\w{{0,4}})(?![\w-])""")
_STATUSES: Final = frozenset(str(status.value) for status in HTTPStatus)


@dataclass(slots=True)
class _Place:
    limit: int
    hashes: set[int] = field(default_factory=set)
    is_folded: bool = False

    def shown(self, value: str, mark: str) -> str:
        if not (self.is_folded or value in _STATUSES):
            self.hashes.add(hash(value))
            self.is_folded = value == mark or len(self.hashes) > self.limit
        return mark if self.is_folded and value else value


class Shapes:
    """Compares the first `chars` characters that are not ids, so that folding a text does not change its shape."""

    def __init__(self, chars: int = _COMPARED_CHARS) -> None:
        self._chars = chars
        self._places: dict[int, list[_Place]] = {}

    def fold(self, operation: str, text: str, *, may_add: bool = True) -> str:
        """Note the text's values, and return it with `#` at the places that are known to vary."""
        between, ids, end, room = list[str](), list[re.Match[str]](), 0, self._chars
        for found in _ID.finditer(text, 0, _SEARCHED_CHARS):
            if found.start() - end >= room or len(ids) == _MAX_PLACES:
                room = min(room, found.start() - end)
                break
            between.append(text[end : found.start()])
            ids.append(found)
            end, room = found.end(), room - len(between[-1])
        last, rest = text[end : end + room], text[end + room :]
        if (places := self._places.get(shape := hash((operation, last, *between)))) is None:
            if not may_add:
                return text
            codes = {found.span(1) for found in _CODE.finditer(text, 0, end)}
            limits = [MAX_CODES if found.span() in codes else FEW_VALUES for found in ids]
            places = self._places[shape] = [_Place(limit) for limit in (*limits, FEW_VALUES)]
        parts = (
            words + place.shown(found[0], ANY_ID) for words, found, place in zip(between, ids, places, strict=False)
        )
        return "".join(parts) + last + places[-1].shown(rest, _ANY_REST)


class FailureTexts:
    """Bounds the texts of one table of failures. They must be redacted, since folding could split a secret."""

    def __init__(self) -> None:
        self._shapes = Shapes()
        self._known: set[int] = set()
        self._counts = Counter[str]()

    def row(self, operation: str, text: str) -> str:
        """Return the text under which this failure is counted."""
        folded = self._shapes.fold(operation, text, may_add=self._has_room(operation, 1))
        if self._admits(operation, folded, 1):
            return folded
        code = _CODE.search(text, 0, _COMPARED_CHARS)
        return coded if code and self._admits(operation, coded := f"{OTHERS} with code {code[1]}", 2) else OTHERS

    def _has_room(self, operation: str, factor: int) -> bool:
        count = self._counts[operation]
        return not count or (count < factor * MAX_TEXTS_OF_NAME and len(self._known) < factor * MAX_TEXTS)

    def _admits(self, operation: str, text: str, factor: int) -> bool:
        if (key := hash((operation, text))) not in self._known and self._has_room(operation, factor):
            self._known.add(key)
            self._counts[operation] += 1
        return key in self._known
