"""What the responses of Locust's HTTP clients have in memory. Their public properties would read a stream."""

from collections.abc import Callable, Mapping
from datetime import timedelta
from typing import Any, Final

from locust.contrib.fasthttp import FastResponse
from requests import Response

from swarmproof.core.script_objects import attribute_of
from swarmproof.core.units import NS_PER_S

#: A response with a longer body is not kept in memory beyond its request.
_MAX_KEPT_BYTES: Final = 64 * 1024
#: What an example needs of HttpUser's response. The other attributes hold its body and its pool of connections.
_OF_HEAD: Final = ("status_code", "headers", "request", "elapsed", "url", "history")


def received_body(response: Any) -> bytes:
    """Return the decompressed body, or b"" unless it has been read as a whole."""
    body = getattr(response, "_cached_content", None) or getattr(response, "_content", None)
    return body if type(body) is bytes else bytes(body) if type(body) is bytearray else b""


def sent_head(response: Any) -> str:
    """Return the request line and headers that FastHttpUser sent; "" for HttpUser, or if no response came."""
    head = getattr(getattr(response, "_response", None), "_sent_request", None) or ""
    return head.decode("latin-1") if isinstance(head, bytes) else str(head)


def sent_line(response: Any) -> tuple[str, str] | None:
    """Return the method and target that FastHttpUser sent. Its `request` lacks `params=`, and a redirect changes it."""
    words = sent_head(response).split(" ", 2)
    return (words[0], words[1]) if len(words) > 2 else None


def reason_phrase(response: Any) -> str:
    """Return the text after the code in the status line. `FastHttpUser` has it only in its parser."""
    parser = getattr(response, "_response", None)
    return str(getattr(response, "reason", None) or getattr(parser, "status_message", None) or "")


def _is_ours(response: Any) -> bool:
    return hasattr(type(response), "received_body")


def header_value(response: Any, name: str) -> str | None:
    """Return the joined values of the header with this lower-case name, for any client; None if there is none."""
    try:
        headers = response.headers
        value = headers.get(name) if isinstance(headers, dict | Mapping) else None
        if value is None or type(value) is str:
            return value
        return ", ".join(value) if isinstance(value, list) else str(value, "latin-1")
    except Exception:  # it may be any object of the script
        return None


def header_reader(name: str) -> Callable[[Any], str | None]:
    """Return `header_value` for one name and every request. It does not split the head of our own responses."""
    # The start of the field as the server first spelled it. Searching for that is much quicker than for any spelling.
    start, is_spelled = f"\n{name}: ".encode(), False

    def read(response: Any) -> str | None:
        nonlocal start, is_spelled
        if not hasattr(type(response), "received_body"):
            return header_value(response, name)
        if (head := response.parsed_head) is None:
            return None
        rest: bytes = head.raw.partition(start)[2]
        if rest and start not in rest:
            return rest.partition(b"\r")[0].decode("latin-1")
        if (values := head.values(name)) and not is_spelled:
            spelling = next(field for field, _ in head.fields if field.lower() == name)
            start, is_spelled = f"\n{spelling}: ".encode(), True
        return ", ".join(values) if values else None

    return read


def first_byte_ns(response: Any) -> int:
    """Return the time from sending until the reply began, or for HttpUser until its headers; 0 if it is unknown."""
    if _is_ours(response):
        return int(response.first_byte_ns) if response.status_code else 0
    if not isinstance(response, Response) or not attribute_of(response, "status_code"):
        return 0
    history = attribute_of(response, "history")
    times = (attribute_of(step, "elapsed") for step in (*(history if isinstance(history, list) else ()), response))
    return int(sum(time.total_seconds() for time in times if isinstance(time, timedelta)) * NS_PER_S)


def light_response(response: Any) -> tuple[Any, bool]:
    """Return what an example without a body needs, and whether it may be kept: it holds little, and no connection."""
    if _is_ours(response):
        return response, not response.is_streamed and len(response.received_body()) <= _MAX_KEPT_BYTES
    if isinstance(response, FastResponse):
        body = vars(response).get("_cached_content")
        return response, isinstance(body, bytes | bytearray) and len(body) <= _MAX_KEPT_BYTES
    if not isinstance(response, Response):
        return None, True
    light = object.__new__(Response)
    vars(light).update({name: attribute_of(response, name) for name in _OF_HEAD})
    return light, not light.history
