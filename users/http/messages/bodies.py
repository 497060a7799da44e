"""Request bodies and query strings, byte for byte as Locust's client writes them."""

import json as jsonlib
from collections.abc import Iterable, Mapping
from typing import Any, Final, NamedTuple
from urllib.parse import quote_plus, urlencode

import requests

MULTIPART: Final = "multipart/form-data; boundary="

#: Headers that go with a kind of body if the script does not set them.
Defaults = tuple[tuple[str, str], ...]
NO_DEFAULTS: Final[Defaults] = ()
JSON: Final[Defaults] = (("Content-Type", "application/json"), ("Accept", "application/json"))
FORM: Final[Defaults] = (("Content-Type", "application/x-www-form-urlencoded; charset=utf-8"),)
TEXT: Final[Defaults] = (("Content-Type", "text/plain; charset=utf-8"),)
BYTES: Final[Defaults] = (("Content-Type", "application/octet-stream"),)

_ESCAPED: Final = [quote_plus(bytes([byte])) for byte in range(256)]
# What `json.dumps` uses, without its Python layers. orjson would write other bytes: no spaces, unescaped text, null
# for NaN.
_json_encoder: Final = jsonlib.encoder.c_make_encoder  # type: ignore[attr-defined]
_json_default: Final = jsonlib.JSONEncoder().default
_json_string: Final = jsonlib.encoder.encode_basestring_ascii


class Body(NamedTuple):
    """`shown`: what `response.request.body` gives."""

    data: bytes
    shown: Any
    defaults: Defaults


NO_BODY: Final = Body(b"", None, NO_DEFAULTS)


def in_chunks(body: bytes) -> bytes:
    """For `Transfer-Encoding: chunked`."""
    return (b"%x\r\n%b\r\n" % (len(body), body) if body else b"") + b"0\r\n\r\n"


def body_of(data: Any, json: Any, files: Any) -> Body:
    """What the arguments `data`, `json` and `files` of a request make."""
    if files:
        return _multipart(data, files)
    if not data:
        if json is None:
            return NO_BODY
        # The dict detects cycles, which overflow the C stack if a script has raised the recursion limit.
        text = "".join(_json_encoder({}, _json_default, _json_string, None, ": ", ", ", False, False, True)(json, 0))
        return tuple.__new__(Body, (text.encode(), text, JSON))  # skips the constructor, which is Python code
    if isinstance(data, str):
        return Body(data.encode(), data, TEXT)
    if isinstance(data, (bytes, bytearray, memoryview)):
        return Body(bytes(data), data, BYTES)
    if isinstance(data, (dict, Mapping)) or (isinstance(data, (list, tuple)) and isinstance(data[0], tuple)):
        form = _urlencoded(data).encode()
        return Body(form, form, FORM)
    if hasattr(data, "read"):
        read = data.read()
        return body_of(read, None, None)._replace(defaults=BYTES) if read else NO_BODY
    if isinstance(data, Iterable):
        joined = b"".join(piece.encode() if isinstance(piece, str) else piece for piece in data)
        return Body(joined, joined, BYTES)
    raise TypeError(f"data= takes text, bytes, a dict, pairs, a file or an iterable, not {type(data).__name__}")


def _multipart(data: Any, files: Any) -> Body:
    if isinstance(data, (str, bytes)):
        raise TypeError("data= must be a dict or pairs when there are files=")
    parts, boundary = [], ""
    for name, part in files.items() if isinstance(files, Mapping) else files:
        has_boundary = isinstance(part, (tuple, list)) and len(part) == 5  # geventhttpclient's extension
        boundary = boundary or (part[4] if has_boundary else "")
        parts.append((name, part[:4] if has_boundary else part))
    prepared = requests.Request("POST", "http://form", files=parts, data=data).prepare()
    packed: Any = prepared.body
    drawn = str(prepared.headers["Content-Type"]).removeprefix(MULTIPART)
    if boundary:
        packed = packed.replace(drawn.encode(), boundary.encode())
    return Body(packed, packed, (("Content-Type", MULTIPART + (boundary or drawn)),))


def _urlencoded(data: Any) -> str:
    """Without values that are None, as requests leaves them out."""
    parts = []
    for name, value in data.items() if isinstance(data, (dict, Mapping)) else data:
        for one in (value,) if isinstance(value, (str, int, bytes)) or not hasattr(value, "__iter__") else value:
            if type(name) is str and type(one) in (str, int, float, bool):
                parts.append(f"{_escaped(name)}={_escaped(str(one))}")
            elif one is not None and (part := urlencode([(name, one)], doseq=True)):
                parts.append(part)
    return "&".join(parts)


def _escaped(text: str) -> str:
    """As `quote_plus`."""
    raw = text.encode()
    return text if raw.isalnum() else raw.decode("latin-1").translate(_ESCAPED)


def with_params(url: str, params: Any) -> str:
    """The URL with `params=` in its query."""
    if isinstance(params, bytes):
        params = params.decode()
    query = params if isinstance(params, str) else _urlencoded(params)
    if not query:
        return url
    bare, hash_sign, fragment = url.partition("#")
    path, _, before = bare.partition("?")
    return f"{path}?{before}{'&' if before else ''}{query}{hash_sign}{fragment}"
