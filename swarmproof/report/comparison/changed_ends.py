"""The request names that end on other pages in one run than in the other, as a checkout that returns to the basket.

A name has changed if the share of one of its pages differs by more than chance explains (Fisher's exact test), after a
correction for the number of tests (Bonferroni's). Redirects that come in waves count as fewer (Kish's design effect).
"""

import math
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Final, NamedTuple
from urllib.parse import urlsplit

from swarmproof.core.lookups import lookup
from swarmproof.records.derived.request_ends import RouteEnds, has_ends, request_ends, route_label
from swarmproof.records.measurements.evidence import DIVERSIONS_KEPT
from swarmproof.records.measurements.latency import OK, LatencyStore
from swarmproof.records.service.routes import ANY_ID, NEW_PAGES, without_ids
from swarmproof.report.contents import Contents
from swarmproof.report.numbers import count
from swarmproof.report.topics.ends import own_page, share_text

CHANGED_END_COLUMNS: Final = ("now ends elsewhere", "page", "A", "B")

#: The chance that any name is said to have changed, if none has.
_FALSE_ALARMS: Final = 0.01
#: With enough requests any difference is significant, also that of a redirect which each session has once.
_LEAST_SHIFT: Final = 0.05
#: Waves are looked for in so many parts of a run.
_STRETCHES: Final = 30
#: The pages of objects are about equally frequent. One with so many times their share is a page of its own.
_STANDS_OUT: Final = 3
#: A name is shown with so many pages, those whose share differs most.
_MOST_PAGES: Final = 4
#: The page of the requests that were not redirected.
_OWN: Final = ""


@dataclass(frozen=True, slots=True)
class End:
    """A page, and how many successes ended on it as [a, b]."""

    page: str
    count: list[int]


@dataclass(frozen=True, slots=True)
class ChangedEnds:
    """A request name. The first of its `ends` has gained most, and the last has lost most."""

    operation: str
    successes: list[int]
    ends: list[End]

    @property
    def text(self) -> str:
        """What follows the name in a sentence."""
        gained, lost = self.ends[0], self.ends[-1]
        if gained.count == [0, self.successes[1]] and lost.count[0] == self.successes[0]:
            return f"now ends on {gained.page} instead of {lost.page}"
        before, after = map(share_text, gained.count, self.successes)
        return f"now ends on {gained.page} in {after} of its successes (baseline {before})"


class _Side(NamedTuple):
    """One route in one run."""

    run: LatencyStore
    ends: RouteEnds
    #: As those of `ends`, under the names by which they are compared.
    pages: Mapping[str, Counter[int]]

    def count(self, page: str) -> int:
        if page == _OWN:
            return self.ends.stayed
        return min(self.pages[page].total(), self.ends.successes) if page in self.pages else 0

    def share(self, page: str) -> float:
        return self.count(page) / self.ends.successes

    def renamed(self, names: Mapping[str, str]) -> _Side:
        pages = defaultdict[str, Counter[int]](Counter)
        for page, seconds in self.pages.items():
            pages[names.get(page, page)].update(seconds)
        return self._replace(pages=dict(pages))


def changed_ends(a: Contents, b: Contents) -> dict[str, ChangedEnds]:
    """Return them by route. It compares the whole runs, also if these are views of a class or a stage."""
    runs = [(one.latency.excerpt_of or one.latency).whole_run for one in (a, b)]
    if not any(run.evidence.diverted_samples.seconds or run.evidence.related_redirects.seconds for run in runs):
        return {}
    return _changed_ends(runs[0], runs[1], (_root_of(a), _root_of(b))) if all(map(has_ends, runs)) else {}


def changed_end_rows(changes: Sequence[ChangedEnds]) -> list[list[str]]:
    """Return the rows for `CHANGED_END_COLUMNS`."""
    rows, half = [], _MOST_PAGES // 2
    for change in changes:
        ends = change.ends if len(change.ends) <= _MOST_PAGES else change.ends[:half] + change.ends[-half:]
        for end in reversed(ends):
            cells = map(_count_text, end.count, change.successes, strict=True)
            rows.append([change.operation, end.page, *cells])
    return rows


def _count_text(part: int, whole: int) -> str:
    return f"{count(part)} ({share_text(part, whole)})"


def _root_of(contents: Contents) -> str:
    """Return the path of the host, as of two builds below `/blue` and `/green`."""
    try:
        return without_ids(urlsplit(contents.info.load.host or "").path.rstrip("/"))
    except ValueError:
        return ""


@lookup
def _changed_ends(a: LatencyStore, b: LatencyStore, roots: tuple[str, str]) -> dict[str, ChangedEnds]:
    older = a if b.evidence.related_redirects.is_recorded else b
    ours, theirs = (request_ends(run, with_related=older.evidence.related_redirects.is_recorded) for run in (a, b))
    varying: dict[str, tuple[Sequence[_Side], list[str]]] = {}
    for route in sorted(ours.keys() & theirs.keys()):
        before, after = ours[route], theirs[route]
        sides = _comparable([_Side(a, before, before.pages), _Side(b, after, after.pages)], roots)
        pages = {page for side in sides for page in (_OWN, *side.pages) if side.count(page)}
        if len(pages) > 1:
            varying[route] = sides, sorted(pages)
    # The share of a name's last page follows from those of the others.
    level = _FALSE_ALARMS / max(1, sum(len(pages) - 1 for _, pages in varying.values()))
    return {
        route: _described(route, sides, pages, own_page(older, route))
        for route, (sides, pages) in varying.items()
        if any(_has_shifted(sides, page, level) for page in pages)
    }


def _described(route: str, sides: Sequence[_Side], pages: Collection[str], own: str) -> ChangedEnds:
    before, after = sides
    by_gain = sorted(pages, key=lambda page: before.share(page) - after.share(page))
    return ChangedEnds(
        route_label(route, {*before.ends.names, *after.ends.names}),
        [side.ends.successes for side in sides],
        [End(page or own, [side.count(page) for side in sides]) for page in by_gain],
    )


def _comparable(sides: Sequence[_Side], roots: Sequence[str]) -> list[_Side]:
    """Give the same name to the pages that differ only in the host's path, a final slash or an id."""
    roots = roots if roots[0] != roots[1] else ["", ""]
    sides = [
        side.renamed({page: _below(root, page) for page in side.pages}) for side, root in zip(sides, roots, strict=True)
    ]
    names = dict(_pages_of_objects(sides))
    if any(NEW_PAGES in side.pages for side in sides):  # chance decides which pages were recorded under that name
        for page in {page for side in sides for page in side.pages}:
            if ANY_ID in names.get(page, page).partition("?")[0] or all(side.count(page) <= 1 for side in sides):
                names[page] = NEW_PAGES
    return [side.renamed(names) for side in sides]


def _below(root: str, page: str) -> str:
    return (page.removeprefix(root) if f"{page}/".startswith(f"{root}/") else page).rstrip("/") or "/"


def _pages_of_objects(sides: Sequence[_Side]) -> Iterator[tuple[str, str]]:
    """Find the ids without a digit, as in `/users/alice`, and give each such page with its route."""
    groups = defaultdict[str, tuple[set[str], set[str]]](lambda: (set(), set()))
    for number, side in enumerate(sides):
        for page in side.pages:
            parts = page.split("/")
            for place in range(1, len(parts)):
                groups["/".join([*parts[:place], ANY_ID, *parts[place + 1 :]])][number].add(page)
    for route, (ours, theirs) in sorted(groups.items()):
        if members := _with_ids(route, ours, theirs):
            usual = min(max(map(side.share, own)) for own, side in zip(members, sides, strict=True))
            for page in members[0] | members[1]:
                if max(side.share(page) for side in sides) <= _STANDS_OUT * usual:
                    yield page, route


def _with_ids(route: str, ours: set[str], theirs: set[str]) -> list[set[str]]:
    """Of the pages of both runs that fit a route, return those that may have an id in it; [] if it has none.

    A part of a path is an id if it has many values in each run, or several that the other run lacks.
    """
    if min(len(ours), len(theirs)) >= DIVERSIONS_KEPT:
        return [ours, theirs]
    if route == f"/{ANY_ID}":  # any two pages at the root fit it
        members = [ours - theirs, theirs - ours]
        return members if min(map(len, members)) > 2 else []
    members = [ours - (theirs - {route}), theirs - (ours - {route})]
    return members if all(len(own) > 1 or route in own for own in members) else []


def _has_shifted(sides: Sequence[_Side], page: str, level: float) -> bool:
    if abs(sides[0].share(page) - sides[1].share(page)) < _LEAST_SHIFT:
        return False
    counts = [(side.count(page), side.ends.successes) for side in sides]
    if _chance(*counts) >= level:  # this saves reading the seconds
        return False
    effect = _design_effect(sides, page)
    return _chance(*((round(hits / effect), round(size / effect)) for hits, size in counts)) < level


def _chance(first: tuple[int, int], second: tuple[int, int]) -> float:
    """Return how probable shares as different as these are, if both have one cause. Each is a count and its whole."""
    (hits, size), (other_hits, other_size) = sorted([first, second], key=lambda pair: pair[0] / max(pair[1], 1))
    total, tail = hits + other_hits, 0.0
    for fewer in range(hits, max(0, total - other_size) - 1, -1):
        ways = _log_choices(size, fewer) + _log_choices(other_size, total - fewer)
        tail += (term := math.exp(ways - _log_choices(size + other_size, total)))
        if term <= tail * 1e-9:
            break
    return min(1.0, 2 * tail)


def _log_choices(whole: int, part: int) -> float:
    return math.lgamma(whole + 1) - math.lgamma(part + 1) - math.lgamma(whole - part + 1)


def _design_effect(sides: Sequence[_Side], page: str) -> float:
    """Return how many times as much a page's share varies within the runs as it would for independent requests."""
    size = sum(side.ends.successes for side in sides)
    share = sum(side.count(page) for side in sides) / size
    squares = 0.0
    for side in sides:
        own = side.share(page)
        squares += sum((hits - own * whole) ** 2 for hits, whole in _by_stretch(side, page))
    return max(1.0, squares / (size * share * (1 - share)))


def _by_stretch(side: _Side, page: str) -> Iterator[tuple[int, int]]:
    """For each part of the run: how many successes ended on the page, and how many there were."""
    run, names = side.run, side.ends.names
    seconds = sorted({at_s for name in names for at_s in run.seconds(name)})
    counts = sum(side.pages.values(), Counter[int]()) if page == _OWN else side.pages.get(page, Counter[int]())
    for start, end in pairwise([*seconds[:: math.ceil(len(seconds) / _STRETCHES)], seconds[-1] + 1]):
        whole = sum(run.outcomes(name, start, end)[OK] for name in names)
        hits = min(whole, sum(counts[at_s] for at_s in range(start, end)))
        yield whole - hits if page == _OWN else hits, whole
