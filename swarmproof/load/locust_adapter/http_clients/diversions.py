"""Redirects to an unrelated page. Clients count them as successes, although that page may be a login or an error."""

import functools
import re
from collections.abc import Iterable, Iterator
from typing import Any, Final
from urllib.parse import parse_qsl, urljoin, urlsplit

from swarmproof.core.redaction.sent.collector import SENT
from swarmproof.core.redaction.urls import tokens_in_path
from swarmproof.load.locust_adapter.http_clients.responses import sent_line
from swarmproof.records.service.routes import Destination, with_stand_ins, without_ids

#: A URL or absolute path whose path needs no resolving. urllib would add a third to the cost of a redirected request.
_PLAIN: Final = re.compile(r"(?:https?://[\w.:-]+)?((?=/)(?:/[\w%~-][\w%~.-]*)*/?)(?:[?#]|\Z)", re.ASCII)
#: After these statuses, the client reads another page. After the others, it submits the form to another address.
_TO_RESULT: Final = frozenset({301, 302, 303})


def paths_of(asked: str, reached: str) -> list[str]:
    if (first := _PLAIN.match(asked)) and (last := _PLAIN.match(reached)):
        return [first[1], last[1]]
    return [urlsplit(url).path.partition(";")[0] for url in (asked, urljoin(asked, reached))]


@functools.lru_cache(maxsize=1024)
def diversion(asked: str, reached: str, *, is_read: bool = False) -> str:
    """Return the path of the URL `reached`, or "" if it belongs to the URL `asked`.

    These belong to `/shop/orders`: another address of it (`/v2/orders/`), an object in it (`/shop/orders/17`), and,
    unless the page was to be read, what contains it (`/shop`).
    """
    try:
        paths = paths_of(asked, reached)
    except ValueError:
        return ""
    if (page := paths[0].rpartition("/")[2]) and page == paths[1].rpartition("/")[2]:
        return ""
    first, last = ([part.partition(".")[0] for part in path.split("/") if part] for path in paths)
    is_object = len(last) > 1 and last[:-1] in (first, first[:-1]) and last[-1].isdigit()
    is_container = bool(last) and first[: len(last)] == last and not is_read
    return "" if first[-1:] == last[-1:] or is_object or is_container else paths[1] or "/"


def destination_of(asked: str, reached: str, *, is_read: bool = False) -> Destination | None:
    """As `diversion`, but the same path is also another page if a parameter of the query was dropped or replaced.

    The result then has only the names of the new parameters. Their values may be secrets or ids.
    """
    # A page that has only moved keeps its last segment. That is often an id, so the cache would not help.
    head, _, page = asked.rpartition("/")
    new_head, _, new_page = reached.partition("?")[0].rpartition("/")
    is_same_page = page == new_page and page.isalnum() and "/" not in (head[-1:], new_head[-1:])  # not a host
    if is_same_page and "?" not in head and "#" not in head and "#" not in new_head:
        return None
    return _parsed_destination(asked, reached, is_read)


@functools.lru_cache(maxsize=1024)
def _parsed_destination(asked: str, reached: str, is_read: bool) -> Destination | None:
    if (path := diversion(asked, reached, is_read=is_read)) or "?" not in asked:
        if tokens := tokens_in_path(path):
            SENT.hide(tokens)  # a service logs the path
            path = with_stand_ins(path)
        return Destination(path, is_above=is_read and not diversion(asked, reached)) if path else None
    try:
        first, last = paths_of(asked, reached)
        if first.rstrip("/") != last.rstrip("/"):
            return None
        wanted, got = (set(parse_qsl(urlsplit(url).query)) for url in (asked, urljoin(asked, reached)))
    except ValueError:
        return None
    if wanted <= got:
        return None
    names = sorted({without_ids(name) for name, _ in got if name.isprintable()})
    return Destination(f"{with_stand_ins(last) or '/'}?" + "&".join(f"{name}=#" for name in names), is_same_path=True)


def with_passed_pages(destination: Destination | None, asked: str, passed: Iterable[str]) -> Destination | None:
    """Add the unrelated ones among the URLs that a form has `passed`. A login page sends a logged-in user on."""
    via = tuple(hop.page for url in passed if (hop := destination_of(asked, url)))
    return (destination or Destination(""))._replace(via=via) if via else destination


def with_related_page(destination: Destination | None, asked: str, reached: str, status: int) -> Destination | None:
    """Add the page on which a form ended, unless that is an unrelated one. `status` is that of its last redirect."""
    if status not in _TO_RESULT or not reached or (destination and destination.page):
        return destination
    try:
        path = (plain[1] if (plain := _PLAIN.match(reached)) else paths_of(asked, reached)[1]) or "/"
    except ValueError:
        return destination
    return destination._replace(related=path) if destination else Destination("", related=path)


def _locations(asked: str, redirects: Iterable[Any]) -> Iterator[str]:
    url = asked
    for redirect in redirects:
        url = urljoin(url, str(redirect.headers.get("location") or ""))
        yield url


def diversion_of(asked: object, response: Any, *, is_read: bool = False) -> Destination | None:
    """The same for the `url` and `response` of a `request` event, whether or not the client followed the redirect."""
    try:
        is_unfollowed = 300 <= response.status_code < 400
        if (history := getattr(response, "history", None)) == [] and not is_unfollowed:
            return None
        first = history[0] if history else response
        asked = asked or first.url
        if (line := sent_line(first)) and (query := line[1].partition("?")[2]):
            asked = f"{str(asked).partition('?')[0]}?{query}"
        reached = str(response.headers.get("location") or "" if is_unfollowed else response.request.url)
        earlier = () if is_read or not history else history if is_unfollowed else history[:-1]
        passed = [*_locations(str(asked), earlier)] if earlier else ()
        status = int(response.status_code if is_unfollowed or not history else history[-1].status_code)
    except Exception:  # a script can pass anything as its response
        return None
    is_same = reached == asked or (not is_unfollowed and reached.startswith((f"{asked}?", f"{asked}&")))
    destination = None if is_same else destination_of(str(asked), reached, is_read=is_read)  # parsing is slow
    if passed:
        destination = with_passed_pages(destination, str(asked), passed)
    return destination if is_read else with_related_page(destination, str(asked), reached, status)
