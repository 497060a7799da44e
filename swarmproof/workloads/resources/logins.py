"""The logins with which the script created its objects. An object may be visible to its creator alone.

They stay in memory: workers send them to the master in Locust's messages, and the history has only their random names.
"""

import functools
import re
from collections.abc import Callable
from typing import Any, Final, NamedTuple
from urllib.parse import parse_qsl, urlsplit

import requests
from locust import events
from locust.env import Environment
from locust.runners import MasterRunner, Runner, WorkerRunner

from swarmproof.client.connections.trust import Trust
from swarmproof.core.redaction.known import remember_secret
from swarmproof.core.redaction.names import may_be_secret
from swarmproof.load.tracking.call_log import unobserved
from swarmproof.workloads.ledger.readers.read_client import use_prior_knowledge
from swarmproof.workloads.ledger.readers.trusting import TrustingSession, trust_of
from swarmproof.workloads.resources.api import Api, Exchange
from swarmproof.workloads.resources.clients import Call, covered
from swarmproof.workloads.resources.endpoint import Endpoint, Request
from swarmproof.workloads.resources.tombstones import Tombstone
from swarmproof.workloads.resources.turns import TURNS

_MESSAGE: Final = "swarmproof-resource"
#: The headers that belong to one request. Only their names tell them from a token that is renewed. The list shapes our
#: own requests, and a wrong choice fails the proof.
_NOT_LOGIN: Final = re.compile(
    r"content-|if-|accept-encoding|transfer-encoding|host$|connection$|expect$|prefer$"
    r"|.*(?:idempotency|request-?id|correlation|trace)"
)
#: A shorter secret would hide ordinary words in reports.
_MIN_SECRET_LENGTH: Final = 8
#: A value that may be a session's token, whatever its header is called.
_RANDOM: Final = re.compile(r"(?=.*\d)(?=.*[A-Za-z])[\w.=+-]+")


class Login(NamedTuple):
    """How a user reaches the resource."""

    base_url: str
    headers: tuple[tuple[str, str], ...]
    query: tuple[tuple[str, str], ...]
    verify: bool | str | Trust
    cert: Any
    is_http2: bool = False

    @classmethod
    def of(cls, call: Call, response: Any, base_url: str) -> Login:
        session, request = call.session, (getattr(response, "history", None) or [response])[0].request
        headers = {str(name).lower(): str(value) for name, value in request.headers.items()}
        if isinstance(session, requests.Session):
            verify, cert = call.arguments.get("verify", session.verify), call.arguments.get("cert", session.cert)
            url = request.url
        else:
            user, cert, url = session.user, None, request.url
            verify = (user and trust_of(user, user.environment)) or not getattr(user, "insecure", True)
            if session.auth_header:
                headers.setdefault("authorization", session.auth_header)
            host = urlsplit(base_url).hostname or ""
            cookies = [one for one in session.cookiejar if one.domain.lstrip(".").removesuffix(".local") in host]
            if cookies:
                headers.setdefault("cookie", "; ".join(f"{one.name}={one.value}" for one in cookies))
        kept = sorted(pair for pair in headers.items() if not _NOT_LOGIN.match(pair[0]))
        query = tuple(parse_qsl(urlsplit(str(url)).query)) if call.method in ("POST", "PUT") else ()
        verify = verify if isinstance(verify, bool | Trust) else str(verify)
        return cls(base_url, tuple(kept), query, verify, cert, getattr(response, "http_version", "") == "HTTP/2")

    def without(self, *endpoints: Endpoint | None) -> Login:
        """What is declared for one endpoint is no part of the login."""
        declared = list(filter(None, endpoints))
        headers = {name.lower() for endpoint in declared for name in endpoint.headers}
        query = {name for endpoint in declared for name in endpoint.query}
        return self._replace(
            headers=tuple(pair for pair in self.headers if pair[0] not in headers),
            query=tuple(pair for pair in self.query if pair[0] not in query),
        )

    def apply(self, session: TrustingSession) -> None:
        session.headers.update(dict(self.headers))
        session.params, session.verify, session.cert = dict(self.query), self.verify, self.cert
        session.trust_env = False  # as in Locust's clients

    def api(self) -> Api:
        self.apply(session := OwnSession())
        if self.is_http2:
            use_prior_knowledge(session, self.base_url)
        return Api(session, self.base_url)

    def send(self, request: Request) -> Exchange:
        with (api := self.api()).session:
            return api.exchange(request)

    def hide_secrets(self) -> None:
        """A server's reply, which reports quote, may repeat them."""
        for name, value in (*self.headers, *self.query):
            parts = [one.partition("=")[2] for one in value.split("; ")] if name == "cookie" else value.split()[-1:]
            is_named = name in ("cookie", "authorization") or may_be_secret(name)
            for part in parts:
                if len(part) >= _MIN_SECRET_LENGTH and (is_named or _RANDOM.fullmatch(part)):
                    remember_secret(part)


class OwnSession(TrustingSession):
    """For swarmproof's own requests, which are neither in the statistics nor taken for the script's."""

    def send(self, request: Any, **options: Any) -> Any:
        with covered(), unobserved(), TURNS.take(request.method, is_own=True):
            return super().send(request, **options)


class Mail:
    """Carries what a process with users has learned to the process that reads, and its tombstones back."""

    def __init__(self) -> None:
        #: By the name of the resource.
        self.receivers: dict[str, Callable[[dict[str, Any]], None]] = {}
        self._tombstones: dict[str, Tombstone] = {}
        self._runner: Runner | None = None
        events.test_start.add_listener(lambda **_: self._tombstones.clear())
        events.init.add_listener(self._on_init)

    def _on_init(self, environment: Environment, **_: Any) -> None:
        self._runner = environment.runner
        if isinstance(self._runner, MasterRunner):
            self._runner.register_message(_MESSAGE, lambda msg, **_: self._deliver(msg.data))
        elif isinstance(self._runner, WorkerRunner):
            self._runner.register_message(
                _MESSAGE, lambda msg, **_: self.announce(msg.data["resource"], Tombstone(*msg.data["tombstone"]))
            )

    def announce(self, resource: str, tombstone: Tombstone) -> None:
        """Let all users recognize the deleted objects of a resource."""
        self._tombstones[resource] = tombstone
        if isinstance(self._runner, MasterRunner):
            self._runner.send_message(_MESSAGE, {"resource": resource, "tombstone": tombstone})

    def is_tombstone(self, resource: str, document: Any) -> bool:
        """Return False until the resource is proved."""
        return resource in self._tombstones and self._tombstones[resource].matches(document)

    def send(self, resource: str, **values: Any) -> None:
        if isinstance(self._runner, WorkerRunner):
            self._runner.send_message(_MESSAGE, {"resource": resource, **values})
        else:
            self._deliver({"resource": resource, **values})

    def _deliver(self, values: dict[str, Any]) -> None:
        if receiver := self.receivers.get(values["resource"]):
            receiver(values)


@functools.cache
def mail() -> Mail:
    return Mail()
