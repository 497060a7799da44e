"""Finds known secrets that are no longer in one piece: with other white space, spread over log lines, or cut."""

import re
from collections.abc import Iterable, Iterator
from typing import Final

from swarmproof.core.redaction.patterns import Span

#: A part of a generated secret is hidden from this length on. A shorter one could be something else.
MIN_FRAGMENT_CHARS: Final = 16
#: Every fragment contains a whole sample, so a text is only examined at multiples of this.
_SAMPLE_CHARS: Final = MIN_FRAGMENT_CHARS // 2
#: Bounds the index to about 20 MB.
_MAX_SAMPLES: Final = 100_000
#: The lines of a longer secret are still known one by one.
_MAX_WORDS: Final = 200

_GAP: Final = re.compile(r"((?>\s|(?<!\\)\\++[nrt])++)")
_ANY_GAP: Final = re.compile(r"(?>\s|\\++[nrt\n])*+")
_BREAK: Final = re.compile(r"[\r\n]|\\[nr]")
#: The end of a log line, and the line after it with its prefix.
_NEXT_LINE: Final = re.compile(r"[^\n]{0,300}+\n([^\n]{0,400}+)")
_OPAQUE_RUN: Final = re.compile(rf"[A-Za-z0-9+/=_-]{{{MIN_FRAGMENT_CHARS},}}")
_WORD: Final = re.compile(r"[A-Z]?[a-z]{0,15}\d?|[A-Z]{1,15}|\d{1,11}")

#: Each word, and whether a line break precedes it.
_Phrase = tuple[tuple[str, bool], ...]


def lines_of(value: str) -> list[str]:
    """Its lines, also those that end with an escaped line break."""
    return [line.strip() for line in _BREAK.split(value)]


class Pieces:
    """An index of secret values."""

    def __init__(self, values: Iterable[str]) -> None:
        self._phrases: set[_Phrase] = set()
        self._samples: dict[str, list[tuple[str, int]]] = {}
        runs: set[str] = set()
        for value in values:
            parts = _GAP.split(value)
            gaps = ["", *parts[1::2]]
            words = tuple((word, bool(_BREAK.search(gap))) for word, gap in zip(parts[::2], gaps, strict=True) if word)
            if 1 < len(words) <= _MAX_WORDS:
                self._phrases.add(words)
            runs.update(run for word, _ in words for run in _OPAQUE_RUN.findall(word))
        for run in sorted(runs, key=len):
            for offset in range(min(len(run) - _SAMPLE_CHARS + 1, _MAX_SAMPLES - len(self._samples))):
                places = self._samples.setdefault(run[offset : offset + _SAMPLE_CHARS], [])
                if len(places) < _SAMPLE_CHARS:  # a repetitive secret must not make the search quadratic
                    places.append((run, offset))

    def find(self, text: str) -> Iterator[Span]:
        for phrase in self._phrases:
            first, start = phrase[0][0], 0
            while (start := text.find(first, start)) >= 0:
                yield from (spans := _phrase_at(text, start, phrase))
                start = spans[-1][1] if spans else start + len(first)
        if self._samples:
            yield from self._fragments(text)

    def _fragments(self, text: str) -> Iterator[Span]:
        covered = 0
        for at in range(0, len(text), _SAMPLE_CHARS):
            if at + _SAMPLE_CHARS <= covered:
                continue
            for run, offset in self._samples.get(text[at : at + _SAMPLE_CHARS], ()):
                start, end, shift = at, at, offset - at
                while start > max(0, -shift) and text[start - 1] == run[start - 1 + shift]:
                    start -= 1
                while end < min(len(text), len(run) - shift) and text[end] == run[end + shift]:
                    end += 1
                # The words of "orders-service-password" may occur without it.
                if end - start >= MIN_FRAGMENT_CHARS and not _are_words(text[start:end]):
                    covered = max(covered, end)
                    yield start, end


def has_fragment(part: str) -> bool:
    """Whether this part of a secret is long and unusual enough to be hidden by itself."""
    return not all(map(_are_words, _OPAQUE_RUN.findall(part)))


def _are_words(text: str) -> bool:
    return all(_WORD.fullmatch(word) for word in re.split(r"[/=_-]", text))


def _phrase_at(text: str, start: int, phrase: _Phrase) -> list[Span]:
    """Empty unless all its words follow there."""
    spans, end = [], start + len(phrase[0][0])
    for place, (word, begins_line) in enumerate(phrase[1:], 1):
        gap = _ANY_GAP.match(text, end)
        at = gap.end() if gap else end
        if not text.startswith(word, at):
            line = _NEXT_LINE.match(text, end) if begins_line else None
            if line is None:
                return []
            # The last match is the secret's own if the line has no further word of it: a prefix may contain the word.
            is_alone = place + 1 == len(phrase) or phrase[place + 1][1]
            if (at := (text.rfind if is_alone else text.find)(word, *line.span(1))) < 0:
                return []
            spans.append((start, end))
            start = at
        end = at + len(word)
    return [*spans, (start, end)]
