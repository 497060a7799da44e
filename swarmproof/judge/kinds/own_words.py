"""Finds our own words in a finished sentence, and passes over the user's names in it.

Advice is stored as text, and completed when it is shown. A name may look like the words that are then rewritten, as a
task `Shop.warm_up` or a request `POST /jobs --rate 5` does. So every search in advice goes through `OwnWords`.
"""

import re
from collections.abc import Callable, Iterable, Iterator
from itertools import batched

from swarmproof.core.portable import system


class OwnWords:
    """Searches and replaces as `re` does, but not within `names`."""

    def __init__(self, names: Iterable[str] = ()) -> None:
        # In a value for the shell, the quotes within a name are escaped.
        self._names = {form for name in names for form in (name, system.quote(name).strip("'\"")) if form}

    def search(self, words: str | re.Pattern[str], sentence: str) -> re.Match[str] | None:
        """Return the first match. A `str` stands for itself."""
        return next(self._matches(words, sentence), None)

    def replace(self, words: str | re.Pattern[str], new: str | Callable[[re.Match[str]], str], sentence: str) -> str:
        """Replace every match. A `str` stands for itself."""
        parts, end = [], 0
        for found in self._matches(words, sentence):
            parts += [sentence[end : found.start()], new if isinstance(new, str) else new(found)]
            end = found.end()
        return "".join([*parts, sentence[end:]])

    def split(self, separator: str, sentence: str) -> list[str]:
        edges = [0, *(edge for found in self._matches(separator, sentence) for edge in found.span()), len(sentence)]
        return [sentence[begin:end] for begin, end in batched(edges, 2, strict=True)]

    def _matches(self, words: str | re.Pattern[str], sentence: str) -> Iterator[re.Match[str]]:
        pattern = re.compile(re.escape(words)) if isinstance(words, str) else words
        # Other names do not count: a service that is called `the` must not hide "the server's log".
        alike = (name for name in self._names if name in sentence and pattern.search(name))
        spans = [found.span() for name in alike for found in re.finditer(re.escape(name), sentence)]
        place = 0
        while found := pattern.search(sentence, place):
            ends = [end for begin, end in spans if begin <= found.start() < end]
            if not ends:
                yield found
            place = max(ends, default=found.end())
