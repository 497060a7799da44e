"""Headers and subprotocols of a WebSocket handshake, as `--headers` and `--subprotocols` write them."""

import re
from typing import Final

from swarmproof.protocols.websocket import header_mistake, is_token

# A bar, and the backslashes before it.
_BAR: Final = re.compile(r"(\\*)\|")


def _split(text: str) -> list[str]:
    """The parts between bars. Of backslashes before a bar two stand for one; one that is left makes the bar text."""
    parts, part, at = [], "", 0
    for found in _BAR.finditer(text):
        backslashes = len(found[1])
        part += text[at : found.start()] + "\\" * (backslashes // 2)
        at = found.end()
        if backslashes % 2:
            part += "|"
        else:
            parts.append(part)
            part = ""
    return [*parts, part + text[at:]]


def parse_headers(text: str) -> tuple[tuple[str, str], ...]:
    r"""`Name: value | Name: value` as pairs. Raises ValueError.

    >>> parse_headers(r"Cookie: a=1\|2 | X-Client: load")
    (('Cookie', 'a=1|2'), ('X-Client', 'load'))
    """
    headers: list[tuple[str, str]] = []
    for part in filter(None, (part.strip() for part in _split(text))):
        name, colon, value = part.partition(":")
        if not colon:
            raise ValueError(f"{part!r} is not 'Name: value'")
        pair = name.strip(), value.strip()
        mistake = header_mistake(*pair)
        if mistake:
            raise ValueError(mistake)
        if pair[0].lower() == "host" and any(other.lower() == "host" for other, _ in headers):
            raise ValueError("only one Host header is allowed")
        headers.append(pair)
    return tuple(headers)


def parse_subprotocols(text: str) -> tuple[str, ...]:
    """Names separated by commas. Raises ValueError."""
    names = tuple(name.strip() for name in text.split(",") if name.strip())
    for name in names:
        if not is_token(name):
            raise ValueError(f"{name!r} cannot be the name of a subprotocol")
    return names
