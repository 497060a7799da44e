"""Requests as bytes.

A *template* is a request's head but for its length, cookies and id. Making one is cheap, because URLs and header values
rarely repeat.
"""

from collections.abc import Mapping
from functools import lru_cache
from typing import Any, Final, NamedTuple

from swarmproof.core.redaction.sent.collector import SENT
from swarmproof.users.http.cookies import Cookies
from swarmproof.users.http.failures import BadUrl
from swarmproof.users.http.ids import end_of_head, is_trace, remember, trace_id, url_tag
from swarmproof.users.http.messages.bodies import (
    JSON,
    MULTIPART,
    NO_BODY,
    NO_DEFAULTS,
    Body,
    Defaults,
    body_of,
    in_chunks,
    with_params,
)
from swarmproof.users.http.messages.request_headers import (
    TOKEN,
    Fields,
    Layout,
    Table,
    basic_auth,
    flatten,
    header_text,
)
from swarmproof.users.http.messages.urls import NO_SCHEME, Address, Base, is_absolute, is_plain_target, locate

__all__ = [
    "JSON",
    "MAX_TEMPLATES",
    "NO_BODY",
    "NO_DEFAULTS",
    "USER_AGENT",
    "Body",
    "Defaults",
    "Encoder",
    "Fields",
    "Form",
    "Template",
    "basic_auth",
    "body_of",
    "encoder_for",
    "header_text",
    "in_chunks",
    "with_params",
]

# Templates of requests without headers, and header layouts, that one encoder keeps. A full cache is emptied.
MAX_TEMPLATES: Final = 1_024
USER_AGENT: Final = "python/swarmproof"

_WITH_BODY: Final = frozenset({"POST", "PUT", "PATCH"})
_USUAL_METHODS: Final = _WITH_BODY | {"GET", "DELETE"}


class Template:
    """`lines`: the head, each line with its end; without the length, the cookies and the id."""

    __slots__ = ("address", "cookie_url", "fields", "lines", "method", "tag", "tells_length", "url")

    def __init__(self, method: str, url: str, address: Address | None, lines: bytes, fields: Fields) -> None:
        self.method = method if method in _USUAL_METHODS else method.upper()
        self.url = url
        self.address = address
        self.lines = lines
        self.fields = fields
        #: The checksum of the URL in its requests' ids.
        self.tag = b""
        #: The URL to look up in the cookie jar; empty if the script sends a Cookie header itself.
        self.cookie_url = "" if fields.has_cookie else url
        #: Whether its length is told also when it has no body.
        self.tells_length = self.method in _WITH_BODY


class Form(NamedTuple):
    """A request for `%` with its id if `names_id`; the others want the line of the cookies before it, or that behind
    the length of the body."""

    plain: bytes
    with_cookies: bytes
    with_body: bytes
    names_id: bool
    is_chunked: bool = False
    #: The URL's tag, if the id is that of a trace.
    trace_tag: bytes = b""

    @property
    def takes_number(self) -> bool:
        """Whether `plain % request_id` is the request without cookies and body."""
        return self.names_id and not self.trace_tag

    def write(self, cookies: bytes, request_id: int, body: bytes = b"") -> bytes:
        """All of it."""
        if self.trace_tag:
            request_id = trace_id(request_id, self.trace_tag)
        if self.is_chunked:
            return self.with_cookies % ((cookies, request_id) if self.names_id else cookies) + in_chunks(body)
        if body:
            return self.with_body % ((len(body), cookies, request_id) if self.names_id else (len(body), cookies)) + body
        if cookies:
            return self.with_cookies % ((cookies, request_id) if self.names_id else cookies)
        return self.plain % request_id if self.names_id else self.plain % ()


class Encoder:
    """For users with the same host, default headers and proxy. `id_header`: "" for none."""

    def __init__(self, base: Base, default_headers: Defaults, id_header: str, through_proxy: bool) -> None:
        self.base = base
        self._default_headers = default_headers
        self._through_proxy = through_proxy
        self._templates: dict[Any, Template] = {}
        self._seen_urls: set[int] = set()  # their hashes
        self._last_url = ""
        self._last: tuple[Any, Template] | None = None  # with its arguments: a request with headers may repeat too
        self._layouts: dict[Any, Layout] = {}
        self._home = base.place.address
        self._base_url = base.url
        above = base.place.target
        # What precedes a path in the request line; None if the host's URL has a query.
        self._above = None if "?" in above else "" if above == "/" else above
        self._id_header = id_header
        self._is_trace = is_trace(id_header)
        self.end = end_of_head(id_header)

    def with_base(self, base: Base) -> Encoder:
        """The same settings for another host."""
        return encoder_for(base, self._default_headers, self._id_header, self._through_proxy)

    def template(
        self,
        method: str,
        url: str,
        headers: Mapping[str, Any] | None = None,
        defaults: Defaults = NO_DEFAULTS,
        authorization: str = "",
    ) -> Template:
        """Raises BadUrl; TypeError or LocalProtocolError for headers that cannot be sent."""
        is_bare = not (headers or defaults or authorization)
        if is_bare and (known := self._templates.get((method, url))) is not None:
            return known
        arguments = None
        if url == self._last_url:
            arguments = (method, url, defaults, authorization, [*headers.items()] if headers else None)
            if self._last is not None and self._last[0] == arguments:
                return self._last[1]
        self._last_url = url
        if method not in _USUAL_METHODS and not TOKEN.fullmatch(method):
            raise BadUrl(f"{method!r} is not a valid HTTP method")
        if self._above is not None and is_plain_target(url):
            full, address, target = self._base_url + url, self._home, (self._above + url).encode()
        else:
            full, address, target = self._locate(url)
        fields = self._fields(address, headers or {}, defaults, authorization)
        template = self.assemble(method, full, address, target, fields)
        if is_bare:
            # Most URLs with ids never return, and their templates would only burden the garbage collector.
            if hash(url) in self._seen_urls:
                if len(self._templates) >= MAX_TEMPLATES:
                    self._templates.clear()
                self._templates[method, url] = template
            else:
                if len(self._seen_urls) >= MAX_TEMPLATES:
                    self._seen_urls.clear()
                self._seen_urls.add(hash(url))
        elif arguments is not None:
            for value in headers.values() if headers else ():
                if type(value) is not str:
                    return template  # a list may change, and True equals 1
            self._last = arguments, template
        return template

    def assemble(self, method: str, url: str, address: Address, target: bytes, fields: Fields) -> Template:
        """Make a template of parts that have been checked."""
        template = Template(method, url, address, b"", fields)
        if SENT.is_on:
            if hash(fields.lines) not in SENT.seen:
                SENT.note(fields.lines)
            # A query repeats more often without its path.
            if "=" in url and hash(query := target if ";" in url else target.partition(b"?")[2]) not in SENT.seen:
                SENT.note(query)
        template.tag = url_tag(target)
        if self._through_proxy and not address.tls:
            target = address.origin.encode("latin-1") + target
        template.lines = b"".join((template.method.encode(), b" ", target, b" HTTP/1.1\r\n", fields.lines))
        return template

    def write(self, template: Template, payload: bytes, cookies: Cookies, request_id: int) -> bytes:
        """The whole request."""
        head, fields = template.lines, template.fields
        if payload and SENT.is_on:
            SENT.note(payload)
        if fields.is_chunked:
            payload = in_chunks(payload)
        elif payload or template.tells_length:
            head += b"Content-Length: %d\r\n" % len(payload)
        if not cookies.is_empty:
            head += cookies.line(template.cookie_url)
        if fields.own_ids:
            remember(fields.own_ids, template.tag)
        elif self._is_trace:
            return head + self.end % trace_id(request_id, template.tag) + payload
        elif self.end:
            return head + self.end % (request_id, template.tag) + payload
        return head + b"\r\n" + payload

    def form(self, template: Template) -> Form:
        """The whole request, prepared."""
        names_id = bool(self.end) and not template.fields.own_ids
        end = self.end.replace(b"%b", template.tag) if names_id else b"\r\n"
        head = template.lines.replace(b"%", b"%%")
        trace_tag = template.tag if self._is_trace else b""
        if template.fields.is_chunked:
            return Form(b"", head + b"%b" + end, b"", names_id, is_chunked=True, trace_tag=trace_tag)
        length = b"Content-Length: 0\r\n" if template.tells_length else b""
        with_body = head + b"Content-Length: %d\r\n%b" + end
        return Form(head + length + end, head + length + b"%b" + end, with_body, names_id, trace_tag=trace_tag)

    def full_url(self, url: str) -> str:
        """With the host before it, if it has none."""
        return self.base.url + url if url.startswith("/") else url if is_absolute(url) else self.base.as_given + url

    def _locate(self, url: str) -> tuple[str, Address, bytes]:
        """The full URL, its server, and the target of the request line."""
        full = self.full_url(url)
        try:
            address, target = self.base.place if full == self._base_url else locate(full)
        except BadUrl:
            if is_absolute(url) or url.startswith("/"):
                raise
            raise BadUrl(NO_SCHEME) from None  # "example.org/x" behind "http://host:80"
        if address == self._home:
            address = self._home  # callers compare by identity
        elif not is_absolute(url):
            raise BadUrl(NO_SCHEME)  # or behind "http://host"
        return full, address, target.encode()

    def _fields(self, address: Address, given: Mapping[str, Any], defaults: Defaults, authorization: str) -> Fields:
        names: Any = given
        if type(given) is dict:
            values = (*given.values(), authorization)
        else:  # the keys of a case-insensitive mapping may differ from the names in its items
            names = [name for name, _ in given.items()]
            values = (*[value for _, value in given.items()], authorization)
        texts, counts = values, None
        for value in values:
            if type(value) is not str:
                if not isinstance(value, str):
                    texts, counts = flatten(values)
                    break
                texts = tuple(map(str, values))  # a subclass, such as a ledger's ref
        key = (address, defaults, tuple(names), counts, bool(authorization))
        layout = self._layouts.get(key)
        if layout is None:
            if len(self._layouts) >= MAX_TEMPLATES:
                self._layouts.clear()
            layout = self._layouts[key] = self._layout(*key)
        return layout.fill(texts)

    def _layout(
        self,
        address: Address,
        defaults: Defaults,
        names: tuple[str, ...],
        counts: tuple[int | None, ...] | None,
        has_authorization: bool,
    ) -> Layout:
        """In Locust's order of precedence. `counts` is from `flatten`, or None for one line each."""
        standard = ("Host", address.authority), ("User-Agent", USER_AGENT), ("Accept-Encoding", "gzip, deflate, br")
        table: Table = {}
        for name, value in (*standard, *self._default_headers):
            table[name.lower()] = name, (value,) if isinstance(value, str) else value
        for name, value in defaults:
            if defaults is JSON or name.lower() not in table:
                table[name.lower()] = name, (value,)
        at = 0
        for name, count in zip(names, counts or (1,) * len(names), strict=False):
            if count is None:
                table.pop(name.lower(), None)  # as requests has it: not even the default
            else:
                table[name.lower()] = name, range(at, at + count)
                at += count
        removed = tuple(name.lower() for name in names if name.lower() not in table)
        if defaults and defaults[0][1].startswith(MULTIPART):
            table["content-type"] = "Content-Type", (defaults[0][1],)  # the body cannot be read without its boundary
        if has_authorization:
            table["authorization"] = "Authorization", (at,)
        elif self.base.credentials and address == self._home and "authorization" not in removed:
            table["authorization"] = "Authorization", (basic_auth(*self.base.credentials),)
        table.pop("content-length", None)  # written with the body
        return Layout(table, removed)


@lru_cache(maxsize=256)
def encoder_for(base: Base, default_headers: Defaults, id_header: str, through_proxy: bool) -> Encoder:
    """The one encoder of all users with these."""
    return Encoder(base, default_headers, id_header, through_proxy)
