"""`self.client`: Locust's FastHttpSession on the connection core.

`request` itself handles the common case, a successful exchange on an idle connection, with few calls and objects.
Connecting, pipelining, redirects, retries, streams and failures branch off it into a `Trip`.
"""

from collections.abc import Callable, Mapping
from functools import partial
from time import monotonic_ns
from typing import Any, Final, NamedTuple

from gevent import Timeout, getcurrent
from geventhttpclient.header import Headers

from swarmproof.client.connections.call import PendingCall
from swarmproof.client.recording.failures import ConnectFailed, ConnectionLost, ReplyTimeout, RequestFailure
from swarmproof.load.locust_adapter.http_clients.diversions import destination_of, with_passed_pages, with_related_page
from swarmproof.load.locust_adapter.http_clients.session_calls import INTERCEPTORS, intercept, note_response
from swarmproof.load.tracking.call_log import LISTENERS, OBSERVERS, log_for
from swarmproof.load.tracking.hidden_failures import IDLE_FROM_NS, observe_resend
from swarmproof.load.tracking.latest_reply import LATEST_REPLY
from swarmproof.load.tracking.redirect_steps import FOLLOWING, count_step
from swarmproof.load.tracking.stream_life import never_began
from swarmproof.load.tracking.user_life import count_redirect
from swarmproof.records.histories.attempts import READING
from swarmproof.records.service.control_counts import control_counts
from swarmproof.users.http.checks import judge
from swarmproof.users.http.expect import check_form, names_status
from swarmproof.users.http.failures import BadUrl, Malformed
from swarmproof.users.http.ids import owner
from swarmproof.users.http.messages.decoding import decode
from swarmproof.users.http.messages.encoder import (
    NO_BODY,
    Fields,
    Template,
    basic_auth,
    body_of,
    with_params,
)
from swarmproof.users.http.messages.reader import ParsedResponse
from swarmproof.users.http.recording import HttpRecording
from swarmproof.users.http.refusals import refuse
from swarmproof.users.http.reports import RequestReport
from swarmproof.users.http.response import Response, ResponseContextManager, StreamedContextManager, StreamedResponse
from swarmproof.users.http.session_state import SessionState
from swarmproof.users.http.transport.attempts import exchange_observed, log_unless_skipped, wants_decision
from swarmproof.users.http.transport.connecting import unfinished_ns
from swarmproof.users.http.transport.connection import NotTaken
from swarmproof.users.http.transport.round_trips import REPEATABLE, Trip, may_repeat

_BREAKER_OPEN: Final = "refused by the circuit breaker"
#: The keyword with which `intercept` enters `request` again.
_INTERCEPTED: Final = "is intercepted"


class Manner(NamedTuple):
    """How a request is recorded, and what is expected of its response. Without `recording` it is not recorded."""

    recording: HttpRecording | None
    name: str
    is_caught: bool = False
    context: Mapping[str, Any] | None = None
    expect: Any = None


class FastHttpSession(SessionState):
    """`self.client` of a `FastHttpUser`: sends HTTP requests, checks the responses and records them.

    Each user has one session with its own cookies (`cookiejar`). `headers` are added to all its requests. `auth` can be
    set to (user, password) for basic authentication.
    """

    def get(
        self, url: str, name: str | None = None, catch_response: bool = False, *, headers: Any = None, **arguments: Any
    ) -> Any:
        """Send a GET request and return its `Response`. See `request` for the arguments."""
        # Forwarding keywords is slow, but scripts that wrap `request` expect them.
        if not arguments and getattr(self.request, "__func__", None) is _REQUEST:
            return _REQUEST(self, "GET", url, name, None, catch_response, False, headers)
        return self.request("GET", url, **_given(arguments, name, catch_response, headers))

    def post(
        self,
        url: str,
        data: Any = None,
        json: Any = None,
        *,
        name: str | None = None,
        catch_response: bool = False,
        headers: Any = None,
        **arguments: Any,
    ) -> Any:
        """Send a POST request and return its `Response`. See `request` for the arguments."""
        if not arguments and getattr(self.request, "__func__", None) is _REQUEST:
            return _REQUEST(self, "POST", url, name, data, catch_response, False, headers, None, json)
        return self.request("POST", url, data=data, json=json, **_given(arguments, name, catch_response, headers))

    def request(  # noqa: PLR0917  # Locust's signature
        self,
        method: str,
        url: str | bytes,
        name: str | None = None,
        data: Any = None,
        catch_response: bool = False,
        stream: bool = False,
        headers: Mapping[str, Any] | None = None,
        auth: tuple[str | bytes, str | bytes] | None = None,
        json: Any = None,
        allow_redirects: bool = True,
        context: Mapping[str, Any] | None = None,
        *,
        params: Any = None,
        files: Any = None,
        expect: Any = None,
        max_redirects: int | None = None,
        max_retries: int | None = None,
        **others: Any,
    ) -> Any:
        """Send a request, record it and return its `Response`. `url` is absolute, or a path on the user's host.

            name            its name in the statistics; by default the URL as given
            data            the body: text, bytes, a file, an iterable, or a dict or pairs for a form
            json, files     a JSON body, if there is no `data`; files for a multipart body
            params          query parameters to add to the URL
            auth            (user, password) for basic authentication
            catch_response  decide the outcome in a with-block, with `response.success()` or `response.failure()`
            stream          return after the headers, and read the body as it arrives
            context         values to add to the context of Locust's request event
            expect          a status, a set of them, JSON fields by path, a function of the response, or a tuple

        `headers` are added to the session's. With `allow_redirects=False`, a redirect is returned instead of followed.
        `max_redirects` and `max_retries` override the user's attributes for this request.

        A failure is recorded and stored in `response.error`, not raised. Without a response, `status_code` is 0. A
        status of 400 or above fails unless it is expected. A mismatch with `expect` also makes the run invalid, except
        for 429, 500, 502, 503 and 504. Raises TypeError for unsupported arguments, such as `timeout`.
        """
        log = None  # set if a log needs the response, and not only the attempts
        is_wanted = LISTENERS and (method not in READING or INTERCEPTORS or OBSERVERS)
        if is_wanted:
            if INTERCEPTORS and not others.pop(_INTERCEPTED, False):
                given: dict[str, Any] = dict(
                    others, method=method, url=url, name=name, data=data, catch_response=catch_response, stream=stream,
                    headers=headers, auth=auth, json=json, allow_redirects=allow_redirects, context=context,
                    params=params, files=files, expect=expect, max_redirects=max_redirects, max_retries=max_retries,
                )  # fmt: skip
                repeated: dict[str, Any] = given | {_INTERCEPTED: True}
                return intercept(self, given, partial(_REQUEST, self, **repeated))
            log = OBSERVERS.get(getcurrent()) if OBSERVERS else None
            if log is None and catch_response and (INTERCEPTORS or wants_decision(method, name or url)):
                log = log_for(method)
            before = None if log is None else log.last
        if others:
            refuse(others)
        if expect is not None and type(expect) is not int:
            check_form(expect)
        if self.headers:
            headers = {**self.headers, **(headers or {})}
        if type(url) is not str and isinstance(url, bytes):  # a failing `isinstance` is slow
            url = url.decode()
        body = NO_BODY if data is None and json is None and files is None else body_of(data, json, files)
        recording = self._recordings.get(method) or self._recording(method)
        name = name or self.request_name or url
        encoder, pace = self.encoder, self.pace
        outcome: ParsedResponse | RequestFailure | None = None
        try:
            whole_url = url if params is None else with_params(url, params)
            authorization = basic_auth(*auth) if auth else self._auth_header
            template = encoder.template(method, whole_url, headers, body.defaults, authorization)
        except BadUrl as failure:
            template, outcome = self._nowhere(method, url), failure
        intended_ns = pace.intended()
        if log is not None and self.departures is not None:
            self.departures.give_way()  # only now, because other tasks may change the script's arguments
        if recording.breaker is not None and recording.refuses(name):
            pace.refused()
            refused = self._without_answer(Trip(template, body), RequestFailure(_BREAKER_OPEN))
            return self._tell(Manner(None, name, catch_response, context), (0, 0, 0), refused)

        recording.control.sent += 1
        address = template.address
        server = self._home if address is self._home_address or address is None else self._pool.to(address)
        free, connection = server.free, None
        if free and (template.method not in REPEATABLE or intended_ns - free[-1].call.return_ns >= IDLE_FROM_NS):
            free[-1].close_if_stale(template.method in REPEATABLE)
        if free and free[-1].is_open and self._pool.depth == 1 and not (stream or outcome or template.method == "HEAD"):
            connection = free.pop()
            call = connection.call
            call.call_ns = call.first_byte_ns = call.return_ns = 0  # in case encoding raises
            try:
                request_id = connection.next_id()
                sent = encoder.write(template, body.data, self._cookies, request_id)
                if is_wanted and (wire_log := log if log and log.in_block else log_unless_skipped(method, name)):
                    attempt = wire_log.begin_encoded(template.method, template.url, name, body.data, sent)
                    outcome = exchange_observed(wire_log, attempt, connection, request_id, sent, call)
                else:
                    outcome = connection.exchange(request_id, sent, call)
            except RequestFailure as failure:
                was_stale = isinstance(failure, ConnectionLost) and connection.was_used
                outcome = None if was_stale and may_repeat(connection, template) else failure
            except BaseException as error:
                connection.drop()  # its user is stopped, or has a timeout of its own: what comes next is nobody's
                times = intended_ns, call.call_ns, call.return_ns
                recording.raised(name, times, error, self._first_byte_ns(call, error))
                raise
            finally:
                call.reply = None  # an idle connection must not keep a body alive
                if server.waiting:
                    server.give(connection)
                else:
                    free.append(connection)

            if type(outcome) is ParsedResponse:
                head = outcome.head
                content: bytes | None = outcome.body
                if expect is not None and (type(expect) is not int or expect != head.status):
                    content = None
                elif not head.is_plain or (head.echoes and not outcome.echoed):
                    content = self._accept(template, outcome)
                if content is not None:
                    call_ns, return_ns = call.call_ns, call.return_ns
                    response: Any = ResponseContextManager() if catch_response else Response()
                    response.request_template = template
                    response.parsed_head = head
                    response.received_data = content
                    response.elapsed_ns = first_byte_ns = return_ns - call_ns
                    if call.first_byte_ns:
                        first_byte_ns = call.first_byte_ns - call_ns
                    response.first_byte_ns = first_byte_ns
                    response.sent_body = body
                    response.sent_data = sent
                    if log is not None:
                        note_response(log, before, response, catch_response, stream)
                    if (log is not None or not head.is_plain) and self.departures is not None:
                        try:
                            self.departures.give_way()  # a plain exchange has too little code to gain from it
                        except BaseException as error:  # its user is stopped
                            recording.raised(name, (intended_ns, call_ns, return_ns), error, is_answered=True)
                            raise
                    pace.returned(return_ns, greenlet := getcurrent())
                    keep = LATEST_REPLY.keep  # calling a slot like a method is slower
                    keep((greenlet, method, name, call_ns, response))
                    if not catch_response:
                        if recording.count(
                            name, intended_ns, call_ns, return_ns, len(content), first_byte_ns, response, greenlet
                        ):
                            return response
                    elif not context and recording.listeners == recording.locust_alone:
                        response.unreported = recording, name, intended_ns, call_ns, return_ns, len(content), self.user
                        control_counts.withheld += 1
                        return response
                    manner = Manner(recording, name, catch_response, context)
                    return self._tell(manner, (intended_ns, call_ns, return_ns), response)

        trip = Trip(template, body)
        if connection is not None:
            trip.note(connection, connection.call, type(outcome) is ParsedResponse)
            trip.sent = sent if trip.call_ns else b""
            if outcome is None and not isinstance(connection.call.error, NotTaken):
                trip.resend_after_close(connection)
        trip.streams, trip.name = stream, name
        if allow_redirects:
            trip.redirects = self._max_redirects if max_redirects is None else max_redirects
        trip.retries = self._max_retries if max_retries is None else max_retries
        note = None if log is None else partial(note_response, log, before)
        fields = recording, name, catch_response, context, expect  # `Manner()` would cost a Python frame
        return self._conclude(tuple.__new__(Manner, fields), intended_ns, trip, outcome, note)

    def _accept(self, template: Template, answer: ParsedResponse) -> bytes | None:
        """Store the cookies of a successful response and return its decoded body. None: it needs `_conclude`."""
        head, content = answer.head, answer.body
        if head.status >= 400 or head.location:
            return None
        if head.echoes and not answer.echoed and owner(head.echoes, template.fields.own_ids, template.tag)[0]:
            return None
        if head.encoding:
            try:
                content = decode(content, head.encoding, self._pool.terms.most_body_bytes)
            except RequestFailure:
                return None
        if head.sets_cookies:
            self._cookies.receive(template.url, head)
        return content

    def _conclude(
        self,
        manner: Manner,
        intended_ns: int,
        trip: Trip,
        begun: ParsedResponse | RequestFailure | None,
        note: Callable[..., None] | None = None,
    ) -> Any:
        """Complete the request, with its redirects and retries, and record it.

        `begun` is its first attempt, if any. `note` is `note_response` with its first two arguments.
        """
        recording = manner.recording
        assert recording is not None
        response: Response | None = None
        failure: RequestFailure | None = None
        try:
            response = self._response(trip, self._trips.make(trip, begun))
        except RequestFailure as caught:
            failure = caught
        except BaseException as error:
            times = intended_ns, trip.call_ns, trip.return_ns
            recording.raised(manner.name, times, error, self._first_byte_ns(trip, error))
            if trip.streams and isinstance(error, Timeout):
                never_began(recording.operation(manner.name), intended_ns, monotonic_ns(), is_timeout=True)
            raise
        finally:
            if trip.history and (step := FOLLOWING.pop(getcurrent(), None)):
                status = response.status_code if response is not None else None if failure is None else 0
                if end := step.end(status):
                    count_step(recording.operation(manner.name), step, end)
            for why in trip.resends:
                observe_resend(recording.operation(manner.name), why)
        return_ns = trip.return_ns or monotonic_ns()
        self.pace.returned(return_ns)
        if response is None:
            assert failure is not None
            response = self._without_answer(trip, failure)
            response.first_byte_ns = self._first_byte_ns(trip, failure)
            if isinstance(failure, ConnectFailed):
                try:
                    self.pace.refused()  # a user without think time would do nothing but knock
                except BaseException as error:  # its user is stopped during that pause
                    recording.raised(manner.name, (intended_ns, trip.call_ns, trip.return_ns), error)
                    raise
            elif isinstance(failure, Malformed):
                recording.violation(
                    failure.kind,
                    manner.name,
                    failure.detail,
                    request_id=trip.request_id,
                    connection=trip.label,
                    got=failure.got,
                )
        if note is not None:
            note(response, manner.is_caught, trip.streams)
        if failure is None:
            response.error = judge(recording, manner.name, response, trip, manner.expect)
            if trip.answer and ((location := trip.answer.head.location) or trip.history):
                asked, reached = trip.template, location or trip.last[0].url
                response.diverted_to = destination_of(asked.url, reached, is_read=asked.method == "GET")
                if asked.method != "GET":
                    if len(trip.history) + bool(location) > 1:
                        passed = [step.url for step, _ in trip.history[1:]] + [trip.last[0].url] * bool(location)
                        response.diverted_to = with_passed_pages(response.diverted_to, asked.url, passed)
                    status = (trip.answer if location else trip.history[-1][1]).head.status
                    response.diverted_to = with_related_page(response.diverted_to, asked.url, reached, status)
                if response.diverted_to and 300 <= response.status_code < 400 and names_status(manner.expect):
                    response.diverted_to = response.diverted_to._replace(is_expected=response.error is None)
        response.sent_data = trip.sent
        if trip.streams and response.error is not None and not (response.is_streamed and response.ok):
            is_timeout = isinstance(failure, ReplyTimeout)
            never_began(recording.operation(manner.name), intended_ns, return_ns, is_timeout=is_timeout)
        return self._tell(manner, (intended_ns, trip.call_ns or intended_ns, return_ns), response)

    def _first_byte_ns(self, sent: PendingCall | Trip, error: BaseException) -> int:
        """Return the time to the first byte of a request that `error` has ended."""
        if sent.first_byte_ns:
            return sent.first_byte_ns - sent.call_ns
        return unfinished_ns(sent.call_ns, error)

    def _tell(self, manner: Manner, times: tuple[int, int, int], response: Response) -> Any:
        """Record the request and return its response. With `catch_response`, it is recorded when its block ends."""
        recording, name, is_caught, context, _ = manner
        caught: Any = response
        if is_caught:
            control_counts.withheld += 1
            control_counts.withheld_errors += response.error is not None
        if recording:
            kept = None if response.is_streamed else response
            LATEST_REPLY.keep((getcurrent(), recording.request_type, name, times[1], kept))
        if recording and response.error is None and type(response) is Response:
            if not is_caught:
                if response.diverted_to and recording.is_quiet:  # otherwise the report counts it
                    count_redirect(recording.operation(name), response.asked_url, response.diverted_to, response, times)
                if recording.count(name, *times, response.length, response.first_byte_ns, response):
                    return response
            elif not (context or response.diverted_to) and recording.is_quiet:
                caught.__class__ = ResponseContextManager
                caught.unreported = recording, name, *times, response.length, self.user
                return caught
        of_user = self.user.context
        if is_caught and recording is not None and not recording.is_quiet:
            of_user = dict(of_user()).copy  # as it is now: the with-block may change it
        report = RequestReport(recording, name, times, partial(_both, of_user, context) if context else of_user)
        if isinstance(response, StreamedResponse):
            response.report_failure_to(report)
        if not is_caught:
            report.send(response, response.error)
            return response
        if isinstance(response, StreamedResponse):
            caught.__class__ = StreamedContextManager
        elif type(response) is Response:
            caught.__class__ = ResponseContextManager
        caught.request_report = report
        return caught

    def _response(self, trip: Trip, answer: ParsedResponse) -> Response:
        head, elapsed_ns = answer.head, trip.return_ns - trip.call_ns
        template, sent_body = trip.last
        response: Response
        if answer.stream is not None:
            response = streamed = StreamedResponse.of(template, head, None, 0, elapsed_ns)
            streamed.body_stream = answer.stream
        else:
            most_bytes = self._pool.terms.most_body_bytes
            body = decode(answer.body, head.encoding, most_bytes) if head.encoding else answer.body
            response = Response.of(template, head, body, 0, elapsed_ns)
        response.sent_body, response.first_byte_ns = sent_body, trip.first_byte_ns - trip.call_ns
        if trip.history:
            response.earlier_hops = trip.history, trip.body
        return response

    def _nowhere(self, method: str, url: str) -> Template:
        """Return a placeholder template, without an address, for a request whose URL is invalid."""
        return Template(method, self.encoder.full_url(url), None, b"", Fields(b"", Headers()))

    @staticmethod
    def _without_answer(trip: Trip, failure: RequestFailure) -> Response:
        """Return the `Response` of a request that got none: its status is 0, and `error` is the failure."""
        response = Response.of(trip.last[0], None, None, 0, 0)
        response.sent_body, response.error = trip.last[1], failure
        if trip.history:
            response.earlier_hops = trip.history, trip.body
        return response


def _given(arguments: dict[str, Any], name: str | None, catch_response: bool, headers: Any) -> dict[str, Any]:
    """Add `name`, `catch_response` and `headers` to `arguments`, if the script passed them."""
    if name is not None:
        arguments["name"] = name
    if catch_response:
        arguments["catch_response"] = True
    if headers is not None:
        arguments["headers"] = headers
    return arguments


def _both(of_user: Callable[[], dict[str, Any]], given: Mapping[str, Any]) -> dict[str, Any]:
    """Return a request's context: the user's, updated with the request's `context=`."""
    return {**of_user(), **given}


_REQUEST: Final = FastHttpSession.request
