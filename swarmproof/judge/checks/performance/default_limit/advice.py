"""The options that accept failed requests. Each names a route, so that other routes keep the default limit."""

import math
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final

from swarmproof.core.portable.text import shell_command
from swarmproof.judge.checks.performance.measuring import measure
from swarmproof.judge.limit_language.limits import DEFAULT_LIMIT, parse, sides_of
from swarmproof.judge.limit_language.phases import all_seconds
from swarmproof.judge.verdict import grouped
from swarmproof.records.measurements.latency import FAILED, LatencyStore
from swarmproof.records.measurements.request_names import covers, is_folded
from swarmproof.records.run.observations import tolerate_options
from swarmproof.records.service.routes import route_of

_LIMIT: Final = parse(*sides_of(DEFAULT_LIMIT))
#: A suggested limit leaves room for the differences between runs.
_MARGIN: Final = 1.5
#: More options than this would bury the result.
_MAX_OPTIONS: Final = 10


def accepting_options(store: LatencyStore, routes: Iterable[str]) -> str:
    """Return an option for each route or name. It is a limit if possible, because that still catches more failures."""
    subjects = _subjects(store, routes)
    return _listed([_limit_for(store, subject) or tolerate_options("failures", [subject]) for subject in subjects])


def tolerating_options(store: LatencyStore, routes: Iterable[str]) -> str:
    """As `accepting_options`, for failures that a limit may not count, such as those of the warm-up."""
    return _listed([tolerate_options("failures", [subject]) for subject in _subjects(store, routes)])


def routes_of(names: Collection[str]) -> list[str]:
    """Replace the names that differ only in ids with their route."""
    members = Counter(map(route_of, names))
    return list(dict.fromkeys(route_of(name) if members[route_of(name)] > 1 else name for name in names))


def names_of(route: str, store: LatencyStore) -> list[str]:
    return [name for name in store.operations() if route in (name, route_of(name))]


def _subjects(store: LatencyStore, routes: Iterable[str]) -> Iterator[str]:
    """A tolerance's `#` stands for a whole part of a name, so it does not fit a route such as `/search#` or `/a-#`."""
    for route in routes:
        failed = [name for name in names_of(route, store) if store.outcomes(name)[FAILED]]
        yield from [route] if all(covers(route, name) for name in failed) else failed


def _limit_for(store: LatencyStore, name: str) -> str:
    if name not in store.rows.totals or is_folded(name):
        return ""
    left = f"fail_ratio{{{name}}}"
    share = measure(store, parse(left, _LIMIT.right), [all_seconds(store)], store.span())
    if share and (percent := math.ceil(100 * _MARGIN * max(share, _LIMIT.value))) < 100:
        return shell_command(["--threshold", f"{left} < {percent}%"])
    return ""


def _listed(options: Sequence[str]) -> str:
    rest = len(options) - _MAX_OPTIONS
    return " ".join(options[:_MAX_OPTIONS]) + (f", and likewise for {grouped(rest)} more" if rest > 0 else "")
