"""Signs, in the responses of one read, that an apparent loss or duplicate comes from the reader."""

import json
import re
from collections.abc import Sequence, Set
from dataclasses import dataclass, field
from typing import Any, Final
from urllib.parse import urlsplit

from swarmproof.core.json_members import leaves
from swarmproof.core.message import Message
from swarmproof.core.redaction.urls import without_tokens

_MAX_PAGE_BYTES: Final = 4 << 20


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
    _previous_body: bytes = field(default=b"", init=False)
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
        asked = urlsplit(response.history[0].url).path.rstrip("/") if response.history else ""
        if asked.rpartition("/")[2] not in path:  # otherwise it is merely the canonical address
            self.redirects.add(path.rstrip("/") or "/")
        body = b"" if is_streamed else response.content
        if body == self._body:
            self._repeated_body = max(self._repeated_body, body, key=len)
        self._previous_body, self._body = self._body, body

    def why_incomplete(self, usual_redirects: Set[str], *, is_list: bool) -> Message | None:
        if unusual := self.redirects - usual_redirects:
            return Message(
                f"the reader was redirected to {without_tokens(min(unusual))}, unlike in its proof",
                "see in the application's log why it redirected the reader",
            )
        if is_list and self.last_status >= 400 and self.last_status not in (404, 416):
            return Message(
                f"the reader stopped at a response with status {self.last_status}, so its list may be incomplete"
            )
        return None

    def why_repeated(self, duplicates: Sequence[str]) -> Message | None:
        if any(value.encode() in self._repeated_body for value in duplicates):
            return Message("the reader fetched the same page twice", "make the reader ask for each page only once")
        size = self.repeats[0] if self.repeats else 0
        is_regular = all(at == size * page for page, at in enumerate(self.repeats[:-1], 1))
        if duplicates and size > 2 and is_regular and max(2, self.responses - 2) <= len(self.repeats) < self.responses:
            return Message("each page began with the last value of the page before", "the reader must skip it")
        return None

    def end_of_list(self, response: Any, rows: int) -> tuple[str, bool, list[int]]:
        """Return the header that announces more than `rows` values, whether the list is whole, and possible totals."""
        if "next" in response.links:
            return 'a Link header with rel="next"', False, []
        total = response.headers.get("X-Total-Count") or response.headers.get("Content-Range", "").partition("/")[2]
        total = int(total) if total.isdecimal() and len(total) < 20 else -1
        length, members = _page(self._body)
        numbers = [value for value in members.values() if type(value) is int]
        if not self.has_turned_page:
            return f"a total of {total}" if total > rows else "", total == rows, numbers
        previous_length, previous_members = _page(self._previous_body)
        has_ended = total == rows or not response.ok or length < previous_length
        cursors = (name for name, value in previous_members.items() if value and type(value) in (str, int))
        return "", has_ended or not all(map(members.get, cursors)), numbers


def _page(body: bytes) -> tuple[int, dict[str, Any]]:
    """Return the number of its rows (of its bytes, if it is not JSON), and its members by dotted path."""
    try:
        members = dict(leaves({"": json.loads(body[:_MAX_PAGE_BYTES])}))
    except ValueError, RecursionError:
        return len(body), {}
    return max((len(value) for value in members.values() if isinstance(value, list)), default=0), members
