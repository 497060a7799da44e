"""Request names without their ids, and where these requests were redirected."""

import functools
import re
import zlib
from collections import Counter
from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from swarmproof.core.redaction import HIDDEN
from swarmproof.core.redaction.urls import without_tokens

#: Stands for destinations that do not repeat, such as the page of each new object.
NEW_PAGES: Final = "(new pages)"
#: Beyond so many pairs of route and destination, further destinations count as `NEW_PAGES`.
_MAX_PAIRS: Final = 2_000
#: Enough to tell one page from a new page each time, and too few to reveal a token.
_STAND_INS: Final = 100
_NUMBERED: Final = re.compile(rf"{re.escape(HIDDEN)}\d+")
#: The variable parts of a name: a query, words with a digit, and the numbered stand-ins of a redirect's tokens.
VARIABLE: Final = re.compile(r"\?.*|\b[^\W\d]*\d[\w-]*|\*\*\*\d+")
#: In a route such as `PUT /notes/#`, it matches any one part of a name.
ANY_ID: Final = "#"
_RELATED: Final = "related_redirects"


def without_ids(text: str) -> str:
    """Replace the query and each word with a digit. This is the only rule that finds ids in a single name."""
    return VARIABLE.sub(ANY_ID, text)


@functools.lru_cache(maxsize=4096)
def route_of(name: str) -> str:
    """Fold the ids and the query of a request name or path.

    >>> route_of("GET /items/17"), route_of("f00d toggle"), route_of("/orders/a81/done")
    ('GET /items/#', 'f00d toggle', '/orders/#/done')
    """
    start = name.find(" ") + 1
    return name[:start] + without_ids(name[start:])


def with_stand_ins(path: str) -> str:
    """Replace each token in the path of a redirect by `***` and a small number, which differs for most others."""
    return without_tokens(path, lambda token: f"{HIDDEN}{zlib.crc32(token.encode(errors='replace')) % _STAND_INS}")


def shown_page(page: str) -> str:
    """Return a result of `with_stand_ins` without those numbers."""
    return _NUMBERED.sub(HIDDEN, page)


class Destination(NamedTuple):
    """The unrelated page to which a request was redirected, or the related one of a form."""

    #: Its path, `with_stand_ins`. With `is_same_path` also the names of its parameters, as in `/index.php?do=#`.
    #: Empty if only the pages of `via` are unrelated.
    page: str
    #: Whether only the query has changed.
    is_same_path: bool = False
    #: Whether it contains the page that was to be read, as `/shop` does `/shop/orders`. Only limits count these.
    is_above: bool = False
    #: The unrelated pages that a form was redirected to, and that redirected it further. Only limits count these.
    via: tuple[str, ...] = ()
    #: Whether the request's `expect=` names the status of the redirect.
    is_expected: bool = False
    #: In place of `page`: the path on which a form ended, if that belongs to its own. Only reports show these.
    related: str = ""


class Redirects:
    """The successes that were redirected to an unrelated page."""

    def __init__(self) -> None:
        #: By route and destination, their number in each monotonic second.
        self.seconds: dict[tuple[str, str], Counter[int]] = {}

    def count(self, route: str, destination: str, second: int, count: int = 1) -> None:
        if (seconds := self.seconds.get((route, destination))) is None:
            kept = destination if len(self.seconds) < _MAX_PAIRS else NEW_PAGES
            seconds = self.seconds.setdefault((route, kept), Counter())
        seconds[second] += count

    def take(self) -> list[Any]:
        taken, self.seconds = self.seconds, {}
        return [[*key, dict(seconds)] for key, seconds in taken.items()]

    def add(self, taken: list[Any], shift_s: int) -> None:
        for route, destination, seconds in taken:
            for second, count in seconds.items():
                self.count(str(route), str(destination), int(second) + shift_s, int(count))


class RelatedRedirects(Redirects):
    """The forms that led to their own page, to one above it or to an object in it. The key has the request's name."""

    def __init__(self) -> None:
        super().__init__()
        #: False for releases up to 0.7.0, whose runs do not tell such a form from one without a redirect.
        self.is_recorded = False
        self._was_taken = False

    def take_entry(self) -> dict[str, list[Any]]:
        """Return its entry of the evidence. The first one may be empty."""
        if not self.seconds and self._was_taken == self.is_recorded:
            return {}
        self.is_recorded = self._was_taken = True
        return {_RELATED: self.take()}

    def add_entry(self, taken: Mapping[str, Any], shift_s: int) -> None:
        self.is_recorded |= _RELATED in taken
        self.add(taken.get(_RELATED, []), shift_s)
