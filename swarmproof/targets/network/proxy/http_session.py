"""The HTTP/1 exchanges of one connection, and the replies that the link puts among them. It has no sockets.

A connection is followed from its first byte, because a fault must find the next request on one that is already open.
Without a rule, every byte is passed on as soon as it arrives. What cannot be parsed is passed on too, and counted.
"""

import json
import re
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from http import HTTPStatus
from typing import Final

from swarmproof.targets.network.proxy import http_framing as framing
from swarmproof.targets.network.proxy.answers import Answers
from swarmproof.targets.network.proxy.http_framing import Body, Head, Request, Unparsable
from swarmproof.targets.network.proxy.toxics.http import STATUS, ActiveRule, HttpRule, route_of

#: With so many requests awaiting their replies, or so many bytes of injected replies, the client is not read.
MAX_PIPELINED: Final = 4096
MAX_UNSENT_BYTES: Final = 64 * 1024
_CONTINUE: Final = b"HTTP/1.1 100 Continue\r\n\r\n"
_BLANK_LINES: Final = re.compile(rb"[\r\n]*")
_PHRASES: Final = {status.value: status.phrase for status in HTTPStatus}


@dataclass(slots=True)
class _Exchange:
    request: Request
    #: The rule that selected it. If `is_local`, the service never sees the request.
    rule: ActiveRule | None = None
    is_local: bool = False
    owes_continue: bool = False
    route: str = ""


class HttpSession:
    """Feed it both directions. `from_client` returns the bytes for the server; `take_replies` has those for the client.

    `later` calls a function when a reply that is being replaced has had enough time to end. `host` replaces the `Host`
    of each request, and `prefix` is the path of the service's URL. `answers` counts for an external service.
    """

    def __init__(
        self,
        later: Callable[[Callable[[], None]], None],
        *,
        host: str = "",
        prefix: str = "",
        rules: Sequence[ActiveRule] = (),
        answers: Answers | None = None,
    ) -> None:
        self._later, self._host, self._prefix = later, host, prefix
        self._rules, self._answers = rules, answers
        #: The link has sent its last reply, and the connection is to be closed.
        self.is_closing = False
        self._exchanges: deque[_Exchange] = deque()
        self._replies = bytearray()
        self._has_server_ended = False

        self._request_head = Head()
        self._holds_head = False
        self._last: _Exchange | None = None
        #: What each direction has turned out to be, if it is not HTTP.
        self._unparsed_requests = self._unparsed_responses = ""

        self._response_head = Head()
        self._response: framing.Response | None = None
        #: Set while the service's reply is being discarded.
        self._replacement: HttpRule | None = None
        self._is_timed = self._may_be_refusal = False

    @property
    def is_transparent(self) -> bool:
        """Whether bytes may bypass it."""
        holds_bytes = self._replies or (self._holds_head and self._request_head.data)
        return bool(self._unparsed_responses) and not (self._rules or self.is_closing or holds_bytes)

    @property
    def is_full(self) -> bool:
        return len(self._exchanges) >= MAX_PIPELINED or len(self._replies) >= MAX_UNSENT_BYTES

    @property
    def owes_reply(self) -> bool:
        """Whether the client gets more, even if the server has ended."""
        return bool(self._replies) or (bool(self._exchanges) and self._exchanges[0].is_local)

    @property
    def needs_server(self) -> bool:
        """False if the link answers the latest request, and the service has replied to all earlier ones."""
        is_local = self._last is not None and self._last.is_local and not self._unparsed_requests
        has_passed_more = bool(self._request_head.data) and not self._holds_head
        return not is_local or has_passed_more or not all(one.is_local for one in self._exchanges)

    def set_rules(self, rules: Sequence[ActiveRule]) -> bytes:
        """The first rule that selects a request acts on it. Returns the bytes that need not be held any more."""
        self._rules = rules
        return b"" if rules or self._host else self._release_head()

    def take_replies(self) -> bytes:
        replies = bytes(self._replies)
        self._replies.clear()
        return replies

    # Requests.

    def from_client(self, data: bytes) -> bytes:
        passed: list[bytes] = []
        start = 0
        while start < len(data) and not self._ignores_client():
            if self._unparsed_requests:
                passed += self._release_head(), data[start:]
                self._count_unparsed(self._unparsed_requests, len(data) - start)
                break
            try:
                start = self._read_request(data, start, passed)
            except Unparsable as error:
                self._give_up_requests(str(error))
        self._answer()
        return b"".join(passed)

    def client_ended(self) -> bytes:
        """Returns the beginning of a request, if that was held."""
        if self._is_discarding():
            self._exchanges.pop()
        return self._release_head()

    def _ignores_client(self) -> bool:
        last = self._last
        has_ended = (
            last is not None and last.is_local and last.request.body.is_complete and not last.request.keeps_alive
        )
        return self.is_closing or has_ended

    def _is_discarding(self) -> bool:
        last = self._last
        is_waiting = bool(self._exchanges) and self._exchanges[-1] is last
        return last is not None and is_waiting and last.is_local and not last.request.body.is_complete

    def _read_request(self, data: bytes, start: int, passed: list[bytes]) -> int:
        """Take one part of a request. After Unparsable, everything before `start` is passed or held."""
        last, head = self._last, self._request_head
        if last is not None and not last.request.body.is_complete:
            end = last.request.body.skip(data, start)
        elif not head.data and data[start] in b"\r\n":  # some clients add a line break to a body
            end = _BLANK_LINES.match(data, start).end()  # type: ignore[union-attr]
        else:
            return self._read_request_head(data, start, passed)
        if last is None or not last.is_local:
            passed.append(data[start:end])
        return end

    def _read_request_head(self, data: bytes, start: int, passed: list[bytes]) -> int:
        head = self._request_head
        if not (earlier := head.data):
            self._holds_head = bool(self._rules or self._host)
        end, is_complete = head.add(data, start)
        try:
            request = framing.parse_request(head.data, is_complete=is_complete)
        except Unparsable:
            head.data = earlier
            raise
        if not self._holds_head:
            passed.append(data[start:end])
        if request is None:
            return end
        rule = self._select(request) if self._holds_head else None
        is_local = rule is not None and rule.rule.kind == STATUS
        route = route_of(request.method, request.path, self._prefix) if rule is not None else ""
        request = request._replace(target="")  # it may be long, and thousands of requests may be waiting
        self._last = _Exchange(request, rule, is_local, is_local and request.expects_continue, route)
        self._exchanges.append(self._last)
        whole = head.take()
        if self._answers is not None and not is_local:
            self._answers.note_request()
        if rule is not None and is_local:
            rule.note_action(route)
        elif self._holds_head:
            passed.append(framing.with_host(whole, self._host) if self._host else whole)
        return end

    def _select(self, request: Request) -> ActiveRule | None:
        if self._has_server_ended:  # the client has been sent the end of the connection
            return None
        chosen = next((one for one in self._rules if one.selects(request.method, request.path, self._prefix)), None)
        for one in self._rules:
            one.seen += 1
            one.preempted += chosen not in (None, one)
        return chosen

    def _release_head(self) -> bytes:
        held, self._holds_head = self._request_head.data if self._holds_head else b"", False
        return held

    def _give_up_requests(self, what: str) -> None:
        if self._is_discarding():  # the rest of this request must not reach the service
            assert self._last is not None
            self._last.request = self._last.request._replace(body=Body(0), keeps_alive=False)
            return
        self._unparsed_requests = what
        if not self._exchanges and not self._response_head.data:
            self._unparsed_responses = what

    # Responses.

    def from_server(self, data: bytes) -> None:
        start = 0
        while start < len(data) and not self.is_closing:
            if self._unparsed_responses:
                self._replies += data[start:]
                self._count_unparsed(self._unparsed_responses, len(data) - start)
                return
            try:
                start = self._read_response(data, start)
            except Unparsable as error:
                if self._answers is not None and self._exchanges:
                    self._answers.problem = "its reply was not HTTP/1; check the scheme and port of `url`"
                self._give_up_responses(self._unparsed_requests or str(error))
        if self._replacement is not None and not self._is_timed:
            self._is_timed, response = True, self._response
            self._later(lambda: self._stop_waiting_for(response))

    def server_ended(self) -> None:
        self._has_server_ended = True
        if self._replacement is not None:
            self._stop_waiting_for(self._response)
        elif self._may_replace():
            self._replies += self._response_head.take()

    def _may_replace(self) -> bool:
        """Whether the head of the next response is held."""
        return bool(self._exchanges) and self._exchanges[0].rule is not None

    def _read_response(self, data: bytes, start: int) -> int:
        if self._response is None:
            end = self._read_response_head(data, start)
        else:
            end = self._response.body.skip(data, start)
            if self._may_be_refusal and self._answers is not None and self._answers.is_refusal(data[start:end]):
                self._may_be_refusal = False
            if self._replacement is None:
                self._replies += data[start:end]
        if self._response is not None and self._response.body.is_complete:
            self._end_response(self._response)
        return end

    def _read_response_head(self, data: bytes, start: int) -> int:
        if not self._exchanges or self._exchanges[0].is_local:
            # Nothing was asked: a greeting, or a server's 408 before it closes an idle connection.
            raise Unparsable(framing.MALFORMED if data.startswith(b"HTTP/", start) else framing.OTHER_PROTOCOL)
        exchange, head = self._exchanges[0], self._response_head
        earlier, method = head.data, exchange.request.method
        end, is_complete = head.add(data, start)
        try:
            response = framing.parse_response(head.data, method, is_complete=is_complete)
        except Unparsable:
            head.data = earlier
            raise
        if exchange.rule is None:
            self._replies += data[start:end]
        if response is None:
            return end
        whole = head.take()
        if response.status >= 200 or response.switches:
            self._response, self._may_be_refusal = response, response.status == 400
            if self._answers is not None:
                self._answers.note_reply()
            if exchange.rule is not None and exchange.rule.is_active:
                exchange.rule.note_action(exchange.route)
                self._replacement, self._is_timed = exchange.rule.rule, False
        if exchange.rule is not None and self._replacement is None:
            self._replies += whole
        return end

    def _end_response(self, response: framing.Response) -> None:
        request = self._exchanges.popleft().request
        rule, self._response, self._replacement = self._replacement, None, None
        if rule is not None:
            self._reply(rule, request, keeps_alive=response.keeps_alive and request.keeps_alive)
        elif response.switches:
            self._give_up_responses(framing.UPGRADED)
        self._answer()

    def _stop_waiting_for(self, response: framing.Response | None) -> None:
        """An event stream never ends, so its connection cannot be used again."""
        if response is not None and response is self._response:
            self._end_response(response._replace(keeps_alive=False))

    def _give_up_responses(self, what: str) -> None:
        if self._replacement is not None:
            self._stop_waiting_for(self._response)
            return
        if any(one.is_local for one in self._exchanges):  # there is no place for their replies any more
            self.is_closing = True
        elif self._may_replace():
            self._replies += self._response_head.take()
        self._exchanges.clear()
        self._unparsed_requests = self._unparsed_responses = what

    def _answer(self) -> None:
        """Reply to the requests that the link answers itself, as far as it is their turn and they are complete."""
        while self._exchanges and (exchange := self._exchanges[0]).is_local and exchange.rule is not None:
            if exchange.owes_continue:  # otherwise the client may or may not send the body
                self._replies += _CONTINUE
                exchange.owes_continue = False
            if not exchange.request.body.is_complete:
                return
            self._exchanges.popleft()
            keeps_alive = exchange.request.keeps_alive and not self._has_server_ended
            self._reply(exchange.rule.rule, exchange.request, keeps_alive=keeps_alive)

    def _reply(self, rule: HttpRule, request: Request, *, keeps_alive: bool) -> None:
        body = json.dumps({"error": f"status {rule.status} was injected by swarmproof"}).encode()
        lines = [
            f"HTTP/1.1 {rule.status} {_PHRASES.get(rule.status, 'Error')}",
            "Content-Type: application/json",
            f"Content-Length: {len(body)}",
            "Cache-Control: no-store",
            f"Swarmproof-Fault: {rule.kind}",
            *([] if rule.retry_after is None else [f"Retry-After: {rule.retry_after}"]),
            f"Connection: {'keep-alive' if keeps_alive else 'close'}",
        ]
        self._replies += "\r\n".join([*lines, "", ""]).encode() + (b"" if request.method == "HEAD" else body)
        if not keeps_alive:
            self.is_closing = True
            self._exchanges.clear()

    def _count_unparsed(self, what: str, size_bytes: int) -> None:
        for rule in self._rules:
            rule.unparsed[what] += size_bytes
