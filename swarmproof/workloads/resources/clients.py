"""A call of the script's HTTP session, and how its traffic is told from that of other clients."""

import contextlib
import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import urlencode

from gevent import getcurrent

from swarmproof.workloads.resources import media
from swarmproof.workloads.resources.api import headers_of, parsed
from swarmproof.workloads.resources.endpoint import Endpoint

WRITING: Final = ("POST", "PUT", "PATCH", "DELETE")


@dataclass(slots=True)
class Call:
    """One call of a session's `request`."""

    session: Any
    arguments: Mapping[str, Any]
    method: str
    #: Without a login; the path of the session's host; and the whole path.
    origin: str
    prefix: str
    path: str
    #: Encoded, with the `params` of the call.
    query: str

    def body(self) -> Any:
        """Return the JSON body, or None if it has another or none. Streams are left unread."""
        data = self.arguments.get("data")
        if data or self.arguments.get("files"):
            return parsed(data) if isinstance(data, str | bytes | bytearray) else None
        try:
            return json.loads(json.dumps(self.arguments.get("json")))
        except TypeError, ValueError:  # the client will say so
            return None

    def members(self, endpoint: Endpoint | None) -> Any:
        """Return the body as a plain object, also from a form or a JSON Patch if the endpoint is declared as one."""
        body = self.body()
        if endpoint and endpoint.is_form and body is None and not self.arguments.get("files"):
            return media.from_form(encoded(self.arguments.get("data"))) or None
        return media.from_json_patch(body) if endpoint and endpoint.is_json_patch and isinstance(body, list) else body

    def document(self, response: Any) -> Any:
        return None if self.arguments.get("stream") or not response.status_code else parsed(response.content)


def sent_media_type(response: Any) -> str:
    """Return the Content-Type of the request that led to a response, or ""."""
    return headers_of((getattr(response, "history", None) or [response])[0].request).get("content-type", "")


def encoded(given: Any) -> str:
    """Return the `params` or `data` of a call as the client sends them; "" for a stream."""
    if isinstance(given, str | bytes):
        return given if isinstance(given, str) else given.decode(errors="replace")
    pairs = given.items() if isinstance(given, Mapping) else given if isinstance(given, list | tuple) else ()
    try:
        return urlencode([(name, value) for name, value in pairs if value is not None], doseq=True)
    except TypeError, ValueError:  # the client will say so
        return ""


#: The greenlets whose traffic is accounted for.
COVERED: Final[set[Any]] = set()


@contextlib.contextmanager
def covered() -> Iterator[None]:
    """The requests in this block are not taken for those of another client."""
    greenlet = getcurrent()
    is_outermost = greenlet not in COVERED
    COVERED.add(greenlet)
    try:
        yield
    finally:
        if is_outermost:
            COVERED.discard(greenlet)
