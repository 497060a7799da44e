"""The rows of the benchmark."""

from typing import Final, NamedTuple


class InvalidRun(Exception):
    """A run did not do the work that it was given, so its figures mean nothing."""


class Traffic(NamedTuple):
    """What every tool is asked to send."""

    title: str
    #: A function of this name is in locustfile.py, and in k6.js and wrk.lua if these tools send the row.
    task: str = "get"
    #: One of nginx's listeners: plain, tls, or http2 (TLS; it refuses HTTP/1.1).
    listener: str = "tls"
    users: int = 20
    think_s: float = 0.0
    #: Requests a second in an open loop; 0 for a closed loop.
    rate: int = 0
    #: Whether nginx logs each request, and the tool keeps the response times of the measured window.
    timed: bool = False
    #: The requests that nginx sees for one that the tool counts.
    hops: int = 1
    #: The variables that nginx logs for each `get` or request of a visit, if the row is not `timed`.
    logged: str = ""
    #: Whether `users` is only a maximum: one user starts, and the file "users" raises the number.
    stepped: bool = False
    #: Whether the tool verifies the server, with certifi's bundle plus nginx's certificate.
    verified: bool = False
    #: The share of requests that may open a further connection without making the run invalid.
    reconnects: float = 0.0
    #: The requests of a visit, which has a new user and connection; 0 without visits. `rate` then counts visits.
    visit_requests: int = 0

    @property
    def intended_rate(self) -> float:
        """Requests a second if the tool keeps up; 0 at full throttle."""
        return self.users / self.think_s if self.think_s else self.rate


VISIT: Final = Traffic(
    "a visit",
    task="visit",
    verified=True,
    visit_requests=6,
    logged="$msec $connection_time $connection_requests $ssl_session_reused",
)
ROWS: Final = {
    "get": Traffic("GET", listener="plain"),
    "tls": Traffic("TLS GET"),
    "post": Traffic("TLS POST, gzip, cookies", task="post"),
    "think": Traffic("TLS GET, 500 users, 0.4 s think time", users=500, think_s=0.4),
    "chunked": Traffic("TLS GET, 100 KB chunked", task="download"),
    "large": Traffic("TLS GET, 1 MB", task="large"),
    "redirect": Traffic("TLS GET, redirected once (per hop)", task="redirect", hops=2),
    "http2": Traffic("HTTP/2 TLS GET", listener="http2"),
    "http2post": Traffic("HTTP/2 TLS POST, gzip, cookies", task="post", listener="http2"),
    "rate": Traffic("TLS GET, 50 users, open loop at 2,000/s", users=50, rate=2_000),
    "identical": Traffic("best case: identical GETs", task="identical", listener="plain"),
}
