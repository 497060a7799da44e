"""What `self.client` keeps between requests: its host, login, headers, cookies and connections."""

import copy
from collections.abc import Iterable
from http.cookiejar import Cookie
from typing import Any, Self

from swarmproof.client.recording.failures import ConnectFailed
from swarmproof.load.scheduling.timing import open_load
from swarmproof.load.scheduling.timing.departures import departures_of_this_thread
from swarmproof.users.http.cookies import Cookies
from swarmproof.users.http.messages.encoder import Encoder, basic_auth
from swarmproof.users.http.messages.urls import parse_base
from swarmproof.users.http.recording import HttpRecording, recording_of
from swarmproof.users.http.refusals import Refused
from swarmproof.users.http.transport.connection import NotTaken
from swarmproof.users.http.transport.pool import Pool
from swarmproof.users.http.transport.round_trips import RoundTrips
from swarmproof.users.http.verbs import Verbs
lazy from swarmproof.users.http.user import FastHttpUser


class SessionState(Verbs):
    """Base of `FastHttpSession`."""

    #: In open load a user connects before its first request is due.
    # Threaded servers such as gunicorn hold a thread for each connection that has not yet sent a request.
    connects_ahead = False

    cert = Refused()
    client = Refused()
    cookies = Refused()
    hooks = Refused()
    params = Refused()
    proxies = Refused()
    trust_env = Refused()
    verify = Refused()

    def __init__(
        self,
        user: FastHttpUser,
        encoder: Encoder,
        pool: Pool,
        *,
        owns_pool: bool,
        max_redirects: int,
        max_retries: int,
    ) -> None:
        self.user = user
        self.request_name = None  # here and not only in the class, where looking it up takes longer
        self._cookies = Cookies()
        #: Sent with every request of this user, in addition to the class's `default_headers`.
        self.headers: dict[str, Any] = {}
        self.pace = open_load.new_pace(user)
        self._environment = user.environment
        self._pool = pool
        self.departures = departures_of_this_thread() if pool.terms.hurries else None
        self._owns_pool = owns_pool
        #: The client that sends the `engine_mix` with `--engine`.
        self.fixed: Any = None
        self._max_redirects = max_redirects
        self._max_retries = max_retries
        self._auth_header = ""
        self._bind(encoder)

    def _bind(self, encoder: Encoder) -> None:
        """Set everything that depends on the host or the login."""
        pool = self._pool
        self.encoder = encoder
        self._recordings: dict[str, HttpRecording] = {}
        self._trips = RoundTrips(pool, encoder, self._cookies)
        self._home = pool.to(encoder.base.place.address)
        self._home_address = encoder.base.place.address

    @property
    def base_url(self) -> str:
        """The URL to which relative paths are added, without its login. Assign to it to change the host."""
        return self.encoder.base.as_given

    @base_url.setter
    def base_url(self, url: str) -> None:
        base = parse_base(url)
        if base.credentials is None and base.place.address == self._home_address:
            base = base._replace(credentials=self.encoder.base.credentials)
        self._bind(self.encoder.with_base(base))

    @property
    def auth_header(self) -> str | None:
        """The Authorization header of requests without `auth=`. At first it is the login in the host's URL."""
        credentials = self.encoder.base.credentials
        return self._auth_header or (basic_auth(*credentials) if credentials else None)

    @auth_header.setter
    def auth_header(self, value: str | None) -> None:
        self._auth_header = value or ""
        self._bind(self.encoder.with_base(self.encoder.base._replace(credentials=None)))

    @property
    def cookiejar(self) -> Cookies:
        """This user's cookies. Assigning a jar replaces them with that jar's cookies."""
        return self._cookies

    @cookiejar.setter
    def cookiejar(self, jar: Iterable[Cookie]) -> None:
        cookies = list(jar)
        self._cookies.clear()
        for cookie in cookies:
            self._cookies.set_cookie(cookie)

    def _set_auth(self, pair: tuple[str | bytes, str | bytes] | None) -> None:
        self.headers.pop("Authorization", None)
        if pair is not None:
            self.auth_header = None  # it would take precedence
            self.headers["Authorization"] = basic_auth(*pair)

    auth = property(None, _set_auth, doc="Assign (user, password) for basic authentication, or None. Write-only.")

    # -- a user's life (swarmproof.client.user) -----------------------------------------------------------------------

    @property
    def request_event(self) -> Any:
        """Locust's request event, for a second client: `HttpSession(url, self.client.request_event, self)`."""
        return self._environment.events.request

    @property
    def recording(self) -> HttpRecording:
        """The object that records this session's GET requests."""
        return self._recording("GET")

    def _recording(self, method: str) -> HttpRecording:
        recording = self._recordings.get(method)
        if recording is None:
            address = self.encoder.base.place.address.authority
            recording = self._recordings[method] = recording_of(
                self._environment, method, address, type(self.user).__name__
            )
        return recording

    def for_lane(self, user: FastHttpUser) -> Self:
        """Return a copy of this session, sharing its connections and cookies, for another lane (`--depth`)."""
        lane = copy.copy(self)
        lane.user = user
        lane.pace = open_load.new_pace(user)
        return lane

    def connect(self) -> None:
        """Connect now instead of with the first request. A failure is left for that request to record."""
        connection = self._home.take()
        try:
            if not connection.is_open:
                with self.pace.connecting():
                    connection.open(0.0, self._pool.terms.connection_timeout_s)
        except ConnectFailed, NotTaken:
            pass
        finally:
            self._home.give(connection)

    def close(self) -> None:
        """Close the connections, except those of a shared `client_pool`."""
        if self._owns_pool:
            self._pool.close()
        if self.fixed is not None:
            self.fixed.close()
