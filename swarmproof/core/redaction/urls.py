"""Secrets in the path and query of a URL, as in a webhook's. No name marks them as secrets."""

import re
from collections.abc import Callable
from typing import Final

from swarmproof.core.redaction.known import remember_secret, remember_with_name
from swarmproof.core.redaction.names import HIDDEN, is_generated_name
from swarmproof.core.redaction.patterns import find_url_tokens

_URL: Final = re.compile(r"://(?:[^\s/?]*@)?(?P<host>[^\s/?]+(?:/|\?))(?P<rest>\S+)")
#: The characters of base64 that a path escapes.
_ESCAPE: Final = re.compile(r"%(?:2[BF]|3D)", re.IGNORECASE)
#: A shorter part is never taken for a token.
_PATH_PART: Final = re.compile(rf"(?>[\w+-]|{_ESCAPE.pattern}){{10,}}+(?:=++(?!\w))?", re.IGNORECASE)
#: One in 300 has too few letters to look generated.
_UUID: Final = re.compile(r"[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}", re.IGNORECASE)
_WORD: Final = re.compile(r"\S+")


def tokens_in_path(path: str) -> list[str]:
    """Return the parts that look generated. In a path that a server has chosen, any of them may be a credential."""
    return [part for part in _PATH_PART.findall(path) if _is_token(part)]


def without_tokens(path: str, stand_in: Callable[[str], str] = lambda _: HIDDEN) -> str:
    """Replace the `tokens_in_path`. They are not remembered, because an id may also be a ledger's key."""
    return _PATH_PART.sub(lambda part: stand_in(part[0]) if _is_token(part[0]) else part[0], path)


def without_path_tokens(text: str) -> str:
    """Hide the tokens in each path or URL of a text, such as a request's name. Its other words stay."""
    return _WORD.sub(lambda word: without_tokens(word[0]) if "/" in word[0] or "?" in word[0] else word[0], text)


def _is_token(part: str) -> bool:
    return is_generated_name(_ESCAPE.sub("+", part)) or _UUID.search(part) is not None


def remember_url_tokens(text: str) -> None:
    """Hide the segments and parameters of its URLs that look like tokens, wherever they appear."""
    for start, end in find_url_tokens(text):
        remember_secret(text[start:end])


def remember_url_path(url: str) -> None:
    """Hide its whole path and query where they follow its host. Elsewhere, `/v1` may mean anything."""
    if found := _URL.search(url):
        for rest in filter(None, {found["rest"], found["rest"].partition("?")[0]}):
            remember_with_name(found["host"], rest)
