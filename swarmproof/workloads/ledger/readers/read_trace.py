"""Signs, in the responses of one read, that an apparent loss or duplicate comes from the reader."""

import re
from collections.abc import Sequence, Set
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import urlsplit


@dataclass
class Trace:
    responses: int = 0
    last_status: int = 0
    #: The paths that redirects led to.
    redirects: set[str] = field(default_factory=set)
    #: The positions in the list whose value equals the one before.
    repeats: list[int] = field(default_factory=list)
    #: Whether the last two requests differ only in their query or page number.
    has_turned_page: bool = False
    _url: str = ""
    _body: bytes = b""
    _repeated_body: bytes = b""
    last_bodies: tuple[bytes, bytes] = field(default=(b"", b""), init=False)
    first_path: str = field(default="", init=False)

    def add(self, response: Any, *, is_streamed: bool) -> None:
        self.responses += 1
        self.last_status = response.status_code
        path, previous = urlsplit(response.url).path, urlsplit(self._url).path
        self.first_path = self.first_path or path
        # After a list, numbered paths are those of its rows.
        is_numbered = len({re.sub(r"/\d+/?$", "/0", one) for one in (path, previous, self.first_path)}) == 1
        self.has_turned_page = response.url != self._url and (path == previous or is_numbered)
        self._url = response.url
        if target := redirect_target(response):
            self.redirects.add(target)
        body = b"" if is_streamed else response.content
        if body == self._body:
            self._repeated_body = max(self._repeated_body, body, key=len)
        self.last_bodies, self._body = (self._body, body), body

    def why_incomplete(self, usual_redirects: Set[str], *, is_list: bool) -> str:
        if unusual := self.redirects - usual_redirects:
            return f"the reader was redirected to {min(unusual)}, unlike in its proof; has its session ended?"
        if is_list and self.last_status >= 400 and self.last_status not in (404, 416):
            return f"the reader stopped at a response with status {self.last_status}, so its list may be incomplete"
        return ""

    def why_repeated(self, duplicates: Sequence[str]) -> str:
        if any(value.encode() in self._repeated_body for value in duplicates):
            return "the reader fetched the same page twice; does the API number its pages from 1?"
        size = self.repeats[0] if self.repeats else 0
        is_regular = all(at == size * page for page, at in enumerate(self.repeats[:-1], 1))
        if duplicates and size > 2 and is_regular and max(2, self.responses - 2) <= len(self.repeats) < self.responses:
            return "each page began with the last value of the page before; the reader must skip it"
        return ""


def redirect_target(response: Any) -> str:
    """Return the path that redirects led to, or "" if there were none or it is merely the canonical address."""
    if not response.history:
        return ""
    asked, reached = (urlsplit(one.url).path.rstrip("/") for one in (response.history[0], response))
    return "" if asked.rpartition("/")[2] in reached else reached or "/"
