"""The client of readers and invariants, and the time limits on their code."""

import contextlib
import functools
import signal
import ssl
import sysconfig
import time
import traceback
import warnings
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

import gevent
import locust  # noqa: F401  (it must patch ssl before requests imports it)
import requests
from locust import User
from locust.env import Environment
from urllib3.exceptions import InsecureRequestWarning

from swarmproof.client.connections.trust import Trust
from swarmproof.core.message import Message, ProblemError
from swarmproof.core.redaction import redact
from swarmproof.load.locust_adapter.http_clients.response_classes import set_response_class
from swarmproof.load.rehearsal.hooks import Rehearsal, note_read, noting_login
from swarmproof.load.script.observers import is_observing, observing
from swarmproof.workloads.ledger.readers.read_trace import Trace
from swarmproof.workloads.ledger.readers.trusting import TrustingSession, hosts_with_ca, users_verify

#: For one request, and for a reader that neither gets a response nor yields a value.
STALL_S: Final = 30.0
CONNECT_S: Final = 5.0
#: For how long errors are retried after the load, while the application recovers.
RECOVERY_S: Final = 20.0
RETRY_S: Final = 0.5

PROTOCOL_SCHEMES: Final = ("ws://", "wss://", "tcp://", "tls://")

_DENIED: Final = (401, 403, 407)
_BUSY: Final = (408, 429)
_MAX_MESSAGE: Final = 400
_LIBRARIES: Final = (sysconfig.get_path("stdlib"), sysconfig.get_path("purelib"), str(Path(__file__).parents[3]))


class ReadError(ProblemError):
    """The application gave no usable answer. A later attempt may succeed."""

    def __init__(self, message: str, status: int = 0, *, next_step: str = "") -> None:
        super().__init__(message, next_step=next_step)
        self.status = status


class BrokenReader(ProblemError):
    """The user's function has to be changed; retrying is pointless."""


class _Overdue(BaseException):
    """Not an Exception, which a retry loop in the user's code would catch."""


class Response(requests.Response):
    """Accepts the calls of a `catch_response` block, so that users and readers can share a login function."""

    def success(self) -> None:
        """There are no statistics to update."""

    def failure(self, reason: object) -> None:
        raise ReadError(str(reason))


def use_prior_knowledge(session: requests.Session, url: str) -> None:
    """Reach this host as users with `http2 = True` do. With TLS, a server can offer HTTP/1.1 beside it."""
    if url.lower().startswith("http://"):
        from swarmproof.users.http.requests_adapter import Http2Adapter  # importing it adds command-line options

        session.mount(f"http://{urlsplit(url).netloc.rpartition('@')[2]}/", Http2Adapter())


def has_call_client(user_class: Any) -> bool:
    """Whether its client is a `CallClient`. Importing that class would add command-line options."""
    return hasattr(getattr(user_class, "client_class", None), "serve_reader")


def check_user_class(user: object) -> None:
    """Raise TypeError for an invalid `user=`."""
    if user is not None and not (isinstance(user, type) and has_call_client(user)):
        raise TypeError("user= takes a TCP or WebSocket user class, such as a subclass of JsonRpcUser")


def run_login(login: Callable[[Any], Any], client: ReadClient) -> requests.Response | None:
    """Call the script's `login=` function, and return its last HTTP response."""
    client.has_login, client.last_response = True, None
    with noting_login():
        login(client)
    return client.last_response


def login_advice(*, has_login: bool) -> str:
    """Return the next step after a request was denied."""
    return "check what the login= function sends and sets on its client" if has_login else "log in with login="


class ReadClient(TrustingSession):
    """A session with a base URL, outside Locust's statistics, in which an error cannot pass for absence.

    It also has the methods of the client of the test's TCP or WebSocket users, or of the class `user`.
    """

    #: Whether the error of a failed connection includes that of its socket.
    names_causes = False

    def __init__(self, environment: Environment, host: str | None = None, user: type[User] | None = None) -> None:
        super().__init__()
        users = environment.user_classes
        hosts = {str(one).rstrip("/") for one in [host or environment.host] if one}
        hosts = hosts or {str(user.host).rstrip("/") for user in users if str(user.host).startswith("http")}
        self.base_url = hosts.pop() if len(hosts) == 1 else ""
        self.trust_env = False  # as in Locust's clients
        self.verify = users_verify(environment, self.base_url, is_named=host is not None)
        if self.verify is not True:
            warnings.simplefilter("once", InsecureRequestWarning)  # urllib3 repeats it for each request
        self._trust_by_host = hosts_with_ca(environment)
        for user_class in users:
            if getattr(user_class, "http2", False) is True:
                use_prior_knowledge(self, str(environment.host or user_class.host))
        #: The last error, even if the user's code caught it.
        self.error: ReadError | None = None
        self.last_response: requests.Response | None = None
        self.has_login = False
        self.reply_within_s = STALL_S
        self.trace = Trace()
        self.active_at = time.monotonic()
        #: For lookups: 404 and 410 are the only error statuses that mean absence.
        self.is_strict = False
        #: For invariants, which are not run again after an error: until then GET and HEAD are retried.
        self.retry_until = 0.0
        self._environment, self._host = environment, host
        self.cached_grpc_channel: Any = None
        self.protocol_users: list[Any] = [user] if user else list(filter(has_call_client, users))
        #: The client of one of those, once the script has used it.
        self.protocol: Any = None
        #: Its user outlives a connection, because `on_connect` may resume from what the last one has received.
        self.protocol_user: Any = None

    def __getattr__(self, name: str) -> Any:
        if name == "last_failure" and self.protocol is not None:
            return self.protocol.last_failure
        if name.startswith("_") or not self._users_with(name):
            raise AttributeError(f"the client has no attribute {name!r}")
        return self._protocol_method(name)

    def _users_with(self, method: str) -> list[Any]:
        return [user for user in vars(self).get("protocol_users", ()) if hasattr(user.client_class, method)]

    def _protocol_method(self, name: str) -> Any:
        if self.protocol is None:
            from swarmproof.workloads.ledger.readers.protocol_client import open_client

            users = self._users_with(name)
            schemes = (*PROTOCOL_SCHEMES, *(f"{scheme}://" for user in users for scheme in user.schemes))
            host = self._host if str(self._host).startswith(schemes) else None
            self.protocol = open_client(self, self._environment, users, host)
        return getattr(self.protocol, name)

    def close_protocol(self) -> None:
        """The next call connects again, and runs `on_connect`."""
        protocol, self.protocol = self.protocol, None
        if protocol is not None:
            protocol.connection.close(0)

    @functools.cached_property
    def channel(self) -> Any:
        """A `grpc.Channel` to the users' gRPC host, or to `host`. A login may replace it with an intercepted one."""
        return self._own_channel()

    def expect_status(self, *codes: Any) -> Any:
        """As `GrpcUser.expect_status`: in this block, these statuses are answers and not errors."""
        return self._own_channel().expect_status(*codes)

    def _own_channel(self) -> Any:
        if self.cached_grpc_channel is None:
            from swarmproof.workloads.ledger.readers.grpc import read_channel

            self.cached_grpc_channel = read_channel(self, self._environment, self._host)
        return self.cached_grpc_channel

    def note_request(
        self, method: str, name: str, took_ns: float, response: Any = None, failure: Exception | str | None = None
    ) -> None:
        """A request of any protocol has ended."""
        note_read(method, name, took_ns, response, failure)

    def note_call(self, *, writes: bool, streams: bool = False) -> None:
        """A call of gRPC or of the users' protocol has been answered, or its stream has begun."""
        self.active_at = time.monotonic()
        self.trace.responses += 1

    def close(self) -> None:
        super().close()
        self.close_protocol()
        if self.cached_grpc_channel is not None:
            self.cached_grpc_channel.disconnect()

    def send(self, request: Any, *arguments: Any, **options: Any) -> Any:
        """Send a prepared HTTP request, or a message of the users' protocol."""
        if isinstance(request, requests.PreparedRequest) or not self._users_with("send"):
            return super().send(request, *arguments, **options)
        return self._protocol_method("send")(request, *arguments, **options)

    def request(self, method: Any, url: Any = None, *arguments: Any, **options: Any) -> Any:
        """Send an HTTP request if there is a URL, and otherwise a request of the users' protocol."""
        is_http = url is not None and ("/" in str(url) or self.base_url.startswith("http"))
        if is_http or not self._users_with("request"):
            return self._http_request(method, url, *arguments, **options)
        return self._protocol_method("request")(method, *([] if url is None else [url]), *arguments, **options)

    def _http_request(self, method: Any, url: Any, *arguments: Any, **options: Any) -> requests.Response:
        for locust_only in ("name", "catch_response", "context"):
            options.pop(locust_only, None)
        options.setdefault("timeout", (CONNECT_S, self.reply_within_s))
        method, url = method.upper(), str(url)
        label = f"{method} {url.partition('?')[0]}"
        if not url.lower().startswith(("http://", "https://")):
            if not self.base_url.startswith("http"):
                raise BrokenReader(
                    f"{label}: the users have no single HTTP host", next_step="pass host= or use a full URL"
                )
            url = f"{self.base_url}/{url.removeprefix('/')}"
        if trust := self._trust_by_host.get(urlsplit(url).netloc):
            options.setdefault("verify", trust)
        while True:
            began_ns = time.monotonic_ns()
            try:
                response = super().request(method, url, *arguments, **options)
            except requests.RequestException as cause:
                problem = f"{label} failed: {type(cause).__name__}"
                # `try` prints an error once if the request and the reader have the same.
                if Rehearsal.journal or self.names_causes:
                    problem += f": {_first_cause(cause)}"
                is_refused = isinstance(_first_cause(cause), ssl.SSLCertVerificationError)
                if is_refused and isinstance(self.verify, Trust):
                    problem += f"; {self.verify.advice}"
                error = ReadError(problem)
                if is_observing():
                    self.note_request(method, url, time.monotonic_ns() - began_ns, failure=problem)
            else:
                set_response_class(response, Response)
                self.last_response, self.active_at, status = response, time.monotonic(), response.status_code
                self.trace.add(response, is_streamed=bool(options.get("stream")))
                self.note_request(method, url, response.elapsed.total_seconds() * 1e9, response)
                if not self._is_error(status):
                    return response
                hint = login_advice(has_login=self.has_login) if status in _DENIED else ""
                error = ReadError(f"{label} returned {status}", status, next_step=hint)
            if method not in ("GET", "HEAD") or error.status in _DENIED or time.monotonic() >= self.retry_until:
                self.error = error
                raise error
            gevent.sleep(RETRY_S)

    def _is_error(self, status: int) -> bool:
        if self.is_strict:
            return status >= 400 and status not in (404, 410)
        return status >= 500 or status in (*_DENIED, *_BUSY)

    def raise_caught_error(self) -> None:
        if self.error is not None:
            raise self.error


@contextlib.contextmanager
def time_limit(why_overdue: Callable[[], str], next_step: str = "") -> Iterator[None]:
    """Interrupt the block with ReadError once `why_overdue` returns a reason, even if it never yields to gevent.

    The block's connections are an observer's.
    """
    caller = gevent.getcurrent()

    def watch() -> None:
        while True:
            gevent.sleep(RETRY_S)
            if not Rehearsal.is_debugged and (why := why_overdue()):
                gevent.kill(caller, _Overdue(why))

    def on_cpu_time(*_: Any) -> None:
        if gevent.getcurrent() is caller and not Rehearsal.is_debugged and (why := why_overdue()):
            raise _Overdue(why)

    watcher = gevent.spawn(watch)
    # Windows has no such timer: there, only a block that yields is interrupted.
    owns_timer = hasattr(signal, "SIGVTALRM") and signal.getsignal(signal.SIGVTALRM) in (signal.SIG_DFL, signal.SIG_IGN)
    if owns_timer:
        signal.signal(signal.SIGVTALRM, on_cpu_time)
        signal.setitimer(signal.ITIMER_VIRTUAL, 1, 1)
    try:
        try:
            with observing():
                yield
        finally:
            if owns_timer:
                signal.setitimer(signal.ITIMER_VIRTUAL, 0)
                signal.signal(signal.SIGVTALRM, signal.SIG_IGN)
            watcher.kill()
    except _Overdue as overdue:
        raise ReadError(str(overdue), next_step=next_step) from None
    except (SystemExit, gevent.Timeout) as error:  # from the user's code, and no Exception either
        raise ReadError(describe(error)) from None


def describe(error: BaseException) -> str:
    """Return `problem_of` the error as one text."""
    return problem_of(error).text


def problem_of(error: BaseException) -> Message:
    """Describe an error in one line without secrets, with the place in the user's code."""
    problem = error.problem if isinstance(error, ProblemError) else Message(str(error))
    text = " ".join(redact(problem.sentence).split())[:_MAX_MESSAGE]
    if isinstance(error, ReadError | BrokenReader):
        return Message(text, redact(problem.next_step))
    frames = traceback.extract_tb(error.__traceback__)
    own = [frame for frame in frames if frame.filename.endswith(".py") and not frame.filename.startswith(_LIBRARIES)]
    place = f" ({Path(own[-1].filename).name}:{own[-1].lineno})" if own else ""
    if isinstance(error, AssertionError):
        return Message((text or redact((own and own[-1].line) or "an assertion failed")) + place)
    return Message(f"{type(error).__name__}: {text}{place}")


def _first_cause(error: BaseException) -> BaseException:
    """Return the socket's error, without the wrappers of requests and urllib3."""
    while type(error).__module__.startswith(("requests", "urllib3")) and error.__context__:
        error = error.__context__
    return error
