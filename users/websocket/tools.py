"""Users of a tool-call server over WebSocket: hello, calls with progress and streams, list_tools, pings.

Every message's shape and request are checked, and each call ends with exactly one result. `call_tool` checks it against
`expect=`; the methods for the reference server's tools also check progress and streams. The hello is part of opening
the connection; after a disconnect the same session is opened again, with backoff.

The token is in the variable SWARMPROOF_TOKEN, or in the file that --token-file names; it is in no record.
"""

import os
import random
from collections.abc import Collection
from pathlib import Path
from typing import Any, ClassVar, NamedTuple

lazy from locust import User

from swarmproof.client.base import Client
from swarmproof.client.calls.answers import Answer
from swarmproof.client.calls.client import CallClient
from swarmproof.client.connections.hooks import PushHooks
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.recording.expectations import ANY
from swarmproof.client.recording.failures import RequestFailure, ServerError
from swarmproof.client.recording.servers_words import servers_words
from swarmproof.core.redaction.sent.collector import SENT
from swarmproof.core.text_files import open_text
from swarmproof.load import options
from swarmproof.load.options.table import TOKEN_VARIABLE
from swarmproof.protocols.calls.messages import ErrorReply, Push, Reply, as_bytes
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.tool_call import (
    MAX_CALL_BYTES,
    MAX_FRAME_BYTES,
    OVER_CAPACITY,
    TOOL_EXECUTION_ERROR,
    CallResult,
    Refused,
    ToolError,
    ToolList,
    encode_call,
    encode_list_tools,
)
from swarmproof.records.measurements.violations import PAYLOAD, SHAPE
from swarmproof.users.websocket.tools_session import OUT_OF_TURN, PING_BYTES, Gathered, ToolSession
from swarmproof.users.websocket.user import WebSocketUser

options.offer("payload_bytes", "depth", "timeout", "connect_deadline", "token_file", "engine")


class _Wanted(NamedTuple):
    """What a right answer holds. `error` is the code of a call that must fail."""

    text: str | None = None
    progress: int = 0
    chunks: tuple[str, ...] = ()
    error: str = ""


class WebSocketToolsClient(CallClient):
    """`self.client` of a `WebSocketToolsUser`. It checks every message of a call, and records failures."""

    request_type = "tools"

    def __init__(self, user: User, endpoint: Endpoint) -> None:
        self._token = read_token(options.value(user.environment.parsed_options, "token_file"))
        self.session_id = f"user-{random.getrandbits(64):016x}"
        super().__init__(user, endpoint)

    def call_tool(
        self,
        tool: str,
        arguments: dict[str, Any] | None = None,
        *,
        expect: Any = ANY,
        allow_errors: Collection[int | str] = (),
        name: str | None = None,
        answer: Answer | None = None,
    ) -> Any:
        """Call a tool and return its `outputs`. After a failure it returns None, and `last_failure` says why.

        `expect` is the text of the outputs, their list, a dict of paths and values, or a function that checks the list.
        Errors with a code in `allow_errors` do not count as failures. `name` replaces the tool in the statistics.
        With `answer`, the request lasts until that push comes, and returns its payload.
        """
        request = tool, {} if arguments is None else arguments, ANY
        if answer is not None:
            return self.perform_long(name or tool, request, answer, expect=expect, allow_errors=allow_errors)
        received = self._request(name or tool, request, 0, expect, allow_errors)
        return None if received is None else received.result.outputs

    def echo(self, text: str) -> str | None:
        """Call the tool `echo` and check that `text` comes back. Returns it, or None on failure."""
        return self._text("echo", {"text": text}, _Wanted(text))

    def add(self, a: int, b: int) -> int | None:
        """Call the tool `add` and check the sum. Returns it, or None on failure."""
        text = self._text("add", {"a": a, "b": b}, _Wanted(str(a + b)))
        return None if text is None else int(text)

    def slow(self, ms: int, progress: int = 0) -> str | None:
        """Call a tool that takes `ms` ms and sends `progress` updates. Returns its text, or None on failure."""
        text = f"{random.getrandbits(64):016x}"  # two users' calls must not be identical: those are refused
        return self._text("slow", {"ms": ms, "progress": progress, "text": text}, _Wanted(text, progress))

    def stream(self, chunks: int, text: str) -> str | None:
        """Request `chunks` chunks of `text` and check them. Returns their count as text, or None on failure."""
        unique = f"{random.getrandbits(64):016x}{text}"
        wanted = _Wanted(str(chunks), chunks=tuple(f"{number}:{unique}" for number in range(chunks)))
        return self._text("stream", {"chunks": chunks, "text": unique}, wanted)

    def fail(self) -> bool:
        """Call the tool that always fails. Returns whether it answered with the expected error code."""
        wanted = _Wanted(error=TOOL_EXECUTION_ERROR)
        return self.perform("fail", ("fail", {}, wanted)) is not None

    def list_tools(self) -> list[str] | None:
        """Return the names of the server's tools, or None on failure."""
        answer = self.perform("list_tools", None)
        return None if answer is None else [tool["name"] for tool in answer.result.tools]

    def ping(self) -> bool:
        """Send a WebSocket ping and record it as "ping". Returns whether the pong arrived."""
        return self.perform("ping", PING_BYTES) is not None

    def reconnect(self) -> None:
        """Close the connection and open a new one with the same session id."""
        self.close()
        self.connect()

    def _text(self, tool: str, arguments: dict[str, Any], wanted: _Wanted) -> str | None:
        answer = self.perform(tool, (tool, arguments, wanted))
        return None if answer is None else str(answer.result.outputs[0]["text"])

    def _session(self) -> ProtocolSession:
        return ToolSession(self.connection.endpoint, self.session_id, self._token)

    def _encode(self, request_id: int, request: Any) -> tuple[str, bytes, Any]:
        session: Any = self.connection.session
        wire_id = f"{request_id:016x}"
        if request is None:
            return wire_id, session.frame(encode_list_tools(wire_id)), None
        if request == PING_BYTES:
            return wire_id, session.ping(bytes.fromhex(wire_id)), request
        tool, arguments, wanted = request
        if SENT.is_on:
            SENT.note_data(arguments)
        session.expect(wire_id, is_reference=wanted is not ANY)
        return wire_id, session.frame(encode_call(wire_id, tool, arguments)), wanted

    def _check_result(self, name: str, answer: Any, sent: Any, expect: Any) -> RequestFailure | None:
        if isinstance(answer, (ErrorReply, Reply)):
            failure = super()._check_result(name, answer, sent, expect)
            return _classified(failure) if isinstance(failure, ServerError) else failure
        result = answer.result
        if not isinstance(result, CallResult | Refused):
            return self._malformed(name, answer.fault or RemoteProtocolError(OUT_OF_TURN), answer.text)
        if result.error is not None:
            return _classified(ServerError(result.error.message, result.error.code, result.error.details))
        outputs = answer.result.outputs
        compared = _text_of(outputs) if expect is str or isinstance(expect, str) else outputs
        return super()._check_result(name, Reply(answer.request_id, compared), sent, expect)

    def as_push(self, name: str, reply: Any) -> Push:
        return Push(name, reply.result.outputs, stream=reply.request_id)

    def _malformed(self, name: str, fault: RemoteProtocolError, text: str | bytes) -> RequestFailure:
        return self._violation(SHAPE, name, b"", as_bytes(text), str(fault), text=f"{SHAPE}: {fault.reason}")

    def _check(self, name: str, answer: Any, wanted: Any) -> RequestFailure | None:
        if wanted is ANY or type(answer) is ErrorReply:
            return self._check_result(name, answer, wanted, ANY)
        if answer.fault is not None:
            return self._malformed(name, answer.fault, answer.text)
        result = answer.result
        if isinstance(result, Refused):
            return _server_error(result.error)
        wrong = ""
        if wanted == PING_BYTES:
            wrong = "" if result is None else "a message instead of a pong"
        elif wanted is None:
            wrong = "" if isinstance(result, ToolList) else "no tool list"
        elif not isinstance(result, CallResult):
            wrong = "no call result"
        elif result.error is not None:
            if result.error.code != wanted.error:
                return _server_error(result.error)
        else:
            wrong = _wrong_result(result.outputs or [], answer.gathered, wanted)
        if not wrong:
            return None
        return self._violation(PAYLOAD, name, repr(wanted)[:256].encode(), as_bytes(answer.text), wrong)


class WebSocketToolsUser(PushHooks, WebSocketUser):
    """An abstract user for a tool-call server over WebSocket. Tasks use `self.client.call_tool`.

    The token for the server comes from `--token-file` or the variable SWARMPROOF_TOKEN.
    """

    abstract = True
    client_class: ClassVar[type[Client]] = WebSocketToolsClient
    host = "ws://127.0.0.1:8079"
    client: WebSocketToolsClient
    default_message_bytes = MAX_FRAME_BYTES
    max_sent_bytes = MAX_CALL_BYTES
    # An id, a tool's name, what makes a call unlike all others, and what JSON puts around them.
    overhead_bytes = 1024

    def configure(self, parsed_options: Any) -> None:
        self.__size_bytes: int = self.payload_bytes(parsed_options)

    def random_text(self, max_chars: int = MAX_CALL_BYTES) -> str:
        """Return a random text of `--payload-bytes` characters, but at most `max_chars`."""
        size_bytes = min(self.__size_bytes, max_chars)
        return random.randbytes((size_bytes + 1) // 2).hex()[:size_bytes]


def _server_error(error: ToolError) -> ServerError:
    failure = ServerError(error.message, error.code, error.details)
    failure.text = servers_words(error.code)
    return _classified(failure)


def _classified(failure: ServerError) -> ServerError:
    failure.is_overload = failure.code == OVER_CAPACITY
    return failure


def _text_of(outputs: list[Any]) -> str | list[Any]:
    """Return the joined texts of the outputs, or the list itself unless it consists of texts."""
    texts: list[Any] = [output.get("text") if isinstance(output, dict) else output for output in outputs]
    return "".join(texts) if texts and all(isinstance(text, str) for text in texts) else outputs


def _wrong_result(outputs: list[Any], gathered: Gathered | None, wanted: _Wanted) -> str:
    """What is wrong with a call that ended well, in words; "" when nothing is."""
    gathered = gathered or Gathered()
    if wanted.error:
        return "outputs where an error was expected"
    if outputs != [{"type": "text", "text": wanted.text}]:
        return "unexpected outputs"
    if gathered.progress != [f"{number} of {wanted.progress}" for number in range(1, wanted.progress + 1)]:
        return f"{len(gathered.progress)} progress messages, expected {wanted.progress}, numbered in order"
    if tuple(gathered.chunks) != wanted.chunks:
        return f"{len(gathered.chunks)} chunks, which differ from the {len(wanted.chunks)} expected"
    if gathered.completed != bool(wanted.chunks):
        return f"{gathered.completed} stream_complete"
    return ""


def read_token(path: str) -> str:
    """The token for hello, "" when there is none. Raises OptionMistake."""
    if not path:
        return os.environ.get(TOKEN_VARIABLE, "")
    try:
        with open_text(Path(path)) as file:
            return file.read().strip()
    except OSError as error:
        raise options.OptionMistake(f"--token-file: {path!r} cannot be read ({error})") from None
