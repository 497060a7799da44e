"""Reads the list of a resource's objects, page by page.

Nothing here can know that it has seen the last page. Callers conclude only from the rows that they got.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import urlsplit

from swarmproof.core.json_members import leaves
from swarmproof.workloads.ledger.tokens import is_token
from swarmproof.workloads.resources.api import Exchange, Unproved
from swarmproof.workloads.resources.documents import members, name_of, texts_shown, value_at
from swarmproof.workloads.resources.endpoint import Endpoint, Request
from swarmproof.workloads.resources.ids import is_id
from swarmproof.workloads.resources.routes import Routes

if TYPE_CHECKING:
    from swarmproof.workloads.resources.own_objects import Objects

#: For the one search for duplicates; and for the search for a new object, which follows each create.
MAX_PAGES: Final = 2000
_MAX_SEARCHED_PAGES: Final = 50
#: A deletion during a search may move the new row to a page that was already read.
SEARCHES: Final = 4
_NEXT_LINK: Final = re.compile(r'<([^<>]*)>[^<]*?\brel="?next\b')

Send = Callable[[Request], Exchange]


def rows_of(send: Send, routes: Routes, values: Mapping[str, Any], max_pages: int = MAX_PAGES) -> Iterator[Any]:
    """`values` fills the placeholders. Raises Unproved."""
    listing = routes.listing
    assert listing is not None
    request, previous, count = listing.request(values), None, 0
    for number in range(1, max_pages + 1):
        page = send(request)
        if previous and page.status in (400, 404, 416):  # beyond the last page
            return
        if not (rows := rows_in(page, routes, listing.rows)) or rows == previous:
            return
        yield from rows
        previous, count = rows, count + len(rows)
        if not (query := _next_query(listing, values, page, number, count)):
            return
        request = replace(listing.request(values), query=query)


def rows_in(page: Exchange, routes: Routes, declared: str) -> list[Any]:
    """A page without rows may omit its list. Raises Unproved."""
    if not page.ok or (page.document is None and page.text.strip() not in ("", "null")):
        raise Unproved("", page)
    if isinstance(page.document, list):
        return page.document
    lists = {path: rows for path, rows in leaves(page.document) if isinstance(rows, list) and declared in ("", path)}
    found = [path for path, rows in lists.items() if rows and row_id(routes, rows[0]) is not None]
    found = [path for path in lists if routes.row_ids[0].startswith(f"{path}.")] or found
    if len(found) > 1:
        raise Unproved("the response has several lists", page, f'name one, as in Endpoint(..., rows="{found[0]}")')
    return lists[found[0]] if found else []


def _next_query(listing: Endpoint, values: Mapping[str, Any], page: Exchange, number: int, count: int) -> str:
    """Only the query of a link is used, so the login goes to no other host or path."""
    if pages := listing.pages:
        place = (
            value_at(page.document, pages.cursor) if pages.cursor else count if pages.offset else pages.first + number
        )
        following = replace(listing, query={**listing.query, pages.parameter: place})
        return following.request(values).query if is_id(place) else ""
    links = _NEXT_LINK.findall(page.headers.get("link", ""))
    links += [url for path, url in leaves(page.document) if "next" in path.lower() and isinstance(url, str)]
    return next((urlsplit(url[url.index("?") :]).query for url in links if "?" in url), "")


def row_member(row: Any, path: str) -> Any:
    """The rows of a list often lack the envelope of a single object, such as "data"."""
    while "." in path and isinstance(row, dict) and path.partition(".")[0] not in row:
        path = path.partition(".")[2]
    return value_at(row, path)


def row_id(routes: Routes, row: Any) -> Any:
    """Return None if it has none."""
    return next(filter(is_id, (row_member(row, path) for path in routes.row_ids)), None)


def new_ids(send: Send, routes: Routes, values: Mapping[str, Any], create: Exchange) -> dict[str, Any] | None:
    """Return the ids of the object that a create has made, from the list if need be; None if one is missing."""
    if routes.needs_list:
        return listed_ids(send, routes, values, create.sent)
    return routes.identify(create.sent, create.document, create.headers)


def listed_ids(send: Send, routes: Routes, values: Mapping[str, Any], created: Any) -> dict[str, Any] | None:
    rows = (find_row(send, routes, values, created) for _ in range(SEARCHES))
    return routes.identify(created, None, {}, next(filter(None, rows), None))


def find_row(send: Send, routes: Routes, values: Mapping[str, Any], created: Any) -> Any:
    """Return the row with the unique texts of a create's body, or None."""
    texts = unique_texts(values, created)
    rows = rows_of(send, routes, values, _MAX_SEARCHED_PAGES) if texts else ()
    try:
        return next((row for row in rows if is_row_of(texts, created, row)), None)
    except Unproved:
        return None


def unique_texts(values: Mapping[str, Any], created: Any) -> list[tuple[str, str]]:
    """Return the names and texts of the members of a create's body by which its object can be found."""
    return [(name_of(path), text) for path, text in leaves(created) if is_token(text) and text not in values.values()]


def is_row_of(texts: Sequence[tuple[str, str]], created: Any, row: Any, *, needs_all_texts: bool = False) -> bool:
    """Return whether a row shows the `unique_texts` of a create. By default it may omit the members of some."""
    found = texts_shown(created, members(row)).intersection(text for _, text in texts)
    names = {name_of(path) for path, _ in members(row)} if found else ()
    return bool(found) and all(text in found or not (needs_all_texts or name in names) for name, text in texts)


def prove_list(objects: Objects) -> Endpoint:
    """Return the list of the routes if it shows a new object under its id. Raises Unproved."""
    routes, subject = objects.routes, objects.create()
    assert routes.listing is not None
    wanted = str(subject.values[routes.names[-1]])
    try:
        rows = rows_of(objects.send, routes, subject.values, _MAX_SEARCHED_PAGES)
        if not any(str(row_id(routes, row)) == wanted for row in rows):
            raise Unproved(
                "the list has no row with a new object's id", objects.send(routes.listing.request(subject.values))
            )
    finally:
        objects.delete(subject.path)
    return routes.listing
