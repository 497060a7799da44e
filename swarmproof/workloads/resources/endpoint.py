"""One operation of an API, as `new api`, `Resource` and `MixedLoad` all describe and send it."""

import re
from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass, field, replace
from typing import Any, Final
from urllib.parse import parse_qsl, quote

from swarmproof.workloads.ledger.request_paths import PLACEHOLDER
from swarmproof.workloads.resources import media
from swarmproof.workloads.resources.templates import Placeholder, fill, parts_of

_TEMPLATE: Final = re.compile(r"(/([^{}/?#\s]|\{[^{}/]+\})*)+")
_METHODS: Final = ("GET", "POST", "PUT", "PATCH", "DELETE")


@dataclass(frozen=True, slots=True)
class Request:
    """One request, ready to be sent. `query` is encoded, and `body` is a document."""

    method: str
    path: str
    body: Any = None
    query: str = ""
    headers: Mapping[str, str] = field(default_factory=dict)

    @property
    def url(self) -> str:
        """Relative to the host."""
        return f"{self.path}?{self.query}" if self.query else self.path

    def arguments(self) -> dict[str, Any]:
        """Return the keywords for a session's `request`."""
        is_form = media.essence(self.headers.get("Content-Type", "")) == media.FORM
        body = {"data": media.to_form(self.body)} if is_form else {"json": self.body}
        return {**body, "headers": dict(self.headers), "allow_redirects": False}

    def if_match(self, etag: str) -> Request:
        return replace(self, headers={**self.headers, "If-Match": etag}) if etag else self


@dataclass(frozen=True)
class Pages:
    """The query parameter that selects a page of a list.

    It counts pages from `first`. With `offset`, it counts the rows before the page instead. With `cursor`, it repeats
    the member at that dotted path of the previous page.
    """

    #: The name of the query parameter.
    parameter: str
    _: KW_ONLY
    first: int = 1
    offset: bool = False
    cursor: str = ""

    def __post_init__(self) -> None:
        types = tuple(map(type, (self.parameter, self.first, self.offset, self.cursor)))
        if types != (str, int, bool, str) or not self.parameter or (self.offset and self.cursor):
            raise TypeError('Pages takes the name of a parameter, and first=0, offset=True or cursor="meta.next"')


@dataclass(frozen=True)
class Endpoint:
    """How one operation of a `Resource` is sent, if a method and a path do not say enough.

        Endpoint("POST /notes", media_type="application/ld+json", headers={"Idempotency-Key": UUID})
        Endpoint("PATCH", body={"data": {"type": "notes", "id": Placeholder("id")}})

    `route` is a method and a path; without a path, that of the object. `media_type` is a type of JSON, JSON Patch or a
    form. `query`, `headers` and `body` may hold a `Placeholder`, and functions without arguments for new values.

    For an update, `body` is what it sends besides the fields, and `replaces` says whether it must send all fields, as
    a PUT does by default. For a list, `rows` is the dotted path of its objects, and `pages` leads to further ones.
    `json_patch` says that a PATCH is a JSON Patch although `media_type` is another type of JSON.
    Raises TypeError or ValueError.
    """

    route: str
    _: KW_ONLY
    media_type: str = media.JSON
    query: Mapping[str, Any] = field(default_factory=dict)
    headers: Mapping[str, Any] = field(default_factory=dict)
    body: Mapping[str, Any] | None = None
    replaces: bool | None = None
    rows: str = ""
    pages: Pages | None = None
    json_patch: bool = False

    def __post_init__(self) -> None:
        if not isinstance(self.route, str) or self.method not in _METHODS or not is_template(self.path or "/"):
            raise ValueError(f'Endpoint({self.route!r}) needs a method and a path without a query, as in "POST /notes"')
        for argument, is_valid, expected in (
            ("media_type", media.is_supported(self.media_type), f"a type of JSON, or {media.FORM}"),
            ("query", _has_names(self.query), "a dict"),
            ("headers", _has_names(self.headers), "a dict"),
            ("body", self.body is None or _has_names(self.body), "a dict"),
            ("replaces", isinstance(self.replaces, bool | None), "True or False"),
            (
                "json_patch",
                self.json_patch is False or (self.json_patch is True and self.method == "PATCH" and not self.is_form),
                "False, or True for a PATCH with a type of JSON",
            ),
            ("rows", isinstance(self.rows, str), "a dotted path"),
            ("pages", isinstance(self.pages, Pages | None), 'such as Pages("page")'),
        ):
            if not is_valid:
                raise TypeError(f"Endpoint({self.route!r}): {argument}= is {expected}")
        if "content-type" in map(str.lower, self.headers):
            raise ValueError(f"Endpoint({self.route!r}): pass the Content-Type as media_type=")

    @property
    def method(self) -> str:
        """That of `route`."""
        return self.route.partition(" ")[0]

    @property
    def path(self) -> str:
        """That of `route`; empty if it has none."""
        return self.route.partition(" ")[2]

    @property
    def names(self) -> list[str]:
        """The placeholders of its path."""
        return PLACEHOLDER.findall(self.path)

    @property
    def placeholders(self) -> list[Placeholder]:
        """Those of its query, headers and body."""
        return [part for part in parts_of([self.query, self.headers, self.body]) if isinstance(part, Placeholder)]

    @property
    def is_whole(self) -> bool:
        """Whether an update must send all fields."""
        return self.method == "PUT" if self.replaces is None else self.replaces

    @property
    def is_form(self) -> bool:
        """Whether the body is URL-encoded."""
        return media.essence(self.media_type) == media.FORM

    @property
    def is_json_patch(self) -> bool:
        """Some frameworks also offer that type for the plain objects of a POST or PUT."""
        return self.method == "PATCH" and (self.json_patch or media.essence(self.media_type) == media.JSON_PATCH)

    def at(self, path: str) -> Endpoint:
        """Return a copy with that path."""
        return replace(self, route=f"{self.method} {path}")

    def request(self, values: Mapping[str, Any], body: Any = None, *, path: str = "") -> Request:
        """`values` fills the placeholders, unless `path` is already filled."""
        headers = {name: media.as_text(value) for name, value in fill(self.headers, values).items()}
        if body is not None and self.media_type != media.JSON:
            headers["Content-Type"] = self.media_type
        query = media.to_form(fill(self.query, values))
        return Request(self.method, path or filled_path(self.path, values), body, query, headers)

    def declares(self, query: str) -> bool:
        """Return whether an encoded query has only the declared parameters, with the declared values."""
        fixed = {name: value for name, value in self.query.items() if not any(map(callable, parts_of(value)))}
        fresh = self.query.keys() - fixed.keys()
        sent = {pair for pair in parse_qsl(query, keep_blank_values=True) if pair[0] not in fresh}
        return sent == set(parse_qsl(media.to_form(fixed), keep_blank_values=True))


def is_template(path: object) -> bool:
    return isinstance(path, str) and bool(_TEMPLATE.fullmatch(path))


def filled_path(template: str, values: Mapping[str, Any]) -> str:
    return PLACEHOLDER.sub(lambda match: quote(str(values[match[1]]), safe=""), template)


def _has_names(given: object) -> bool:
    return isinstance(given, Mapping) and all(isinstance(name, str) for name in given)
