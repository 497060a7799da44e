"""Finds the routes that never worked among request names with ids, such as `PUT /notes/#`.

`without_ids` decides what looks like an id. With all names at hand, this search also keeps a part that never varies,
and folds words that do. A route is found only if no name that it covers has succeeded. `/v2/notes/#` is therefore found
beside a working `/v1/notes/#`.
"""

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable
from functools import cache
from typing import Final

from swarmproof.records.measurements.request_names import covers, name_parts
from swarmproof.records.service.routes import ANY_ID, without_ids

#: A request name that failed less often is a rare task or a one-off URL.
REPEATED: Final = 3

_Names = frozenset[str]


def failed_routes(failed: Iterable[str], working: Iterable[str]) -> dict[str, list[str]]:
    """Return the names of each route that covers several of `failed`, and none of `working`."""
    working, routes = list(working), dict[str, list[str]]()

    @cache
    def search(names: _Names, place: int) -> tuple[_Names, ...]:
        """Divide names that are alike before this part. The narrower ways to group them come first."""
        if len(names) < 2:
            return ()
        parts = {name: name_parts(name) for name in names}
        columns = list(zip(*parts.values(), strict=True))
        place = next((index for index in range(place, len(columns)) if len(set(columns[index])) > 1), 0)
        if not place:
            route = _common_pattern(names)
            return () if any(covers(route, name) for name in working) else (names,)
        found = search(frozenset(name for name in names if ANY_ID in without_ids(parts[name][place])), place + 1)
        for alike in _grouped(names.difference(*found), lambda name: parts[name][place]):
            found += search(alike, place + 1)
        rest = names.difference(*found)
        # Words are ids only in a URL, and two of them are more likely two pages.
        if columns[place - 1][0] in "/=" and len({parts[name][place] for name in rest}) >= REPEATED:
            found += search(rest, place + 1)
        return found

    for alike in _grouped(failed, lambda name: (name_parts(name)[0], name_parts(name)[1::2])):
        left = set(alike)
        for route in map(_common_pattern, search(alike, 1)):
            # A random id can happen to have no digit.
            if members := sorted(name for name in left if covers(route, name)):
                routes[route] = members
                left.difference_update(members)
    return routes


def _grouped(names: Iterable[str], key: Callable[[str], Hashable]) -> list[_Names]:
    groups: dict[Hashable, list[str]] = defaultdict(list)
    for name in sorted(names):
        groups[key(name)].append(name)
    return list(map(frozenset, groups.values()))


def _common_pattern(names: _Names) -> str:
    columns = zip(*map(name_parts, names), strict=True)
    return "".join(column[0] if len(set(column)) == 1 else ANY_ID for column in columns)
