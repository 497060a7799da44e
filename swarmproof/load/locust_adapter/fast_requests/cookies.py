"""Cookies stay in the session's jar. requests copies that jar for each request; here it is only read."""

import copy
import functools
import re
import time
import urllib.request
from http.cookiejar import Cookie, CookieJar, DefaultCookiePolicy, escape_path  # type: ignore[attr-defined]
from typing import Any, Final

from requests import PreparedRequest, Request, Response
from requests.cookies import MockRequest, RequestsCookieJar, cookiejar_from_dict, merge_cookies

from swarmproof.load.locust_adapter.patches import add_lazy_attribute
from swarmproof.protocols.http_parsing.heads import mentions_cookie2

#: Pairs of an origin and a cookie's domain or attributes.
_MAX_CACHED: Final = 1024
_DEFAULT_POLICY: Final = vars(DefaultCookiePolicy())
_MAX_AGE: Final = re.compile(r";\s*max-age\s*=", re.IGNORECASE).search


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
    sent: list[tuple[int, int, str]] = []  # these sort by longest path, then as in the jar
    for cookie in cookies:
        is_for_path = cookie.path == "/" or _is_for_path(cookie.path, request.url[len(origin) :])
        if is_for_path and _is_for_origin(cookie.domain, cookie.secure, origin):
            sent.append((-len(cookie.path), len(sent), f"{cookie.name}={cookie.value}"))
    if sent and "cookie" not in fields:
        fields["cookie"] = "Cookie", sent[0][2] if len(sent) == 1 else "; ".join([pair for *_, pair in sorted(sent)])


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

    def __init__(self, set_cookie: list[str], set_cookie2: list[str]) -> None:
        self.get_all = {"Set-Cookie": set_cookie, "Set-Cookie2": set_cookie2}.get

    def info(self) -> _Reply:
        return self


def store_cookies(jar: Any, response: Any, origin: str = "") -> Any:
    """Put the cookies that a response sets into `jar`, and return that. It is faster with the request's `origin`."""
    head = response.received_head
    has_version_2 = mentions_cookie2(head.raw)
    if head.sets_cookies or has_version_2:
        lines = head.values("set-cookie")
        is_usual = origin and not has_version_2 and "host" not in response.request.headers._store and _is_default(jar)
        if is_usual and all(cookies := [_from_template(line, origin) for line in lines]):
            for cookie in cookies:
                jar.set_cookie(cookie)
        else:
            jar.extract_cookies(_Reply(lines, head.values("set-cookie2")), MockRequest(response.request))
    return jar


def _is_default(jar: Any) -> bool:
    policy = jar.get_policy() if type(jar) is RequestsCookieJar else None
    return type(policy) is DefaultCookiePolicy and vars(policy).items() >= _DEFAULT_POLICY.items()


def _from_template(line: str, origin: str) -> Cookie | None:
    """A server that renews a cookie usually changes only its value. Return None if the jar has to read the line."""
    pair, _, attributes = line.partition(";")
    name, equals, value = pair.partition("=")
    if not equals or not (template := _template(f"{name}=;{attributes}", origin)):
        return None
    fields, lifetime_s = template
    now_s, cookie = int(time.time()), object.__new__(Cookie)
    cookie.__dict__ = fields | {"value": value.strip(), "_rest": fields["_rest"].copy()}
    if lifetime_s:
        cookie.expires = now_s + lifetime_s
    return None if cookie.is_expired(now_s) else cookie


@functools.lru_cache(_MAX_CACHED)
def _template(line: str, origin: str) -> tuple[dict[str, Any], int] | None:
    """Return the fields and Max-Age of the cookie that a jar stores, unless that depends on the request's path."""
    jar: Any = CookieJar()
    jar.extract_cookies(_Reply([line], []), urllib.request.Request(origin))
    for cookie in jar:
        if cookie.path_specified and cookie.version == 0:
            return vars(cookie), cookie.expires - vars(jar)["_now"] if _MAX_AGE(line) else 0
    return None
