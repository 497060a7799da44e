"""Where the forms of a run led, and its other requests that were redirected."""

from collections import Counter
from typing import Final, NamedTuple

from swarmproof.core.listing import and_more, some_clauses
from swarmproof.judge.checks.performance.redirect_signs import is_only_of_start, redirects_without_sign
from swarmproof.records.derived.request_ends import has_ends, knows_all_redirects, request_ends, route_label
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.service.diverted_samples import READING_METHODS
from swarmproof.records.service.routes import NEW_PAGES
from swarmproof.report.contents import Contents
from swarmproof.report.numbers import count

END_COLUMNS: Final = ("request", "ended on", "successes", "share")
#: The console names so many forms, and so many pages of each.
_NAMED: Final = 2


class _Ends(NamedTuple):
    route: str
    label: str
    names: list[str]
    pages: Counter[str]


def own_page(store: LatencyStore, route: str) -> str:
    """Return the words for where a request ended that led to no recorded page."""
    return "(no redirect)" if knows_all_redirects(store, route) else "(its own page)"


def share_text(part: int, whole: int) -> str:
    """Only all is 100%, and only none is 0%."""
    share = part / max(whole, 1)
    return "<1%" if 0 < share < 0.01 else ">99%" if 0.99 < share < 1 else f"{share:.0%}"


def end_rows(contents: Contents) -> list[list[str]]:
    """Return the rows for `END_COLUMNS`."""
    return [
        [ends.label, page, count(number), share_text(number, ends.pages.total())]
        for ends in _redirected(contents)
        for page, number in ends.pages.most_common()
    ]


def forms_text(contents: Contents, *, is_complete: bool = False) -> str:
    """Say where the forms led, except those of the line `redirect`. Unless `is_complete`, only a few of the tasks'."""
    evidence = contents.latency.evidence
    forms = [
        ends
        for ends in _redirected(contents)
        if not ends.route.startswith(READING_METHODS)
        if is_complete or not all(is_only_of_start(evidence, name) for name in ends.names)
    ]
    told = {route for route, _ in redirects_without_sign(contents.latency, contents.info)} if forms else ()
    return some_clauses(
        [_led_text(ends) for ends in forms if ends.route not in told], len(forms) if is_complete else _NAMED
    )


def _led_text(ends: _Ends) -> str:
    if len(ends.pages) == 1:
        return f"{ends.label} led to {min(ends.pages)}"
    pages = (f"{page} {share_text(number, ends.pages.total())}" for page, number in ends.pages.most_common(_NAMED))
    return f"{ends.label} led to {', '.join(pages)}{and_more(len(ends.pages) - _NAMED, before=' ')}"


def _redirected(contents: Contents) -> list[_Ends]:
    """Return the routes that were ever redirected: forms first, and among them the most frequent."""
    run, evidence = contents.latency.whole_run, contents.latency.evidence
    if not ((evidence.diverted_samples.seconds or evidence.related_redirects.seconds) and has_ends(run)):
        return []
    found = []
    for route, ends in request_ends(run).items():
        pages = Counter({own_page(run, route): ends.stayed})
        for page, seconds in ends.pages.items():
            is_one_of_many = NEW_PAGES in ends.pages and seconds.total() == 1
            pages[NEW_PAGES if is_one_of_many else page] += seconds.total()
        if ends.pages:
            found.append(_Ends(route, route_label(route, set(ends.names)), ends.names, +pages))
    return sorted(found, key=lambda ends: (ends.route.startswith(READING_METHODS), -ends.pages.total(), ends.route))
