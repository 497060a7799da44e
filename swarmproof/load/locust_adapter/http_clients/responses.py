"""What the responses of Locust's HTTP clients have in memory. Their public properties would read a stream."""

from typing import Any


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
