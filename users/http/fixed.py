"""Requests that are the same each time, for engine mode (`--engine`).

class Visitor(FastHttpUser):
    engine_mix = {"/": 10, "/cart": 2, FixedRequest("POST", "/orders", json={"item": 7}, expect=201): 1}
"""

from collections.abc import Mapping
from functools import lru_cache
from typing import TYPE_CHECKING, Any

import gevent

from swarmproof.client.base import Client
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.recording.failures import CertificateRefused, ConnectFailed, RequestFailure
from swarmproof.client.recording.requests import Recording
from swarmproof.core.redaction.sent.collector import SENT
from swarmproof.load.scheduling.timing.pace import REFUSED_PAUSE_S
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.users.http.checks import judge
from swarmproof.users.http.cookies import Cookies
from swarmproof.users.http.expect import check_form
from swarmproof.users.http.messages.decoding import decode
from swarmproof.users.http.messages.encoder import NO_BODY, Encoder, basic_auth, body_of, with_params
from swarmproof.users.http.messages.reader import HttpReader, ParsedResponse
from swarmproof.users.http.recording import HttpRecording, recording_of
from swarmproof.users.http.response import Response
from swarmproof.users.http.transport.connecting import Terms
from swarmproof.users.http.transport.round_trips import Trip

if TYPE_CHECKING:
    from locust import User
    from locust.env import Environment


class FixedRequest:
    """A request in a `FastHttpUser`'s `engine_mix`, which `--engine` sends repeatedly.

        engine_mix = {"/": 10, FixedRequest("POST", "/orders", json={"item": 7}, expect=201): 1}

    The arguments are those of `FastHttpSession.request`. The URL must be on the user's host. Raises TypeError for the
    method HEAD and for an invalid `expect`.
    """

    def __init__(
        self,
        method: str,
        url: str,
        name: str | None = None,
        *,
        data: Any = None,
        json: Any = None,
        headers: Mapping[str, Any] | None = None,
        params: Any = None,
        auth: tuple[str, str] | None = None,
        expect: Any = None,
    ) -> None:
        if method.upper() == "HEAD":
            raise TypeError("engine mode sends no HEAD requests: leave --engine out for those")
        if expect is not None:
            check_form(expect)
        self.method = method.upper()
        self.url = url if params is None else with_params(url, params)
        self.name = name or url
        self.headers = headers
        self.authorization = basic_auth(*auth) if auth else ""
        self.body = NO_BODY if data is None and json is None else body_of(data, json, None)
        self.expect = expect


class Shot:
    """A fixed request in bytes, for all users with the same host and default headers."""

    __slots__ = ("body", "expect", "form", "key", "recording", "template")

    def __init__(self, encoder: Encoder, environment: Environment, fixed: FixedRequest, class_name: str = "") -> None:
        """Raises BadUrl."""
        self.template = encoder.template(
            fixed.method, fixed.url, fixed.headers, fixed.body.defaults, fixed.authorization
        )
        if self.template.address != encoder.base.place.address:
            raise LocalProtocolError(f"engine mode loads one server: {fixed.url} is on a different host")
        if SENT.is_on:
            SENT.note(fixed.body.data)
        self.body = fixed.body
        self.expect = fixed.expect
        self.form = encoder.form(self.template)
        self.recording = recording_of(environment, fixed.method, encoder.base.place.address.authority, class_name)
        #: Which row it is.
        self.key = f"{fixed.method} {fixed.name}"


class FixedRecording(Recording):
    """Of all methods: names are "GET /cart", and go to the row "/cart" of GET."""

    def __init__(self, environment: Environment, host: str, class_name: str = "") -> None:
        super().__init__(environment, "HTTP", host, dict, class_name)
        self._host = host
        self._by_method: dict[str, HttpRecording] = {}

    def _of(self, key: str) -> tuple[HttpRecording, str]:
        method, _, name = key.partition(" ")
        if method not in self._by_method:  # not the shared one: the engine's greenlet does not identify the user
            self._by_method[method] = HttpRecording(self._environment, method, self._host, self.class_name)
            self._by_method[method].user = self.user
        return self._by_method[method], name

    def tally(self, name: str, length: int) -> Any:
        recording, name = self._of(name)
        return recording.tally(name, length)

    def failed(self, name: str, *times: Any, **more: Any) -> None:
        recording, name = self._of(name)
        recording.failed(name, *times, **more)

    def cancelled(self, name: str, intended_ns: int, *, call_ns: int = 0, caller: object = None) -> None:
        recording, name = self._of(name)
        recording.cancelled(name, intended_ns, call_ns=call_ns, caller=caller)


class FixedClient(Client):
    """What the engine needs to know of a user: where it connects, and what is right."""

    request_type = "HTTP"
    connects_ahead = False

    def __init__(self, user: User, encoder: Encoder, terms: Terms, mix: Mix, cookies: Cookies) -> None:
        address = encoder.base.place.address
        self.terms = terms
        self.mix = mix
        self.cookies = cookies
        super().__init__(user, Endpoint(address.host, address.port, tls=address.tls))
        self.recording = FixedRecording(user.environment, address.authority, type(user).__name__)
        self.recording.user = user
        self.request_life.recording = self.recording
        self.connection.timeout_s = terms.network_timeout_s

    def _session(self) -> ProtocolSession:
        return HttpReader(self.terms.most_body_bytes)

    def _open(self) -> None:
        # As for scripted users connecting is a part of the request, and has no row of its own.
        self.connection.open(self.connect_deadline_s, self.terms.connection_timeout_s, _give_up_if_untrusted)

    def _encode(self, request_id: int, request: Any) -> tuple[Any, bytes, Any]:
        shot: Shot = request
        cookies = b"" if self.cookies.is_empty else self.cookies.line(shot.template.cookie_url)
        return request_id, shot.form.write(cookies, request_id, shot.body.data), shot

    def _check(self, name: str, reply: Any, expected: Any) -> RequestFailure | None:
        return self.judge(expected, reply, self._checked_id)

    def judge(self, shot: Shot, answer: ParsedResponse, request_id: int) -> RequestFailure | None:
        """Why this response is not the right one, or None."""
        trip = Trip(shot.template, shot.body)
        trip.answer, trip.request_id = answer, request_id
        trip.connection = self.connection
        head, body = answer.head, answer.body
        if head.encoding and shot.expect is not None:
            try:
                body = decode(body, head.encoding, self.terms.most_body_bytes)
            except RequestFailure as undecodable:
                undecodable.received = b""  # secrets in compressed data could not be hidden
                return undecodable
        response = _FixedResponse.of(shot.template, head, body, 0, 0)
        failure = judge(shot.recording, shot.key.partition(" ")[2], response, trip, shot.expect)
        if failure is not None:
            response.origin, response.sent_body = (self, shot, request_id), shot.body
            failure.received = response
        return failure


def _give_up_if_untrusted(_began_ns: int, _ended_ns: int, failure: ConnectFailed | None) -> None:
    """Further attempts would only hide the error until the deadline."""
    if isinstance(failure, CertificateRefused):
        gevent.sleep(REFUSED_PAUSE_S)  # as a scripted user does
        raise failure


class _FixedResponse(Response):
    """Rebuilds its request and decompresses its body only if it becomes an example."""

    origin: tuple[FixedClient, Shot, int]

    def sent_head(self) -> str:
        client, shot, request_id = self.origin
        self.sent_data = client.encode_for_engine(request_id, shot)[1]
        return super().sent_head()

    def received_body(self) -> bytes:
        (client, shot, _), head, body = self.origin, self.parsed_head, super().received_body()
        if head is None or not head.encoding or shot.expect is not None:
            return body
        try:
            return decode(body, head.encoding, client.terms.most_body_bytes)
        except RequestFailure:
            return b""


#: Requests and how often each is sent, in relation to the others.
Mix = tuple[tuple[Shot, int], ...]


@lru_cache(maxsize=64)
def mix_of(
    encoder: Encoder,
    environment: Environment,
    requests: tuple[tuple[str | FixedRequest, int], ...],
    class_name: str = "",
) -> Mix:
    """A user class's `engine_mix` in bytes, made once. Raises LocalProtocolError, BadUrl."""
    fixed = [(FixedRequest("GET", one) if isinstance(one, str) else one, weight) for one, weight in requests]
    return tuple((Shot(encoder, environment, one, class_name), weight) for one, weight in fixed)
