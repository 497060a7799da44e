"""A user's cookies: the standard library's jar, read and written directly while its default policy applies.

The jar's own tables are the only state, so whatever a script does to the jar or to a cookie applies to the next
request. Other policies and unusual cookies go through the standard library's methods, which are far slower.
"""

import time
import urllib.request
from collections.abc import Iterable, Sequence
from email.message import Message
from http.cookiejar import Cookie, CookieJar, DefaultCookiePolicy
from typing import Any, Final

from swarmproof.core.redaction.sent.collector import SENT
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.protocols.http_parsing.heads import Head, mentions_cookie2
from swarmproof.users.http.cookie_rules import Attributes, Site, matching_paths, parse_attributes, site_and_path

# With more paths in a domain, the matching ones are looked up. A cookie without `Path` adds one for each directory.
_MAX_SCANNED_PATHS: Final = 16

_DEFAULT_RULES: Final = vars(DefaultCookiePolicy())

_ByPath = dict[str, dict[str, Cookie]]


class _WatchedPolicy(DefaultCookiePolicy):
    """The default policy, which notices when a script changes it in place."""

    def __init__(self) -> None:
        vars(self).update(_DEFAULT_RULES, has_default_rules=True)  # without `__setattr__` for each rule

    def __setattr__(self, name: str, value: Any) -> None:
        if name != "_now":
            super().__setattr__("has_default_rules", False)
        super().__setattr__(name, value)


class Cookies(CookieJar):
    """A jar with fast equivalents of `add_cookie_header` (`line`) and `extract_cookies` (`receive`)."""

    _cookies: dict[str, _ByPath]
    _policy: Any

    def __init__(self) -> None:
        super().__init__(_WatchedPolicy())
        #: If true, `line` need not be called.
        self.is_empty = True
        self._swept_s = 0
        # The origin of the last URL. Most cookies apply to all of its paths, so that the next URL need not be parsed.
        self._site: Site | None = None

    def set_cookie(self, cookie: Cookie) -> None:
        _header_line(f"{cookie.name}={cookie.value}")  # fail where the script makes the mistake
        super().set_cookie(cookie)
        self.is_empty = False
        self._swept_s = 0

    def line(self, url: str) -> bytes:
        """The Cookie header for this URL, with its end; b"" for none, and for no URL."""
        site, target = self._site, ""
        if site is None or not url.startswith(site.root):
            site = self._site = site_and_path(url)[0]
        if site is None or not getattr(self._policy, "has_default_rules", False):
            return self._standard_line(url) if url else b""
        now_s = time.time()
        groups: list[tuple[int, int, str]] = []  # these sort by longest path, then as in the jar
        for domain, paths in self._cookies.items():
            receives = site[domain][0]
            if len(paths) > 1 or "/" not in paths:
                target = target or site_and_path(url)[1]
            scanned = paths if len(paths) <= _MAX_SCANNED_PATHS else self._matching(paths, target, int(now_s))
            for path, cookies in scanned.items():
                pairs = []
                for one in cookies.values():
                    if (
                        (one.expires is not None and one.expires <= now_s)
                        or one.version
                        or one.port
                        or one.path != path
                        or one.domain != domain
                    ):
                        return self._standard_line(url)
                    if site.is_secure or not one.secure:
                        pairs.append(one.name if one.value is None else f"{one.name}={one.value}")
                if pairs and receives and (path == "/" or _is_below(target, path)):
                    groups.append((-len(path), len(groups), "; ".join(pairs)))
        if not groups:
            self.is_empty = not self._cookies
            return b""
        value = groups[0][2] if len(groups) == 1 else "; ".join([group[2] for group in sorted(groups)])
        return _header_line(value) if value else b""

    def _matching(self, paths: _ByPath, target: str, now_s: int) -> _ByPath:
        if now_s != self._swept_s:  # cookies of the other paths expire too
            self._swept_s = now_s
            self.clear_expired_cookies()
        return {path: paths[path] for path in matching_paths(target) if path in paths}

    def _standard_line(self, url: str) -> bytes:
        request = urllib.request.Request(url)  # nothing is opened: the jar reads it
        self.add_cookie_header(request)
        value = request.get_header("Cookie")
        return _header_line(value) if value else b""

    def receive(self, url: str, head: Head) -> None:
        """Keep what the response from this URL sets."""
        site = self._site
        if site is None or not url.startswith(site.root):
            site = self._site = site_and_path(url)[0]
        if site is None or not getattr(self._policy, "has_default_rules", False) or mentions_cookie2(head.raw):
            self.take(url, head.fields)
            return
        received = []
        for text in head.values("set-cookie"):
            pair, _, tail = text.partition(";")
            attributes = parse_attributes(tail)
            if attributes is None:
                self.take(url, head.fields)
                return
            received.append((pair, attributes))
        self._store(site, url, received)

    def take(self, url: str, fields: Iterable[tuple[str, str]]) -> None:
        """As `receive`, by the standard library."""
        self.extract_cookies(_Response(fields), urllib.request.Request(url))  # type: ignore[arg-type]

    def _store(self, site: Site, url: str, received: list[tuple[str, Attributes]]) -> None:
        accepted = []  # as in the standard library, a response's deletions come first
        for pair, attributes in received:
            domain, has_initial_dot, path, is_secure, max_age_s, expires_s, is_rfc2109, comment, rest = attributes
            name, equals, value = pair.partition("=")
            cookie: Any = object.__new__(Cookie)  # the constructor's conversions would double the cost
            cookie.version = 0
            cookie.name = name = name.strip()
            cookie.value = value.strip() if equals else None
            cookie.port = None
            cookie.port_specified = False
            cookie.domain = domain or site.domain
            cookie.domain_specified = domain != ""
            cookie.domain_initial_dot = has_initial_dot
            cookie.path = path or _default_path(url, is_rfc2109)
            cookie.path_specified = path != ""
            cookie.secure = is_secure
            cookie.expires = expires_s = expires_s if max_age_s is None else int(time.time()) + max_age_s
            cookie.discard = expires_s is None
            cookie.comment = comment
            cookie.comment_url = None
            cookie.rfc2109 = is_rfc2109
            cookie._rest = rest.copy()
            if not name:
                continue
            if expires_s is not None and expires_s <= time.time():
                self._cookies.get(cookie.domain, {}).get(cookie.path, {}).pop(name, None)
            elif not domain or site[domain][1]:
                accepted.append(cookie)
        for cookie in accepted:
            paths = self._cookies.get(cookie.domain)
            if paths is None:
                self.set_cookie(cookie)
            else:
                paths.setdefault(cookie.path, {})[cookie.name] = cookie


def _default_path(url: str, keeps_slash: bool) -> str:
    target = site_and_path(url)[1]
    return target[: target.rfind("/") + keeps_slash] or "/"


def _header_line(value: str) -> bytes:
    """Checked for each request, because a script can change a cookie in place."""
    if "\r" in value or "\n" in value or "\0" in value:
        raise LocalProtocolError("a cookie cannot be sent: its name or value contains CR, LF or NUL")
    line = f"Cookie: {value}\r\n".encode("latin-1", "replace")
    if SENT.is_on:
        SENT.note(line)
    return line


def _is_below(target: str, path: str) -> bool:
    """RFC 6265's path-match."""
    return target.startswith(path) and (target == path or target[len(path)] == "/" or path.endswith("/"))


class _Response:
    """What a jar wants to see of a response."""

    def __init__(self, fields: Iterable[tuple[str, str]]) -> None:
        self._message = Message()
        for name, value in fields:
            if name.lower() in ("set-cookie", "set-cookie2"):
                self._message[name] = value

    def info(self) -> Any:
        return self._message


def cookies_of(url: str, fields: Iterable[tuple[str, str]]) -> Sequence[Cookie]:
    """The cookies that one response sets."""
    return CookieJar().make_cookies(_Response(fields), urllib.request.Request(url))  # type: ignore[arg-type]
