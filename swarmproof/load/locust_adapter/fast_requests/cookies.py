"""Cookies stay in the session's jar. requests copies that jar for each request; here it is only read."""

import copy
import functools
import time
from http.cookiejar import CookieJar, escape_path  # type: ignore[attr-defined]
from typing import Any, Final

from requests import PreparedRequest, Request, Response
from requests.cookies import MockRequest, RequestsCookieJar, cookiejar_from_dict, merge_cookies

from swarmproof.load.locust_adapter.patches import add_lazy_attribute

#: Pairs of an origin and a cookie's domain.
_MAX_CACHED: Final = 1024


def add_lazy_attributes() -> None:
    """Few scripts read the jar of a request or a response."""
    add_lazy_attribute(PreparedRequest, "_cookies", _jar_of_request)
    add_lazy_attribute(Response, "cookies", lambda response: store_cookies(RequestsCookieJar(), response))


def add_cookies(request: Any, jar: Any, of_request: Any, origin: str) -> None:
    """Set the Cookie header from the session's `jar` and the argument `cookies`."""
    fields = request.headers._store
    if of_request or not origin or "host" in fields or (cookies := _live_cookies(jar)) is None:
        given = of_request if isinstance(of_request, CookieJar) else cookiejar_from_dict(of_request or {})
        request.prepare_cookies(merge_cookies(merge_cookies(RequestsCookieJar(), jar), given))
        return
    del request._cookies
    request.session_cookies = cookies
    sent = [
        cookie
        for cookie in cookies
        if _is_for_origin(cookie.domain, cookie.secure, origin)
        and (cookie.path == "/" or _is_for_path(cookie.path, request.url[len(origin) :]))
    ]
    if sent and "cookie" not in fields:
        sent.sort(key=lambda cookie: -len(cookie.path))
        fields["cookie"] = "Cookie", "; ".join([f"{cookie.name}={cookie.value}" for cookie in sent])


def _live_cookies(jar: Any) -> list[Any] | None:
    """Return those that have not expired, or None if any needs more than `name=value` or has been renamed or moved."""
    if type(jar) is not RequestsCookieJar:
        return None
    cookies = []
    for domain, paths in vars(jar)["_cookies"].items():
        for path, names in paths.items():
            for name, cookie in names.items():
                is_simple = cookie.version == 0 and not cookie.port and type(cookie.value) is str
                if not is_simple or '\\"' in cookie.value:
                    return None
                if (cookie.domain, cookie.path, cookie.name) != (domain, path, name):
                    return None
                if cookie.expires is None or cookie.expires > int(time.time()):
                    cookies.append(cookie)
    return cookies


@functools.lru_cache(_MAX_CACHED)
def _is_for_origin(domain: str, is_secure: bool, origin: str) -> bool:
    """Ask requests, which applies the default policy whatever that of the session's jar is."""
    jar = RequestsCookieJar()
    jar.set("name", "value", domain=domain, secure=is_secure)
    return "Cookie" in Request("GET", origin, cookies=jar).prepare().headers


def _is_for_path(prefix: str, target: str) -> bool:
    """RFC 6265, 5.1.4."""
    path: str = escape_path(target.partition("#")[0].partition("?")[0])
    return path == prefix or path.startswith(prefix if prefix.endswith("/") else f"{prefix}/")


def _jar_of_request(request: Any) -> RequestsCookieJar:
    jar = RequestsCookieJar()
    for cookie in request.session_cookies:
        jar.set_cookie(copy.copy(cookie))
    return jar


class _Reply:
    """The part of urllib's response that a jar reads."""

    def __init__(self, response: Any) -> None:
        self._head = response.received_head

    def info(self) -> "_Reply":
        return self

    def get_all(self, name: str, default: Any) -> Any:
        return self._head.values(name.lower()) or default


def store_cookies(jar: Any, response: Any) -> Any:
    """Put the cookies that a response sets into `jar`, and return that."""
    if response.received_head.sets_cookies or "set-cookie2" in response.headers._store:
        jar.extract_cookies(_Reply(response), MockRequest(response.request))
    return jar
