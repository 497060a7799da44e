"""Decides, before a create is sent, whether its fixed values could make it replace an existing object.

Many creates replace the object that has the same name, language or date. A random text cannot match one, but a
member of an enumeration can. The description does not say which members identify an object, so the collection must.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from swarmproof.commands.new.api.candidates import Candidate
from swarmproof.commands.new.api.description import Unusable
from swarmproof.commands.new.api.refusals import words
from swarmproof.core.json_members import leaves
from swarmproof.workloads.resources.api import Exchange

_COUNTS: Final = frozenset({"count", "total"})


def check_fixed_values(
    one: Candidate, fixed: Mapping[str, Any], read_list: Callable[[], tuple[Exchange, bool]]
) -> None:
    """Raise Unusable unless the create is harmless. `fixed` has the values that might identify, by dotted path.

    `read_list()` returns the read of the collection, and whether the description or a header suggests further pages.
    """
    for path, value in fixed.items():
        if any(words(name) == words(path.rpartition(".")[2]) for name in one.assigned):
            raise Unusable(f"a create could replace an existing object, because its id is the fixed {path} {value!r}")
    if not fixed or not one.assigned or one.parent:  # the path has a new id, or a parent of ours
        return
    listing, may_have_pages = read_list()
    rows = listed_rows(listing)
    for path, value in fixed.items():
        name = path.rpartition(".")[2]
        shown = [found for row in rows or () if (found := set(_values_named(row, name)))]
        holders = sum(str(value).lower() in found for found in shown)
        if rows is None:
            why = f"the collection cannot be listed: {listing}"
        elif holders > 1:  # so it identifies none of them
            continue
        elif holders:
            why = "one object has it"
        elif rows and (may_have_pages or len(shown) < len(rows) or has_more(listing.document, len(rows))):
            why = f"GET {listing.path} may not show every {name}"
        else:
            continue
        raise Unusable(f"a create could replace an existing object with the {path} {value!r}, and {why}")


def listed_rows(listing: Exchange) -> list[Any] | None:
    """Return None if the read of a collection has failed, or has not exactly one list."""
    document = listing.document if listing.ok else None
    lists = [document] if isinstance(document, list) else [one for _, one in leaves(document) if isinstance(one, list)]
    return lists[0] if len(lists) == 1 else None


def _values_named(row: Any, name: str) -> Iterator[str]:
    for path, value in leaves(row):
        if path.rpartition(".")[2] == name:
            yield str(value).lower()


def has_more(document: Any, rows: int) -> bool:
    """Whatever an envelope has besides its rows and their number may lead to another page."""
    others = [] if isinstance(document, list) else [pair for pair in leaves(document) if not isinstance(pair[1], list)]
    return any(value and not (value == rows and _COUNTS & set(words(path))) for path, value in others)
