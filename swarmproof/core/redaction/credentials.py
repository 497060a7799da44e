"""The credentials of one request, which its reply may quote without a name, escaped or encoded.

They are not remembered for the process: a cookie's value may also be a part of a request's name, or a ledger's key.
"""

import base64
import contextlib
import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import fields, is_dataclass
from functools import cached_property
from itertools import islice
from typing import Any, Final
from urllib.parse import parse_qsl, unquote

from swarmproof.core.redaction.escapes import find_in_escaped
from swarmproof.core.redaction.known import find_all, forms_of
from swarmproof.core.redaction.names import is_distinctive, is_secret, looks_random, may_be_secret
from swarmproof.core.redaction.patterns import Span, find_secrets
from swarmproof.core.redaction.pieces import Pieces
from swarmproof.core.script_objects import fields_of

#: These bound the work for a bulk upload. Of a longer text, both ends are searched.
_MAX_BODY_CHARS: Final = 32 * 1024
_MAX_MEMBERS: Final = 2_000
_MAX_VALUES: Final = 100
_MAX_VALUE_CHARS: Final = 4 * 1024

_FORM_PART: Final = re.compile(r'; name="([^"\r\n]{1,100})"[^\r\n]{0,300}\r\n(?:[^\r\n]+\r\n){0,3}\r\n([^\r\n]+)')
_PARAMETER: Final = re.compile(r'="?([^\s",]+)')


class Credentials:
    """Finds secrets as `redact` does, and also these values."""

    def __init__(self, values: Iterable[str] = ()) -> None:
        readings = (reading for value in values for reading in (value, unquote(value)))
        given = islice(dict.fromkeys(filter(str.strip, readings)), _MAX_VALUES)
        self.values = [value[:_MAX_VALUE_CHARS] for value in given]

    @classmethod
    def of_request(cls, urls: Iterable[str], headers: Iterable[tuple[str, str]], bodies: Iterable[Any]) -> Credentials:
        """There are several URLs and bodies after redirects. A body is text, bytes or nested data."""
        values = [secret for name, value in headers for secret in secrets_in_header(name, value)]
        for url in urls:
            values += (*_by_position(url), *_in_data(_form(url.partition("?")[2])))
        return cls([*values, *_in_data(list(bodies))])

    def find(self, text: str) -> list[Span]:
        return [*find_all(text), *self.find_quoted(text)]

    def find_quoted(self, text: str) -> list[Span]:
        """Find only these values."""
        return find_in_escaped(self._find_values, text) if self.values else []

    @cached_property
    def _forms(self) -> set[str]:
        return {form for value in self.values for form in (value, *forms_of(value), *_encodings(value))}

    @cached_property
    def _pieces(self) -> Pieces:
        return Pieces(self.values)

    def _find_values(self, text: str) -> Iterator[Span]:
        yield from self._pieces.find(text)
        for form in self._forms:
            yield from occurrences_of(form, text)


def occurrences_of(secret: str, text: str) -> Iterator[Span]:
    """The password "pass" must not hide a half of the word "password", which would also reveal it."""
    end = 0
    while (start := text.find(secret, end)) >= 0:
        end = start + len(secret)
        if is_distinctive(secret) or not (text[start - 1 : start].isalnum() or text[end : end + 1].isalnum()):
            yield start, end


def _encodings(value: str) -> Iterator[str]:
    raw = value.encode(errors="replace")
    encoded = [raw.hex(), raw.hex().upper(), value.lower(), value.upper()]
    for encode in (base64.b64encode, base64.urlsafe_b64encode):
        encoded.append(encode(raw).decode().rstrip("="))
        # Within a longer text, the value can begin at each byte of a group of three.
        encoded += (encode(part[: len(part) // 3 * 3]).decode() for part in (raw, raw[1:], raw[2:]))
    return filter(is_distinctive, encoded)


def secrets_in_header(name: str, value: str) -> Iterator[str]:
    kind = name.lower()
    if kind in ("cookie", "set-cookie"):
        for cookie in value.split(";")[: None if kind == "cookie" else 1]:
            cookie_name, _, content = cookie.strip().partition("=")
            if may_be_secret(cookie_name) or is_distinctive(content):  # unlike `lang=en`
                yield content.strip('"')
    elif kind.endswith("authorization"):
        scheme, _, login = value.partition(" ")
        yield login.strip() or scheme
        yield from filter(looks_random, _PARAMETER.findall(login))
        if scheme.lower() == "basic":
            with contextlib.suppress(ValueError):
                for charset in ("utf-8", "latin-1"):
                    user, _, password = base64.b64decode(login).decode(charset, "replace").partition(":")
                    yield from (password, user if looks_random(user) or not password else "")
    elif is_secret(name, value):
        yield value
    elif "://" in value:
        yield from _by_position(value)


def _in_data(data: Any) -> Iterator[str]:
    """Breadth first, so that a login beside a long list is found within the limits."""
    members, room_chars = [("", data)], 2 * _MAX_BODY_CHARS
    for name, value in members:
        inner: Iterable[tuple[str, Any]] = ()
        if isinstance(value, Mapping):
            is_login = is_secret(name, "any value")
            with contextlib.suppress(Exception):  # it may be a class of the script
                inner = ((name if is_login else str(key), item) for key, item in value.items())
        elif is_dataclass(value):
            inner = ((field.name, getattr(value, field.name, None)) for field in fields(value))
        elif isinstance(value, int) and value.bit_length() > _MAX_VALUE_CHARS:  # `str` refuses very long numbers
            continue
        elif isinstance(value, str | bytes | bytearray | int):
            text = str(value) if isinstance(value, int) else _ends_of(value)
            if is_secret(name, text):
                yield text
            elif room_chars > 0 and not text.isalnum():
                room_chars -= len(text)
                yield from _by_position(text)
                inner = [("", _parsed(text))]
        elif isinstance(value, Sequence | Set) and not hasattr(type(value), "_fields"):
            with contextlib.suppress(Exception):
                inner = () if isinstance(value, memoryview) else ((name, item) for item in value)
        elif value is not None:
            inner = _named_fields(name, value)
        with contextlib.suppress(Exception):  # `inner` only reads the script's objects
            members += islice(inner, _MAX_MEMBERS - len(members))  # it is the queue


def _named_fields(name: str, record: Any) -> Iterator[tuple[str, Any]]:
    """In a request to a store, the key is no credential. It is the name of the values."""
    found, is_login = fields_of(record), is_secret(name, "any value")
    key = found.get("key") if isinstance(record, tuple) else None
    renamed = {"key": "", "value": key, "expect": key} if isinstance(key, str) else {}
    return ((name if is_login else renamed.get(field, field), item) for field, item in found.items())


def _ends_of(body: str | bytes | bytearray) -> str:
    half = _MAX_BODY_CHARS // 2
    parts = [body] if len(body) <= _MAX_BODY_CHARS else [body[:half], body[-half:]]
    return "\n".join(part if isinstance(part, str) else part.decode(errors="replace") for part in parts)


def _parsed(text: str) -> Any:
    if text.lstrip().startswith(("{", "[")):
        with contextlib.suppress(ValueError, RecursionError):
            return json.loads(text)
    return [{name: value} for name, value in _FORM_PART.findall(text)] or _form(text)


def _form(text: str) -> list[dict[str, str]]:
    return [{name: value} for name, value in parse_qsl(text)]


def _by_position(text: str) -> Iterator[str]:
    return (text[start:end] for start, end in find_secrets(text))
