"""A request and its reply, as text that is safe to store and to show."""

import html
import re
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from swarmproof.core.redaction.credentials import Credentials
from swarmproof.core.redaction.logs import MARGIN_BYTES
from swarmproof.core.redaction.patterns import hide
from swarmproof.records.plain_text import printable

#: The length of a reply, and of each other text, in the examples of a run.
REPLY_CHARS: Final = 1_000
LINE_CHARS: Final = 300
MAX_IDS: Final = 4

_CUT: Final = "…"
_HEX: Final = "hex "
#: Bytes that cannot be decoded, and control characters other than those of terminal output.
_NOT_TEXT: Final = re.compile(r"[\x00-\x06\x0e-\x1a\x1c-\x1f\ufffd]")
#: A text in an undeclared charset has fewer of them.
_BINARY_SHARE: Final = 0.1
_MARKUP: Final = re.compile(r"<(style|script)\b.*?(?:</\1>|$)|<[^>]*>?", re.DOTALL | re.IGNORECASE)
_PAGE: Final = re.compile(r"\s*<(?:!doctype html|html)", re.IGNORECASE)

Pairs = tuple[tuple[str, str], ...]


@dataclass(frozen=True, slots=True)
class Exchange:
    """Each text has passed through `safe_text`. Only `reply` and `request_body` can have several lines."""

    #: Such as "POST /checkout?step=2", or "jsonrpc add".
    request: str
    #: The HTTP status or the protocol's error code; "" if there is none.
    status: str = ""
    reply: str = ""
    #: Why it failed, as in Locust's table; "" for a success.
    error: str = ""
    #: Request and trace ids, with their names.
    ids: Pairs = ()
    # A load run has none of the following.
    request_body: str = ""
    request_headers: Pairs = ()
    reply_headers: Pairs = ()
    reason_phrase: str = ""
    #: Of an RPC reply, only its result or error. Any run has it.
    content: str = ""

    @property
    def comparable(self) -> str:
        """The part of the reply that shows whether two are alike. The id in an RPC reply would make each differ."""
        return self.content or self.reply

    @property
    def reason(self) -> str:
        """The reply on one line; of an HTML page, only the text."""
        return " ".join(printable(word) for word in page_text(self.reply).split())


def page_text(reply: str) -> str:
    """Return the text of an HTML page without its markup. Any other reply is unchanged."""
    if not _PAGE.match(reply):
        return reply
    text = _MARKUP.sub(" ", reply)
    with suppress(ValueError):  # a character's number with more digits than `int` accepts
        text = html.unescape(text)
    lines = (" ".join(line.split()) for line in text.splitlines())
    return "\n".join(filter(None, lines))


def safe_text(data: str | bytes, chars: int, credentials: Credentials | None = None) -> str:
    """Redact `data`, make it printable except for its line breaks, and cut it to `chars`. Binary data becomes hex."""
    credentials = credentials or Credentials()
    # What follows the cut is only searched, for a secret that begins before it.
    text = data[: chars + MARGIN_BYTES] if isinstance(data, str) else decoded(data, chars + MARGIN_BYTES)
    if isinstance(data, bytes) and is_binary(text[:chars]):
        return as_hex(data, chars, credentials)
    spans = [(start, end) for start, end in credentials.find(text) if start < chars]
    lines = hide(text[:chars], spans).replace("\r\n", "\n").replace("\t", "  ").rstrip("\n").split("\n")
    shown = "\n".join(map(printable, lines))
    return shown if max(len(shown), len(text)) <= chars else shown[: chars - 1] + _CUT


def safe_line(text: str, chars: int = LINE_CHARS, credentials: Credentials | None = None) -> str:
    """As `safe_text`, with line breaks escaped too."""
    return printable(safe_text(text, chars, credentials))[:chars]


def safe_bytes(data: bytes, chars: int, credentials: Credentials) -> str:
    """As `safe_line`, but every line ending and tab is visible. Anything but plain text becomes hex."""
    text = decoded(data, chars + MARGIN_BYTES, "utf-8")
    if _NOT_TEXT.search(text[:chars]):
        return as_hex(data, chars, credentials)
    shown = hide(text[:chars], [span for span in credentials.find(text) if span[0] < chars])
    return repr(shown) + (_CUT if len(text) > chars else "")


def decoded(data: bytes, chars: int, charset: str = "utf-8-sig") -> str:
    """Return the first `chars` characters. An unknown charset is read as UTF-8."""
    start = data[: 4 * chars]
    try:
        return start.decode(charset, "replace")[:chars]
    except LookupError, ValueError, OSError:  # a process that is out of files cannot import the codec
        return start.decode(errors="replace")[:chars]


def is_binary(text: str) -> bool:
    """Whether a result of `decoded` is better shown in hex."""
    return "\x00" in text or len(_NOT_TEXT.findall(text)) > _BINARY_SHARE * len(text)


def as_hex(data: bytes, chars: int, credentials: Credentials) -> str:
    size = (chars - len(_HEX)) // 3
    digits = [f"{byte:02x}" for byte in data[:size]]
    searched = data[: size + MARGIN_BYTES]
    spans = credentials.find(searched.decode("latin-1"))
    for value in credentials.values:  # binary data has no word boundaries
        spans += (found.span() for found in re.finditer(re.escape(value.encode(errors="replace")), searched))
    for start, end in spans:
        digits[start:end] = ["**"] * len(digits[start:end])
    return _HEX + " ".join(digits) + (_CUT if len(data) > size else "")
