"""One request and its response, as the protocol sees them."""

from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.http2.compression import Field


class Http2Stream:
    """A subclass receives the response through the `on_` methods, which run inside `ClientProtocol.receive_data`.

    They must not block. Exactly one of `on_end`, `on_reset`, `on_unprocessed` and `on_malformed` ends the stream,
    unless the client cancels it or the connection ends first.
    """

    __slots__ = (
        "ends_request",
        "has_head",
        "has_no_body",
        "id",
        "informational",
        "is_paused",
        "missing_bytes",
        "send_window",
        "ungranted_bytes",
        "unsent",
    )

    #: `ClientProtocol.open` sets these.
    id: int
    #: Whether the final head has arrived, and how many with a status of 1xx preceded it.
    has_head: bool
    informational: int
    #: What is left of the declared content-length; negative without one.
    missing_bytes: int
    #: Whether the client has stopped granting credit, and how much it has received since it last did.
    is_paused: bool
    ungranted_bytes: int
    send_window: int
    #: The part of the request's body that waits for credit, and whether the request ends with it.
    unsent: bytearray | None
    ends_request: bool
    #: The subclass sets this for a HEAD request, whose response has a length but no body.
    has_no_body: bool

    def on_head(self, status: int, fields: list[Field], values: dict[bytes, bytes]) -> None:
        """The final head has arrived. `values` has the first value of each name."""
        raise NotImplementedError

    def on_data(self, data: bytes) -> None:
        raise NotImplementedError

    def on_end(self, trailers: list[Field] | None) -> None:
        """The response is complete."""
        raise NotImplementedError

    def on_reset(self, code: int) -> None:
        """The server has reset the stream. REFUSED_STREAM is only passed on before a head."""
        raise NotImplementedError

    def on_unprocessed(self) -> None:
        """The server is closing the connection, and has said that it will not process this request."""
        raise NotImplementedError

    def on_malformed(self, error: RemoteProtocolError) -> None:
        """The response breaks the rules for messages. Other streams go on."""
        raise NotImplementedError

    def on_sent(self) -> None:
        """A part of `unsent` has been sent, because the server granted credit."""
