"""The pages on which the successes of each request name ended, in a whole run with its warm-up."""

from collections import Counter, defaultdict
from dataclasses import dataclass, field

from swarmproof.core.lookups import lookup
from swarmproof.core.redaction import redact
from swarmproof.core.redaction.urls import without_path_tokens
from swarmproof.records.measurements.latency import OK, LatencyStore
from swarmproof.records.measurements.request_names import is_folded
from swarmproof.records.service.diverted_samples import READING_METHODS
from swarmproof.records.service.routes import route_of, shown_page


@dataclass
class RouteEnds:
    """The requests whose names differ only in ids."""

    names: list[str] = field(default_factory=list)
    successes: int = 0
    #: By page, how many were redirected to it in each monotonic second.
    pages: defaultdict[str, Counter[int]] = field(default_factory=lambda: defaultdict(Counter))

    @property
    def stayed(self) -> int:
        """How many ended on none of the `pages`. A request may fail after its redirect was counted."""
        return max(0, self.successes - sum(seconds.total() for seconds in self.pages.values()))


def has_ends(store: LatencyStore) -> bool:
    """False for the releases up to 0.5.0, which recorded fewer redirects, and for a run without requests."""
    return store.has_senders and bool(store.whole_run.operations())


def knows_all_redirects(store: LatencyStore, route: str) -> bool:
    """Whether a request that ended on no recorded page was not redirected at all, as is known of forms."""
    return store.evidence.related_redirects.is_recorded and not route.startswith(READING_METHODS)


@lookup
def request_ends(run: LatencyStore, *, with_related: bool = True) -> dict[str, RouteEnds]:
    """Return them by route. `with_related` adds the redirects that releases up to 0.7.0 did not record."""
    ends = defaultdict[str, RouteEnds](RouteEnds)
    for name in run.operations():
        if not is_folded(name) and (successes := run.outcomes(name)[OK]):
            ends[route_of(name)].names.append(name)
            ends[route_of(name)].successes += successes
    for diversion, seconds in run.evidence.diverted_samples.seconds.items():
        is_load = diversion.user_class or diversion.is_in_task
        if is_load and (found := ends.get(route_of(diversion.operation))) and diversion.operation in run.rows.totals:
            found.pages[_shown(diversion.page)].update({at_s: count for at_s, (count, _) in seconds.items()})
    for (name, page), counts in run.evidence.related_redirects.seconds.items() if with_related else ():
        if (found := ends.get(route_of(name))) and name in run.rows.totals:
            found.pages[_shown(page)].update(counts)
    return dict(ends)


def route_label(route: str, names: set[str]) -> str:
    """Return the only name of a route, which may have digits that are no id, or else the route."""
    return without_path_tokens(min(names) if len(names) == 1 else route)


def _shown(page: str) -> str:
    return without_path_tokens(redact(shown_page(page)))
