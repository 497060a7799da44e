"""Locust's FastHttpUser on the connection core: change the import, and the rest of the locustfile stays.

from swarmproof import FastHttpUser

class Visitor(FastHttpUser):
    @task
    def index(self):
        self.client.get("/")
"""

import ssl
from collections.abc import Callable, Mapping
from typing import Any, ClassVar
from weakref import WeakKeyDictionary

from geventhttpclient.client import HTTPClientPool
from locust.env import Environment
from locust.user.users import RestMixin

from swarmproof.client.base import hurries, wants_kernel_times
from swarmproof.client.connections.trust import Trust
from swarmproof.client.engine.connection import EngineConnection
from swarmproof.client.engine.loop import engine_of_this_thread
from swarmproof.client.engine.turns import turns_of
from swarmproof.client.user import ProtocolUser
from swarmproof.load import options
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.protocols.host import BadHost
from swarmproof.users.http.exchange import HttpEngineConnection
from swarmproof.users.http.failures import BadUrl
from swarmproof.users.http.fixed import FixedClient, FixedRequest, mix_of
from swarmproof.users.http.messages.encoder import encoder_for, header_text
from swarmproof.users.http.messages.urls import parse_base
from swarmproof.users.http.recording import recording_of
from swarmproof.users.http.session import FastHttpSession
from swarmproof.users.http.transport.connecting import Terms
from swarmproof.users.http.transport.pool import Pool
from swarmproof.users.http.transport.tls import contexts_of, factory_of

options.offer("depth", "engine", "tls_ca")

# Beyond this a body is a mistake of the server's, or worth to be read while it comes.
MAX_BODY_BYTES = 64 * 1_048_576


class FastHttpUser(ProtocolUser, RestMixin[Any]):
    """An abstract HTTP user with the API of Locust's `FastHttpUser`: change the import and keep the locustfile.

    `self.client` is a `FastHttpSession`. The class attributes are Locust's, with the same defaults except for
    `insecure`, plus `http2`, `max_body_bytes`, `request_id_header` and `engine_mix`.
    """

    abstract = True
    client: FastHttpSession
    schemes = ("http", "https")
    _checks_replies = False  # it replaces Locust's class in plain load tests

    #: Seconds without a byte from the server after which a request has failed.
    network_timeout: float = 60.0
    #: Seconds that connecting may take.
    connection_timeout: float = 60.0
    #: The most redirects that one request follows.
    max_redirects: int = 30
    #: How often an unanswered request is retried, unless its method is not idempotent, such as POST.
    max_retries: int = 0
    #: Whether to accept any TLS certificate; by default only on loopback. With `--tls-ca`, all are verified.
    insecure: bool | None = None
    #: Sent with every request.
    default_headers: dict[str, Any] | None = None
    #: The most connections from one user to one server, for tasks that spawn greenlets.
    concurrency: int = 10
    #: The host of an HTTP proxy. It requires `proxy_port`.
    proxy_host: str | None = None
    #: The port of that proxy.
    proxy_port: int | None = None
    #: Connections that several users share.
    client_pool: HTTPClientPool | None = None
    #: Returns the TLS context, for a private CA or a client certificate.
    ssl_context_factory: Callable[..., ssl.SSLContext] | None = None

    #: Whether to use HTTP/2: by ALPN for https://, and with prior knowledge for http://.
    http2: bool = False
    #: A larger body is a failure, unless it is read with `stream=True`.
    max_body_bytes: int = MAX_BODY_BYTES
    #: The header for each request's unique id, or None for no id. An id that the server echoes is checked.
    request_id_header: str | None = "X-Request-Id"

    #: The requests that `--engine` sends instead of running tasks: a weight for each `FixedRequest` or URL to GET.
    engine_mix: ClassVar[Mapping[str | FixedRequest, int]] = {}
    instead_of_engine = "give the class an engine_mix of fixed requests, or omit --engine to run the tasks"

    @classmethod
    def has_engine(cls, parsed_options: Any) -> bool:
        return bool(cls.engine_mix)

    def engine_connection_class(self) -> type[EngineConnection] | None:
        return HttpEngineConnection if self.engine_mix else None

    def _make_engine_connection(self) -> EngineConnection | None:
        session = self.client
        if not self.engine_mix:
            return super()._make_engine_connection()
        if self.http2:
            raise options.OptionMistake(f"--engine sends only HTTP/1.1, and {type(self).__name__} has http2 = True")
        try:
            mix = mix_of(session.encoder, self.environment, tuple(self.engine_mix.items()), type(self).__name__)
        except BadUrl as problem:
            raise LocalProtocolError(f"engine_mix: {problem}") from None
        # Tasks are not run, but on_start is: its cookies are sent here too.
        session.fixed = FixedClient(self, session.encoder, self.__terms(), mix, session.cookiejar)
        engine = engine_of_this_thread()
        connection = HttpEngineConnection(engine, session.fixed, self.depth, turns_of(engine, self))
        session.fixed.connection = connection
        return connection

    @classmethod
    def target(cls, environment: Environment) -> Any:
        """Return the parsed base URL that this class will load. Raises LocalProtocolError without a valid one."""
        host: str | None = environment.host or cls.host
        if not host:
            raise BadHost(
                f"{cls.__name__} has no host: set it in the class, or give --host, like http://127.0.0.1:8080"
            )
        try:
            return parse_base(host)
        except BadUrl as problem:
            raise BadHost(
                f"host {without_credentials(host)!r}: {str(problem).partition(':')[0]}; write it like http://127.0.0.1:8080"
            ) from None

    def _make_client(self, target: Any) -> Any:
        if self.host and self.host != type(self).host:  # set for this user alone
            target = parse_base(self.host)
        terms, concurrency = self.__terms(), self.concurrency
        headers = tuple(
            (name, header_text(value)) for name, value in (self.default_headers or {}).items() if value is not None
        )
        encoder = encoder_for(target, headers, self.request_id_header or "", terms.proxy is not None)
        on_stray = recording_of(self.environment, "HTTP", target.place.address.authority).stray
        if self.client_pool is None:
            pool = Pool(terms, concurrency, self.depth, on_stray)
        else:
            pool = _shared_pool(self.client_pool, terms, self.depth, on_stray)
        if (home := target.place.address).tls and terms.verifies(home.host):
            contexts_of(terms.trust)(True)  # reading the CAs is no part of the first request's time
        return FastHttpSession(
            self,
            encoder,
            pool,
            owns_pool=self.client_pool is None,
            max_redirects=int(self.max_redirects),
            max_retries=int(self.max_retries),
        )

    def __terms(self) -> Terms:
        if (self.proxy_host is None) != (self.proxy_port is None):
            raise options.OptionMistake(f"{type(self).__name__} needs both proxy_host and proxy_port, or neither")
        proxy = None if self.proxy_host is None else (self.proxy_host, int(self.proxy_port or 0))
        trust = Trust.of(self, self.environment.parsed_options)
        return Terms(
            float(self.connection_timeout),
            float(self.network_timeout),
            int(self.max_body_bytes),
            trust,
            contexts_of(trust, None if self.ssl_context_factory is None else factory_of(self)),
            proxy,
            wants_kernel_times(self),
            hurries=hurries(self),
            http2=bool(self.http2),
        )


def without_credentials(host: str) -> str:
    """For messages."""
    scheme, separator, rest = host.partition("://")
    authority, slash, path = rest.partition("/")
    return f"{scheme}{separator}{authority.rpartition('@')[2]}{slash}{path}" if separator else host


#: For each `client_pool`, by whether its users want HTTP/2, and by what they verify.
_shared: WeakKeyDictionary[HTTPClientPool, dict[tuple[bool, Trust], Pool]] = WeakKeyDictionary()
# Of geventhttpclient's pool, with its defaults.
_POOL_DEFAULTS = {"concurrency": 1, "connection_timeout": 5.0, "network_timeout": 5.0}
_POOL_KNOWN = {*_POOL_DEFAULTS, "insecure", "ssl_context_factory", "proxy_host", "proxy_port"}


def _shared_pool(given: HTTPClientPool, terms: Terms, depth: int, on_stray: Any) -> Pool:
    """The connections of all users that have this `client_pool`, with its settings. Raises OptionMistake."""
    pools = _shared.setdefault(given, {})
    pool = pools.get(key := (terms.http2, terms.trust))
    if pool is None:
        settings = {**_POOL_DEFAULTS, **given.client_args}
        unknown = sorted(set(settings) - _POOL_KNOWN)
        if unknown:
            known = ", ".join(sorted(_POOL_KNOWN))
            raise options.OptionMistake(f"a client_pool's {unknown[0]} is not supported; supported: {known}")
        changes: dict[str, Any] = {
            "connection_timeout_s": settings["connection_timeout"],
            "network_timeout_s": settings["network_timeout"],
        }
        if "proxy_host" in settings:
            changes["proxy"] = settings["proxy_host"], settings["proxy_port"]
        if (factory := settings.get("ssl_context_factory")) or "insecure" in settings:
            changes["contexts"] = contexts_of(terms.trust, factory)
        pool = pools[key] = Pool(terms._replace(**changes), settings["concurrency"], depth, on_stray)
    return pool
