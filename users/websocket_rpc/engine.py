"""RPC calls in the engine.

What a server may answer to a call is not given to the byte (spaces and the order of members are its own), but most
servers write all their replies alike. So the first replies on a connection are decoded, the server's form of writing
is learned from them (`protocols.rpc_forms`), and then `echo` and `add` are foretold as an echo server's replies are.
Other methods and mixed batches are decoded, as are all replies once a prediction fails. A server that answers in
another order is read as a map: nearly all its replies are one plain text frame with a JSON object that says what was
expected, which is compared here. Any other goes to the session and the client's check, which say what is wrong.
"""

import random
from functools import lru_cache
from typing import Any, Final

import orjson

from swarmproof.client.engine.descriptors import RECV_BYTES
from swarmproof.client.engine.fast_path import FastPath, Times
from swarmproof.client.engine.state import Columns, EngineRequest
from swarmproof.client.engine.stream import StreamConnection
from swarmproof.client.payloads import POOL_BYTES, STRIDE, shared_cursor, text_pool
from swarmproof.client.recording.statistics import Tally
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.json_text import MAX_DEPTH, load_json
from swarmproof.protocols.rpc import Dialect, RequestWriter, RpcReply, decode_reply
from swarmproof.protocols.rpc_forms import ReplyForm, learn_form
from swarmproof.protocols.websocket import CLIENT_FRAMES, FIN_TEXT, plain_message_at, plain_messages, unmasked_frame
from swarmproof.users.websocket_rpc.checks import is_correct

# Forms are remembered: nobody writes so much around a result but to fill our memory.
_MAX_FORM_BYTES: Final = 4_096
_MAX_NUMBER: Final = 1_000_000_000
# Calls drawn in advance, gone through again and again: the mix is that of the weights.
_DRAWN_CALLS: Final = 4_096
_NOTHING_FORETOLD: Final = object()
# Each level of JSON takes two brackets: so few bytes around an echoed text cannot be nested too deeply.
_SHALLOW_BYTES: Final = 2 * MAX_DEPTH
# Of a reply with a result: the member that it must have beside `id` and `result`, its value, and the one it must lack.
_SHAPES: Final = {"call": ("error", None, "jsonrpc"), "jsonrpc": ("jsonrpc", "2.0", "error")}

# How a server may write its results: as JSON libraries do, compact or with spaces.
_ECHO: Final = b'{"message":"%b","number":%d}'
_PARAMS: Final = {"echo": _ECHO, "add": b'{"a":%d,"b":%d}'}
_RESULTS: Final = {
    "echo": (_ECHO, b'{"message": "%b", "number": %d}'),
    "add": (b'{"result":%d}', b'{"result": %d}'),
}

#: Of each request under way: its method, id, the values in its params, those in its result, and its reply's bytes.
Note = tuple[str, bytes, tuple[Any, ...], tuple[Any, ...], int]
#: By method: how the server at the other end of a connection writes its replies.
Forms = dict[str, ReplyForm]


@lru_cache(maxsize=4)
def _drawn_calls(mix: tuple[tuple[str, int], ...]) -> list[str]:
    """Methods in the order in which they are called, by all connections together."""
    methods, weights = zip(*mix, strict=True)
    drawn = [*methods, *random.choices(methods, weights, k=_DRAWN_CALLS)]
    random.shuffle(drawn)
    return drawn


@lru_cache(maxsize=64)
def _shared_forms(forms: frozenset[tuple[str, ReplyForm]]) -> Forms:
    """The one dictionary of these forms, for all connections to servers that write alike."""
    return dict(forms)


_NO_FORMS: Final = _shared_forms(frozenset())


class WebSocketRpcFastPath(FastPath):
    """Calls drawn from `mix`, in one of the dialects."""

    __slots__ = (
        "_adds",
        "_at",
        "_cursor",
        "_dialect",
        "_drawn",
        "_forms",
        "_frame",
        "_max_sizes",
        "_notes",
        "_pool",
        "_text_bytes",
        "_texts",
        "_to_learn",
        "writers",
    )

    def __init__(
        self, columns: Columns, mix: tuple[tuple[str, int], ...], dialect: Dialect, text_bytes: int, *tallies: Tally
    ) -> None:
        super().__init__(columns)
        self.spare_bytes = RECV_BYTES
        self._dialect: Dialect = dialect
        self._max_sizes = columns.numbers()
        self._to_learn: list[tuple[str, ...]] = columns.objects(())  # methods that have had no reply yet
        self._drawn = _drawn_calls(mix)
        self._at = random.randrange(len(self._drawn))
        self._forms: list[Forms] = columns.objects(_NO_FORMS)
        self._notes: list[list[Note]] = columns.objects([])  # of the requests that were made last
        self._adds = {method: tally.adding for (method, _), tally in zip(mix, tallies, strict=True)}
        self.writers = {method: RequestWriter(method, dialect) for method, _ in mix}
        self._texts = {method: writer.form(_PARAMS.get(method, b"{}")) for method, writer in self.writers.items()}
        self._frame = CLIENT_FRAMES.frame
        self._text_bytes = text_bytes
        self._pool = text_pool(text_bytes)
        self._cursor = shared_cursor(text_bytes)

    def opened(self, fd: int, connection: Any) -> None:
        self._forms[fd] = _NO_FORMS
        self._to_learn[fd] = tuple(method for method in _RESULTS if method in self._texts)
        self._max_sizes[fd] = connection.session._ws.max_size

    def decode(self, fd: int, data: bytes, start: int, notes: Any, first: int) -> tuple[int, int]:
        mark, mark_value, forbidden = _SHAPES[self._dialect]
        max_size, count, end = self._max_sizes[fd], 0, start
        try:
            for method, digits, values, expected, _ in (notes or self._notes[fd])[first:]:
                found = plain_message_at(data, end, FIN_TEXT, max_size)
                if found is None:
                    break
                text = found[0]
                if method in _RESULTS:
                    around = len(text) - self._text_bytes if method == "echo" else len(text)
                    message: Any = orjson.loads(text) if around <= _SHALLOW_BYTES else load_json(text)
                    result = message["result"]
                    if method == "echo":
                        right = result == {"message": values[0].decode(), "number": values[1]}
                    else:
                        right = type(result["result"]) is int and result["result"] == expected[0]
                    if not right or message["id"] != digits.decode():
                        break
                    if message[mark] != mark_value or forbidden in message:
                        break
                    if method in self._to_learn[fd]:
                        self._learn(fd, method, learn_form(text, digits, _RESULTS[method], expected, self._dialect))
                else:
                    reply = decode_reply(text, self._dialect)
                    if type(reply) is not RpcReply or reply.id != digits.decode() or not is_correct(method, {}, reply):
                        break
                count += 1
                end = found[1]
        except ValueError, KeyError, TypeError, RemoteProtocolError:
            pass  # the session says what is wrong
        due = self._due[fd]
        if due and data[start:end] not in due:  # correct, but written differently: predicting is wasted on this server
            self._forms[fd] = _NO_FORMS
        return count, end

    def _learn(self, fd: int, method: str, form: ReplyForm | None) -> None:
        self._to_learn[fd] = tuple(other for other in self._to_learn[fd] if other != method)
        if form is not None and len(form.text) <= _MAX_FORM_BYTES:
            self._forms[fd] = _shared_forms(frozenset({**self._forms[fd], method: form}.items()))

    def make(self, fd: int, count: int) -> tuple[bytes, bytes]:
        if count == 1:
            out, due, note = self._make_one(fd, self._forms[fd])
            self._notes[fd] = [note]
            return out, due
        # A batch is predicted as a whole or not at all.
        forms = self._forms[fd] if len(self._forms[fd]) == len(self._texts) else _NO_FORMS
        outs, dues, notes = zip(*[self._make_one(fd, forms) for _ in range(count)], strict=True)
        self._notes[fd] = list(notes)
        return b"".join(outs), b"".join(dues)

    def notes(self, fd: int, count: int) -> list[Note]:
        return self._notes[fd]

    def _make_one(self, fd: int, forms: Forms) -> tuple[bytes, bytes, Note]:
        self._ids[fd] = number = (self._ids[fd] + self._id_step) & self._id_mask
        digits = b"%016x" % number
        method, values, result = self.draw()
        out = self._frame(FIN_TEXT, self._texts[method] % (digits, *values))
        form = forms.get(method)
        if form is None:
            return out, b"", (method, digits, values, result, 0)
        due = unmasked_frame(FIN_TEXT, form.text % ((digits, *result) if form.id_first else (*result, digits)))
        return out, due, (method, digits, values, result, len(due))

    def draw(self) -> tuple[str, tuple[Any, ...], tuple[Any, ...]]:
        """The next call: its method, the values in its params, and those in its result."""
        at = self._at
        self._at = at + 1 if at + 1 < len(self._drawn) else 0
        method = self._drawn[at]
        if method == "echo":
            shared = self._cursor
            shared.at = place = (shared.at + STRIDE) % POOL_BYTES
            values = (self._pool[place : place + self._text_bytes], int(random.random() * _MAX_NUMBER))
            return method, values, values
        if method == "add":
            a, b = int((random.random() - 0.5) * _MAX_NUMBER), int((random.random() - 0.5) * _MAX_NUMBER)
            return method, (a, b), (a + b,)
        return method, (), ()

    def record(self, fd: int, notes: Any, count: int, times: Times) -> None:
        if count == 1:
            self._adds[notes[0][0]](*times, 1)
            return
        methods = [note[0] for note in notes]
        for method in set(methods):
            self._adds[method](*times, methods.count(method))

    def renew(self, fd: int, return_ns: int) -> bytes:
        if self._sizes[fd] != 1:
            return super().renew(fd, return_ns)
        self._adds[self._notes[fd][0][0]](self._intended_ns[fd], self._call_ns[fd], return_ns, 1)
        self._intended_ns[fd] = return_ns
        out, self._due[fd], note = self._make_one(fd, self._forms[fd])
        self._notes[fd] = [note]
        return out


class WebSocketRpcEngineConnection(StreamConnection):
    """The user's mix of echo, add, get_time and error_test."""

    __slots__ = ("_is_plain", "_shape", "_ws")

    _fast_path: WebSocketRpcFastPath

    first_name = "echo"

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._fast_path = self.find_fast_path()
        self._shape = _SHAPES[self.client.dialect]
        self.streams = not self.client.has_own_checks
        self._is_plain = False

    def find_fast_path(self) -> Any:
        mix = tuple(self.client.user.engine_mix.items())
        tallies = [self.tally(method, 0) for method, _ in mix]
        text_bytes: int = self.client.user.chosen_payload_bytes
        return self._columns.fast_path_of(WebSocketRpcFastPath, mix, self.client.dialect, text_bytes, *tallies)

    def opened(self) -> None:
        super().opened()
        session: Any = self.session
        self._ws = session._ws
        self._is_plain = True

    # -- the stream ----------------------------------------------------------------------------------------------

    def whole(self, matched_bytes: int) -> int:
        number = 0
        for note in self._notes:
            matched_bytes -= note[4]
            if matched_bytes < 0:
                break
            number += 1
        return number

    def start_of(self, place: int) -> int:
        return sum(note[4] for note in self._notes[:place])

    def unmake(self, due: bytes, notes: Any) -> list[EngineRequest]:
        self._is_plain = self.at_boundary()  # the parser may know of a reply that has begun
        seen = self.client.dialects_seen
        seen.chosen |= self.has_answered and not seen.other  # the session has not seen the streamed replies
        requests = []
        for method, digits, values, _, _ in notes:
            request = self._request(method, values, 0)
            request.request_id, request.expected = digits.decode(), request.what[1]
            requests.append(request)
        return requests

    def at_boundary(self) -> bool:
        return bool(self._ws.between_messages)

    # -- the map: requests ---------------------------------------------------------------------------------------

    def next_request(self, intended_ns: int) -> EngineRequest:
        method, values, _ = self._fast_path.draw()
        return self._request(method, values, intended_ns)

    def _request(self, method: str, values: tuple[Any, ...], intended_ns: int) -> EngineRequest:
        params = _params(method, values)
        request = EngineRequest(method, (method, params), 0, intended_ns)
        if method == "echo":
            request.foretold = params
        elif method == "add":
            request.foretold = {"result": params["a"] + params["b"]}
        else:
            request.foretold = _NOTHING_FORETOLD
        return request

    def encode(self, request: EngineRequest) -> tuple[Any, bytes, Any]:
        wire_id = f"{self.next_id():016x}"
        method, params = request.what
        text = self._fast_path.writers[method].encode(wire_id.encode(), orjson.dumps(params))
        return wire_id, self._ws.frame(FIN_TEXT, text), params

    # -- the map: replies ----------------------------------------------------------------------------------------

    def receive_apart(self, data: bytes) -> bytes:
        texts = plain_messages(data, FIN_TEXT, self._ws.max_size) if self._is_plain and self.streams else None
        if texts is None:
            out = super().receive_apart(data)
            self._is_plain = self._ws.between_messages
            return out
        pending: dict[Any, Any] = self._pending
        mark, mark_value, forbidden = self._shape
        oldest = next(iter(pending), None)
        good, others = [], []
        for text in texts:
            try:
                message = orjson.loads(text)
                request = pending.get(message["id"])
                if oldest is not None:
                    self._reorders = self._reorders or (request is not None and request.request_id != oldest)
                    oldest = None  # the first reply tells
                result = message["result"]
                if (
                    type(request) is EngineRequest
                    and message[mark] == mark_value
                    and forbidden not in message
                    and (len(message) == 3 or len(text) <= _SHALLOW_BYTES or load_json(text))  # raises if too deep
                    and result == request.foretold
                    and (request.name != "add" or type(result["result"]) is int)
                ):
                    del pending[request.request_id]
                    good.append(request)
                    continue
            except ValueError, KeyError, TypeError, IndexError:
                pass  # whatever it is, the session knows
            others.append(text)
        now_ns = self._now()
        if good:
            self.client.dialects_seen.chosen = True
            self._count(good, now_ns)
            self.note_served(good[0].first_call_ns, now_ns)
            self._answered_call_ns = good[-1].call_ns
            if self.slots.is_instant:
                self.slots.ready += [(now_ns, None)] * len(good)
            else:
                self.slots.free(len(good), now_ns)
        if others:
            return self._receive_others(others)
        return self._outgoing()

    def _count(self, good: list[Any], now_ns: int) -> None:
        """As `succeeded` for each; those that were sent together are counted together."""
        if self._breaker is not None:
            for request in good:
                self.told_breaker(1, request.caller)
        first, places = good[0], 0
        for request in good:
            times = (request.intended_ns, request.first_call_ns, request.name)
            if times == (first.intended_ns, first.first_call_ns, first.name):
                places += 1
                continue
            if places:
                self._count_together(first, places, now_ns)
            first, places = request, 1
        self._count_together(first, places, now_ns)

    def _count_together(self, first: Any, places: int, now_ns: int) -> None:
        return_ns = max(now_ns, first.call_ns)
        self.tally(first.name, 0).add(first.intended_ns, first.first_call_ns, return_ns, places)

    def _receive_others(self, texts: list[bytes]) -> bytes:
        """Text frames that are not the plain good case, as the parser would have given them."""
        for text in texts:
            # Framed again, for the parser: it also checks that they are UTF-8.
            replies = self._receive(unmasked_frame(FIN_TEXT, text))
            if replies:
                self._settle(replies, self._now())
            if not self.is_open:
                return b""
            if self.session.error is not None:
                self._break_malformed(self.session.error)
                return b""
        return self.session.output() + self._outgoing()


def _params(method: str, values: tuple[Any, ...]) -> dict[str, Any]:
    if method == "echo":
        text, number = values
        return {"message": text.decode(), "number": number}
    return dict(zip("ab", values, strict=False))
