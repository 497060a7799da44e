"""The secrets in what a client and a server exchange: declared logins, and replies."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

from swarmproof.core.redaction.known import remember_recent
from swarmproof.core.redaction.names import is_secret, is_token_in_url, may_be_secret
from swarmproof.core.redaction.patterns import find_secrets
from swarmproof.core.redaction.settings import looks_generated

#: A login may contain itself.
_MAX_DEPTH: Final = 16


def secrets_in_login(login: Any, name: str = "", depth: int = 0) -> Iterator[str]:
    """Yield the values at or below a name that suggests a secret, and those that look generated.

    Others, such as a room, may be part of request names, which would be merged if it were hidden.
    """
    if depth > _MAX_DEPTH or login is None:
        return
    if isinstance(login, Mapping):
        for key, item in login.items():
            yield from secrets_in_login(item, name if may_be_secret(name) else str(key), depth + 1)
    elif isinstance(login, list | tuple):
        for item in login:
            yield from secrets_in_login(item, name, depth + 1)
    else:
        text = str(login)
        if may_be_secret(name) or looks_generated(text) or is_token_in_url(text):
            yield text
        else:
            yield from (text[start:end] for start, end in find_secrets(text))


def secrets_in_headers(headers: Mapping[str, Any]) -> Iterator[str]:
    return (str(value) for name, value in headers.items() if is_secret(str(name), str(value)))


def declared_secrets(user_classes: Iterable[type]) -> Iterator[str]:
    """Yield the secrets of logins that are class attributes. Processes that run no user must hide them too."""
    for user_class in user_classes:
        for attribute in ("auth", "connection_params", "headers"):
            if isinstance(declared := getattr(user_class, attribute, None), Mapping):
                yield from secrets_in_headers(declared) if attribute == "headers" else secrets_in_login(declared)


def remember_reply(text: str) -> None:
    """Hide from now on what `redact` would hide in this text, except sentences such as `"password": "is too short"`."""
    for start, end in find_secrets(text):
        if " " not in (value := text[start:end]):
            remember_recent(value.replace("\\/", "/"))
