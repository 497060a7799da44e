"""From an address to a socket: through a proxy if there is one, with TLS as the user class wants it."""

import math
from collections.abc import Sequence
from functools import partial
from time import monotonic_ns
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from gevent import GreenletExit

from swarmproof.client.connections.transport import Endpoint, TlsFilter, dial, raw_socket
from swarmproof.client.connections.trust import Trust
from swarmproof.client.recording.failures import CertificateRefused, ConnectFailed
from swarmproof.load.tracking.recorder import recorder
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.http_parsing.heads import head_of, refuse_bare_line_feeds
from swarmproof.records.measurements.metrics import TIME
from swarmproof.users.http.failures import Refused
from swarmproof.users.http.messages.reader import MAX_HEAD_BYTES
from swarmproof.users.http.transport.tls import Contexts

if TYPE_CHECKING:
    import _socket

_END: Final = b"\r\n\r\n"


class Terms(NamedTuple):
    """How to connect and how long to wait. `hurries`: at full throttle requests leave together
    (`swarmproof.load.scheduling.timing.departures`)."""

    connection_timeout_s: float
    network_timeout_s: float
    most_body_bytes: int
    trust: Trust
    contexts: Contexts
    proxy: tuple[str, int] | None = None
    kernel_times: bool = False
    hurries: bool = False
    http2: bool = False

    def verifies(self, host: str) -> bool:
        return self.trust.verifies(host, None if self.proxy is None else self.proxy[0])


def unfinished_ns(began_ns: int, error: BaseException) -> int:
    """Return how long a wait had lasted when `error` ended it; negated, unless its user was only stopped.

    `began_ns` is 0 if it had not begun.
    """
    waited_ns = began_ns and monotonic_ns() - began_ns
    return waited_ns if isinstance(error, GreenletExit) else -max(waited_ns, 1)


def add_time(metric: str, took_ns: int) -> None:
    """A wait that failed has no time. It is counted as missing, which can leave a threshold undecided."""
    series = recorder.metrics.series(metric, TIME)
    if took_ns >= 0:
        series.add(took_ns)
    elif series.name:
        recorder.evidence.streams.add_missing(series.name, math.inf, monotonic_ns())


def connect(
    endpoint: Endpoint, terms: Terms, timeout_s: float, protocols: Sequence[str] = ()
) -> tuple[_socket.socket, TlsFilter | None]:
    """One attempt, which adds to the metrics `connect` and `tls`. Blocks this greenlet only. Raises ConnectFailed."""
    tunnel = partial(_ask_proxy, endpoint.address) if terms.proxy is not None and endpoint.tls else None
    verifies = endpoint.tls and terms.verifies(endpoint.host)
    context = terms.contexts(verifies) if endpoint.tls else None
    step, began_ns = "connect", monotonic_ns()

    def on_connected() -> None:
        nonlocal step, began_ns
        if endpoint.tls:
            add_time(step, monotonic_ns() - began_ns)
            step, began_ns = "tls", monotonic_ns()
            terms.contexts(verifies)  # a connection to another host may have adjusted a factory's context meanwhile

    try:
        sock, tls = dial(
            endpoint,
            timeout_s,
            context=context,
            via=terms.proxy,
            tunnel=tunnel,
            protocols=protocols,
            on_connected=on_connected,
        )
    except BaseException as caught:
        add_time(step, unfinished_ns(began_ns, caught))
        if isinstance(caught, ConnectFailed) and isinstance(caught.__context__, ConnectionRefusedError):
            raise Refused(caught.text) from None
        if isinstance(caught, CertificateRefused) and verifies:
            raise CertificateRefused(f"{caught.text.removesuffix('.')}; {terms.trust.advice}") from None
        raise
    add_time(step, monotonic_ns() - began_ns)
    return raw_socket(sock), tls


def _ask_proxy(authority: str, sock: Any) -> None:
    """Have the proxy connect us to the server. Raises ConnectFailed, OSError."""
    sock.sendall(f"CONNECT {authority} HTTP/1.1\r\nHost: {authority}\r\n\r\n".encode("latin-1"))
    said = b""
    try:
        while _END not in said:
            refuse_bare_line_feeds(said)
            data = sock.recv(MAX_HEAD_BYTES)
            said += data
            if not data or len(said) > MAX_HEAD_BYTES:
                raise ConnectFailed("the proxy did not answer CONNECT")
        status = head_of(said[: said.index(_END) + len(_END)]).status
    except RemoteProtocolError:
        raise ConnectFailed("the proxy's answer to CONNECT is not HTTP") from None
    if not 200 <= status < 300:
        raise ConnectFailed(f"the proxy refuses to connect to the server: status {status}")
