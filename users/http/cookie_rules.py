"""What `http.cookiejar` makes of a URL and of a cookie's attributes under its default policy.

Decisions about hosts are the standard library's own, made once for each host and cookie domain.
"""

import http.cookiejar
import re
from functools import lru_cache
from http.cookiejar import Cookie, DefaultCookiePolicy
from typing import Any, Final, NamedTuple
from urllib.request import Request

# Entries in each cache here. All users share them.
_MAX_CACHED: Final = 1_024

_stdlib: Final[Any] = http.cookiejar  # its parsing functions have no type stubs
_SAFE: Final = r"[A-Za-z0-9_/.~;:@&=+$,!*'()-]*+"
# The second group is missing if the standard library would escape or strip part of the path.
_URL: Final = re.compile(
    rf"(https?://[A-Za-z0-9_.:@\[\]-]++)(?:(/{_SAFE}(?:%[0-9A-F][0-9A-F]{_SAFE})*)(?![^?#])|(?![^/?#]))"
)
_WITH_VALUE: Final = frozenset({"path", "domain", "expires", "max-age", "version", "comment"})
_RARE: Final = frozenset({"port", "discard", "commenturl"})


class Site(dict[str, tuple[bool, bool]]):
    """An origin. For each cookie domain: whether the origin receives its cookies, and whether it may set them."""

    __slots__ = ("_request", "domain", "is_secure", "root")

    def __init__(self, origin: str) -> None:
        self._request = Request(origin)
        self.root = f"{origin}/"
        self.is_secure = self._request.type == "https"
        #: The domain of its cookies that name none.
        self.domain: str = _stdlib.eff_request_host(self._request)[1]

    def __missing__(self, domain: str) -> tuple[bool, bool]:
        if len(self) >= _MAX_CACHED:
            self.clear()
        policy, request = DefaultCookiePolicy(), self._request
        probe = Cookie(0, "", "", None, False, domain, True, False, "/", True, False, None, True, None, None, {})
        probe.domain = domain  # the constructor changes its case
        receives = policy.domain_return_ok(domain, request) and policy.return_ok_domain(probe, request)
        self[domain] = found = receives, policy.set_ok_domain(probe, request)
        return found


_site: Final = lru_cache(_MAX_CACHED)(Site)


def site_and_path(url: str) -> tuple[Site | None, str]:
    """The origin, None if it is written in an unusual way, and the path that cookies are matched against."""
    found = _URL.match(url)
    if found is None:
        return None, ""
    origin, path = found.groups()
    return _site(origin), path or _escaped_path(url)


@lru_cache(_MAX_CACHED)
def _escaped_path(url: str) -> str:
    return str(_stdlib.request_path(Request(url)))


def matching_paths(path: str) -> set[str]:
    """All cookie paths that match this request path."""
    return {path, *(path[:end] for at, character in enumerate(path) if character == "/" for end in (at, at + 1))}


class Attributes(NamedTuple):
    """What follows a cookie's value. `domain` and `path` are empty if not given."""

    domain: str
    has_initial_dot: bool
    path: str
    is_secure: bool
    max_age_s: int | None
    expires_s: int | None
    is_rfc2109: bool
    comment: str | None
    rest: dict[str, str | None]


@lru_cache(_MAX_CACHED)
def parse_attributes(text: str) -> Attributes | None:
    """None if any is rare, repeated or malformed: the standard library then handles the response."""
    known: dict[str, str] = {}
    rest: dict[str, str | None] = {}
    is_secure = False
    for part in text.split(";"):
        name, equals, value = part.partition("=")
        name = name.strip()
        key = name.lower()
        if key in _WITH_VALUE and equals and key not in known:
            known[key] = value.strip()
        elif key == "secure" and not equals:
            is_secure = True
        elif key in _WITH_VALUE or key in _RARE or key == "secure":
            return None
        elif name:
            rest[name] = value.strip() if equals else None
    try:
        max_age_s = int(known["max-age"]) if "max-age" in known else None
        expires_s = _stdlib.http2time(_stdlib.strip_quotes(known["expires"])) if "expires" in known else None
    except ValueError:
        return None
    version = known.get("version", "0")
    if version not in ("0", "1") or (max_age_s or 0) > 1e15:  # the standard library rounds larger ones to a float
        return None
    domain, path = known.get("domain"), known.get("path", "")
    return Attributes(
        "" if domain is None else "." + domain.lower().removeprefix("."),
        domain is not None and domain.startswith("."),
        path if path == "/" else _stdlib.escape_path(path),
        is_secure,
        max_age_s,
        None if expires_s is None else int(expires_s),
        version == "1",
        known.get("comment"),
        rest,
    )
