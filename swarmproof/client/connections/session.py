"""What a connection needs to know of its protocol: how bytes become replies.

A session is born with each TCP connection and dies with it. Any sans-I/O codec whose `receive_data(data)` gives
replies with a `request_id` makes one (`CodecSession`); a protocol with an opening (WebSocket) overrides more.

A reply whose `request_id` is None belongs to the oldest request under way: for protocols that answer in order
and name nothing (a raw `ACK`).
"""

from collections.abc import Callable, Sequence
from typing import Any, Protocol

from swarmproof.client.recording.failures import ReplyTimeout, RequestFailure
from swarmproof.core.redaction import redact
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.records.measurements.violations import SHAPE, UNKNOWN_ID


class IdentifiedReply(Protocol):
    """The least that a reply has."""

    @property
    def request_id(self) -> Any: ...


class Codec(Protocol):
    """A sans-I/O client codec (see swarmproof.protocols.errors for the contract of `receive_data`)."""

    error: Any

    def receive_data(self, data: bytes) -> Sequence[Any]: ...


class ProtocolSession:
    """Protocol state of one connection. The defaults suit a protocol without opening, closing or own chatter."""

    #: May requests be sent? False until an opening handshake is through.
    ready: bool = True
    #: Do replies name their requests? If not, one timeout makes everything after it doubtful.
    matches_by_id: bool = True
    #: Is a reply's id known to be present? Then an error without one need not answer the oldest request.
    names_requests: bool = False
    #: Are replies sent in the order of the requests? Then one with a damaged id still tells whose it is.
    answers_in_order: bool = False
    #: Does the connection carry only one request? Then a reply with any id is to that, and the client compares the id.
    has_one_request: bool = False
    #: Does every request get a reply while its connection lives, whatever the state of the system behind it?
    answers_always: bool = True
    #: What a reply is called that no request explains, and one that cannot be read.
    unasked_kind: str = UNKNOWN_ID
    malformed_kind: str = SHAPE
    #: The notice of a server that turns a connection away: nothing that was sent on it was or will be done.
    turned_away: str = "server at capacity"
    #: What decides whether a message is a reply or a push, as `swarmproof try` names it.
    reply_matcher: str = "the codec"

    error: RemoteProtocolError | None = None
    #: Set when the server has said goodbye: the text of what that means for a request under way.
    finished: str = ""
    #: If the server has promised pings: when the connection counts as lost unless another has come.
    ping_deadline_ns: int = 0
    #: Set by the connection: the client has said goodbye, and the failure with which the connection ended.
    is_leaving: bool = False
    ended_by: RequestFailure | None = None
    #: Set by the connection: the client has ended it without a goodbye.
    is_abandoned: bool = False
    #: From the server's close frame, if the protocol has one.
    close_code: int | None = None
    close_reason: str = ""
    #: The server has ended the connection because of its rate limit or its capacity.
    is_overloaded: bool = False
    #: Called once, when the connection has ended.
    on_end: Callable[[ProtocolSession], None] | None = None

    @property
    def error_source(self) -> Any:
        """Whose `error` is this session's: asked after each recv, so without a step between."""
        return self

    def receive_data(self, data: bytes) -> Sequence[Any]:
        """Replies that `data` completes. Never raises on remote bytes; sets `error`."""
        raise NotImplementedError

    def read_single_reply(self, data: bytes) -> Any:
        """An optional shortcut: return the reply if `data` is exactly one, otherwise None.

        It must change no state, because `receive_data` gets the same bytes unless a request awaits that reply.
        """
        return None

    def receive_eof(self) -> None:
        """The server closed. Sets `error` when it did so inside a message."""

    def opening(self) -> bytes:
        """What the client sends first, before `ready`."""
        return b""

    def output(self) -> bytes:
        """What the protocol itself wants sent by now (a pong, an answer to a close). Asked after each recv."""
        return b""

    def closing(self) -> bytes:
        """What the client sends last."""
        return b""

    def notice(self, reply: Any) -> str | None:
        """The text of a reply that speaks about the connection and answers no request, if it is one."""
        return None

    def timeout_failure(self, call_ns: int) -> ReplyTimeout:
        """The failure of a request that was sent at `call_ns`, and got no reply with its id."""
        return ReplyTimeout()

    def note_stray(self, reply: Any) -> None:
        """A reply with a wrong id has come while requests were waiting."""

    def speaks_unasked(self, reply: Any) -> bool:
        """Whether this is no reply, but something that the protocol lets the server say by itself."""
        return False

    def identify(self, request_id: Any) -> int | None:
        """A request id as the number it was issued as; None when it cannot be one of ours."""
        return request_id if isinstance(request_id, int) else None

    def describe_error(self, error: RemoteProtocolError) -> str:
        """The text of the request that fails with `error`. It is a row of the error table, so it has no values."""
        return self.malformed_kind if error.reason == self.malformed_kind else f"{self.malformed_kind}: {error.reason}"

    def example(self, reply: Any) -> bytes:
        """Some bytes of a reply, for the record of a violation."""
        return redact(repr(reply)[:1024]).encode()[:256]


class CodecSession(ProtocolSession):
    """A session that is just a codec."""

    def __init__(self, codec: Codec) -> None:
        self.codec = codec
        self.receive_data = codec.receive_data  # type: ignore[method-assign]  # no frame between recv and codec

    @property
    def error(self) -> RemoteProtocolError | None:  # type: ignore[override]
        error: RemoteProtocolError | None = self.codec.error
        return error

    @property
    def error_source(self) -> Any:
        return self.codec if type(self).error is CodecSession.error else self

    def receive_eof(self) -> None:
        ended = getattr(self.codec, "receive_eof", None)
        if ended is not None:
            ended()
