"""What a client attaches to a failure, because Locust's request event has no place for it."""

from typing import Any


class DescribedFailure(Exception):
    """The base of our clients' failures. Apart from `text`, nothing in it is redacted."""

    text: str
    #: The request's payload, its reply and its id, where the client knows them.
    sent: Any = None
    received: Any = None
    request_id: Any = None
    #: The HTTP request of a handshake that was refused.
    sent_head = ""
    #: Internal: whether there was no connection to send the request on.
    lacks_connection = False
    #: Internal: the failure of a request that was to prepare the connection.
    setup_failure: DescribedFailure | None = None
    #: Internal: the exception of the script's own code.
    script_error: BaseException | None = None

    def as_in_text(self, value: str) -> str:
        """Return how `text` would show this part of a server's message."""
        return value

    @property
    def sent_headers(self) -> list[tuple[str, str]]:
        """The request's metadata, in a protocol that has some."""
        return []

    @property
    def error_payload(self) -> Any:
        """The server's message with its details, if the reply was an error."""
        return None
