"""Makes the `Response` of a complete exchange, as it is after requests has read its content."""

import functools
import http.client
import io
import re
from datetime import timedelta
from types import SimpleNamespace
from typing import Any, Final

from requests import Response
from requests.structures import CaseInsensitiveDict
from requests.utils import get_encoding_from_headers
from urllib3 import HTTPHeaderDict, HTTPResponse
from urllib3.response import _get_decoder

from swarmproof.load.locust_adapter.fast_requests.exchange import SocketExchange
from swarmproof.load.locust_adapter.patches import add_lazy_attribute
from swarmproof.protocols.http_parsing.heads import REDIRECTS, Fields, Head

_MAX_CACHED_TYPES: Final = 256
_BLANK_AT_END: Final = re.compile(rb"\r(?<=[ \t]\r)").search


class _ReceivedHeaders(CaseInsensitiveDict[str]):
    """Most scripts read no header, so the head is split only on demand."""

    head: Head

    @functools.cached_property
    def _store(self) -> Any:  # type: ignore[override]  # it can be assigned all the same
        return _by_name(self.head.fields)


def add_lazy_attributes() -> None:
    """Few scripts read `raw` without `stream=True`."""
    add_lazy_attribute(Response, "raw", _exhausted_raw)


def build_response(exchange: SocketExchange, adapter: Any) -> Any:
    """Return None if the reply is incomplete, a redirect, or needs the libraries' interpretation."""
    head, body = exchange.head, exchange.body
    if head is None or body is None or head.status in REDIRECTS:
        return None
    if _BLANK_AT_END(head.raw) and any(value.endswith((" ", "\t")) for _, value in head.fields):
        return None  # only some versions of urllib3 strip such a value
    if not head.size and head.values("transfer-encoding"):
        return None  # urllib3 expects chunks even after a 204
    headers = object.__new__(_ReceivedHeaders)
    headers.head = head
    if head.encoding and (body := _decompress(body, head.values("content-encoding")[0].lower())) is None:
        return None
    response = object.__new__(Response)
    response.__dict__ = {
        "_content": body,
        "_content_consumed": True,
        "_next": None,
        "status_code": head.status,
        "headers": headers,
        "url": exchange.request.url,
        "encoding": _encoding_of(head.content_type),
        "history": [],
        "reason": head.reason.strip(),
        "elapsed": timedelta(0, exchange.elapsed_s),
        "request": exchange.request,
        "connection": adapter,
        "received_head": head,
    }
    return response


def _by_name(fields: Fields) -> dict[str, tuple[str, str]]:
    """A repeated name keeps its first spelling and position."""
    found: dict[str, tuple[str, str]] = {}
    for field in fields:
        if (earlier := found.setdefault(key := field[0].lower(), field)) is not field:
            found[key] = earlier[0], f"{earlier[1]}, {field[1]}"
    return found


def _decompress(body: bytes, coding: str) -> bytes | None:
    if coding not in HTTPResponse.CONTENT_DECODERS:
        return None
    decoder = _get_decoder(coding)
    try:
        return decoder.decompress(body) + decoder.decompress(b"") + decoder.flush()
    except Exception:  # each decoder has its own, and urllib3 will meet it again
        return None


@functools.lru_cache(_MAX_CACHED_TYPES)
def _encoding_of(content_type: bytes) -> str | None:
    return get_encoding_from_headers(CaseInsensitiveDict({"content-type": content_type.decode("latin-1")}))


def _exhausted_raw(response: Any) -> HTTPResponse:
    request = response.request
    source: Any = SimpleNamespace(makefile=lambda _: io.BytesIO(response.received_head.raw))
    original = http.client.HTTPResponse(source, method=request.method)
    original.begin()
    original.close()
    raw = HTTPResponse(
        original,
        HTTPHeaderDict(original.msg.items()),
        original.status,
        original.version,
        "HTTP/1.1",
        original.reason,
        preload_content=False,
        decode_content=False,
        original_response=original,
        retries=response.connection.max_retries,
        request_method=request.method,
        request_url=request.path_url,
    )
    if raw.length_remaining:
        raw._fp_bytes_read, raw.length_remaining = raw.length_remaining, 0
    return raw
