"""A request's header lines. Order and precedence depend on the names alone, so a request only fills in its values."""

import re
from base64 import b64encode
from collections.abc import Iterable
from operator import itemgetter
from typing import Any, Final

from geventhttpclient.header import Headers

from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.users.http.ids import HEADERS as ID_HEADERS

TOKEN: Final = re.compile(r"[!#$%&'*+\-.^_`|~0-9A-Za-z]+")
_VALUE: Final = re.compile(r"[\t\x20-\x7e\x80-\xff]*")
_CONTROLS: Final = bytes(byte for byte in range(256) if not _VALUE.fullmatch(chr(byte)))
_ID_KEYS: Final = tuple(name.lower() for name in ID_HEADERS)

#: Headers by lower-case name: the name as written, and for each line its text or the index of a request's value.
Table = dict[str, tuple[str, Iterable[str | int]]]


class Fields:
    """Headers of a request. `own_ids`: values of id headers that the script set; then no id of ours is sent."""

    __slots__ = ("_headers", "has_cookie", "is_chunked", "lines", "own_ids", "removed")

    def __init__(  # noqa: PLR0917
        self,
        lines: bytes,
        headers: Headers | None = None,
        own_ids: tuple[str, ...] = (),
        has_cookie: bool = False,
        is_chunked: bool = False,
        removed: tuple[str, ...] = (),
    ) -> None:
        self.lines = lines
        self._headers = headers
        self.own_ids = own_ids
        self.has_cookie = has_cookie
        self.is_chunked = is_chunked
        #: Headers that the script set to None.
        self.removed = removed

    @property
    def headers(self) -> Headers:
        """Built on demand, for `response.request` and redirects."""
        if self._headers is None:
            self._headers = Headers()
            for line in self.lines.decode("latin-1").split("\r\n")[:-1]:
                self._headers.add(*line.split(": ", 1))
        return self._headers


class Layout:
    """The lines for one sequence of header names, with gaps for the values."""

    __slots__ = ("_codings", "_fields", "_format", "_has_cookie", "_ids", "_lines", "_pick", "_removed", "_values")

    def __init__(self, table: Table, removed: tuple[str, ...]) -> None:
        self._lines = [(name, source) for name, sources in table.values() for source in sources]
        pieces, gaps = [], []
        for name, source in self._lines:
            if not TOKEN.fullmatch(name):
                raise _not_allowed(name)
            if isinstance(source, str):
                pieces.append(f"{name}: {source}\r\n".replace("%", "%%"))
            else:
                pieces.append(name.replace("%", "%%") + ": %s\r\n")
                gaps.append(source)
        self._format = "".join(pieces)
        self._pick: Any = itemgetter(*gaps) if gaps else itemgetter(slice(0))
        self._ids = [source for key in _ID_KEYS if key in table for source in table[key][1]]
        self._codings = list(table["transfer-encoding"][1]) if "transfer-encoding" in table else []
        self._has_cookie = "cookie" in table
        self._removed = removed
        # The last result, which need not be checked again.
        self._values: tuple[str, ...] | None = None
        self._fields: Fields

    def fill(self, values: tuple[str, ...]) -> Fields:
        """Raises TypeError or LocalProtocolError for values that cannot be sent."""
        if values == self._values:
            return self._fields
        try:
            lines = (self._format % self._pick(values)).encode("latin-1")
        except UnicodeEncodeError:
            raise self._culprit(values) from None
        # The only control characters must be the CR and LF that end each line. The fixed parts are checked once.
        is_clean = self._values is not None and "".join(values).isprintable()
        if not is_clean and len(lines) - len(lines.translate(None, _CONTROLS)) != 2 * len(self._lines):
            raise self._culprit(values)
        if self._codings and not _texts(self._codings, values)[-1].strip().lower().endswith("chunked"):
            raise TypeError("the header Transfer-Encoding must end with chunked")
        own_ids = _texts(self._ids, values) if self._ids else ()
        self._fields = fields = Fields(lines, None, own_ids, self._has_cookie, bool(self._codings), self._removed)
        self._values = values
        return fields

    def _culprit(self, values: tuple[str, ...]) -> LocalProtocolError:
        names = (name for name, source in self._lines if not _VALUE.fullmatch(_texts([source], values)[0]))
        return _not_allowed(next(names))


def _texts(sources: list[str | int], values: tuple[str, ...]) -> tuple[str, ...]:
    return tuple([source if isinstance(source, str) else values[source] for source in sources])


def _not_allowed(name: str) -> LocalProtocolError:
    return LocalProtocolError(f"the header {name!r} cannot be sent: it has characters that are not allowed")


def flatten(values: Iterable[Any]) -> tuple[tuple[str, ...], tuple[int | None, ...]]:
    """The text of each line, and how many lines each value makes: None if it removes its header."""
    texts: list[str] = []
    counts: list[int | None] = []
    for value in values:
        if value is None:
            counts.append(None)
        elif isinstance(text := header_text(value), str):
            texts.append(text)
            counts.append(1)
        elif all(isinstance(line, str) for line in text):
            texts += text
            counts.append(len(text))
        else:
            raise TypeError("a header's value cannot be a list of lists")
    return tuple(texts), tuple(counts)


def header_text(value: Any) -> Any:
    """A header's value as text; a tuple of texts for several lines."""
    if isinstance(value, (list, tuple)):
        return tuple(header_text(one) for one in value)
    return value.decode("latin-1") if isinstance(value, bytes) else str(value)


def basic_auth(user: str | bytes, password: str | bytes) -> str:
    pair = b":".join(part.encode("latin-1") if isinstance(part, str) else part for part in (user, password))
    return f"Basic {b64encode(pair).decode('ascii')}"
