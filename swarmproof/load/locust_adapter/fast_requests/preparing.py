"""Makes the same `PreparedRequest` as `Session.prepare_request`. The same order of steps gives the same errors."""

import functools
import re
from itertools import starmap
from typing import Any, Final
from urllib.parse import quote_plus

from requests import PreparedRequest
from requests.sessions import merge_setting
from requests.structures import CaseInsensitiveDict
from urllib3.util import SKIP_HEADER
from urllib3.util.url import _encode_target

from swarmproof.load.locust_adapter.fast_requests.cookies import add_cookies

#: Enough for the headers and parameters that all users share, among those that change with each request.
_MAX_CACHED: Final = 1024

_ORIGIN: Final = re.compile(r"https?://(?:[a-z0-9_][a-z0-9_.-]*|\[[0-9a-f:]+\])(?::[1-9][0-9]*)?(?=/(?!/))").match
#: A path and query that the libraries do not normalize: no escapes, fragment, empty query or dot segment.
_NORMAL_TARGET: Final = re.compile(
    r"(?:/(?!\.)[\w.~!$&'()*+,;=:@-]*)+(?:\?[\w.~!$&'()*+,;=:@/?-]+)?", re.ASCII
).fullmatch
_NAME: Final = re.compile(r"[\w.-]+", re.ASCII).fullmatch
_VALUE: Final = re.compile(r"(?:[!-~][ -~]*)?").fullmatch
_UNRESERVED: Final = re.compile(r"[\w.~-]*", re.ASCII).fullmatch
_SCALARS: Final = frozenset({str, int, float, bool})


def prepare(session: Any, method: str, url: str, named: dict[str, Any]) -> tuple[Any, str, str]:
    """Return the request, its origin, and the target of its request line. Both are "" if its URL is unusual."""
    request: Any = PreparedRequest()
    request.method = method.upper()
    params = named.get("params") or {}
    origin, target = _set_url(request, url, merge_setting(params, session.params) if session.params else params)
    _set_headers(request, session.headers, named.get("headers"))
    add_cookies(request, session.cookies, named.get("cookies"), origin)
    _set_body(request, named.get("data"), named.get("files"), named.get("json"))
    auth = session.auth if named.get("auth") is None else named["auth"]
    if auth or not origin:  # the URL may have credentials
        unsigned = request.url
        request.prepare_auth(auth, url)
        if request.url != unsigned:
            origin, target = _split(request)
    if session.explicit_name:
        request._explicit_name = session.explicit_name
    return request, origin, target


def _set_url(request: Any, url: str, params: Any) -> tuple[str, str]:
    if (match := _ORIGIN(url)) and _NORMAL_TARGET(url, match.end()) and _is_normal(match[0]):
        if params and (query := _encode_scalars(params) or _encode_others(params)):
            url, params = f"{url}{'&' if '?' in url else '?'}{query}", None
        if not params:
            request.url = url
            return match[0], url[match.end() :]
    request.prepare_url(url, merge_setting(params, {}))
    return _split(request)


@functools.lru_cache(_MAX_CACHED)
def _is_normal(origin: str) -> bool:
    request = PreparedRequest()
    try:
        request.prepare_url(f"{origin}/", None)
    except ValueError:
        return False
    return request.url == f"{origin}/"


def _split(request: Any) -> tuple[str, str]:
    match = _ORIGIN(request.url) if type(request.url) is str else None
    return (match[0], _encode_target(request.path_url)) if match else ("", "")


def _encode_scalars(fields: Any) -> str:
    """Return a query or form; "" unless `fields` is a dict of texts and numbers."""
    if type(fields) is not dict or not _SCALARS.issuperset(map(type, (*fields, *fields.values()))):
        return ""
    return "&".join([f"{_quote(str(name))}={_quote(str(value))}" for name, value in fields.items()])


def _encode_others(params: Any) -> str:
    return PreparedRequest._encode_params(params) if type(params) in (dict, list) else ""


def _quote(text: str) -> str:
    return text if _UNRESERVED(text) else quote_plus(text)


@functools.lru_cache(_MAX_CACHED)
def _header_line(name: str, value: str) -> str:
    if not (_NAME(name) and _VALUE(value)) or value == SKIP_HEADER:
        raise ValueError
    return "".join((name, ": ", value, "\r\n"))  # formatting would write the name of an enum's member


def header_lines(headers: Any) -> str | None:
    """Return the lines of a `CaseInsensitiveDict`, or None unless all names and values are printable ASCII texts."""
    try:
        return "".join(starmap(_header_line, headers._store.values()))
    except AttributeError, TypeError, ValueError:
        return None


def _set_headers(request: Any, of_session: Any, of_request: Any) -> None:
    if type(of_session) in (CaseInsensitiveDict, dict) and (of_request is None or type(of_request) is dict):
        headers: Any = object.__new__(CaseInsensitiveDict)
        if type(of_session) is dict:
            headers.__init__(of_session)
        else:
            headers._store = dict(of_session._store.items())  # quicker to make and to read than an OrderedDict
        for name, value in of_request.items() if of_request else ():
            headers[name] = value
        if header_lines(headers) is not None:
            request.headers = headers
            return
    request.prepare_headers(merge_setting({} if of_request is None else of_request, of_session, CaseInsensitiveDict))


def _set_body(request: Any, data: Any, files: Any, json: Any) -> None:
    if data and not files and (form := _encode_scalars(data)):
        request.body, request.headers["Content-Length"] = form, str(len(form))
        request.headers.setdefault("Content-Type", "application/x-www-form-urlencoded")
    elif data or files or json is not None or request.method != "GET":
        request.prepare_body(data or None, files, json)
