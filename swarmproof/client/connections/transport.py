"""Bytes to and from one server: dialling, and TLS as a filter.

`dial` gives a connected *plain* socket, non-blocking, without Nagle's delay. The connection core drives it
directly: no cooperative wrapper stands between it and the kernel.

TLS is done on memory buffers (`TlsFilter`), so that encrypted and plain connections share one reader and one
writer: what the socket brought goes through `receive`, what is to be sent through `send`.
"""

import _socket
import errno
import socket
import ssl
from collections.abc import Callable, Sequence
from functools import lru_cache
from typing import Any, Final, NamedTuple

import gevent.socket
from gevent import Timeout

from swarmproof.client.connections.dialling import connect_to, connect_to_any
from swarmproof.client.recording.failures import CertificateRefused, ConnectFailed, ConnectTimeout
from swarmproof.core.network.addresses import format_address
from swarmproof.core.network.tls_errors import NOT_TLS_REASONS
from swarmproof.protocols.websocket_events import MAX_MESSAGE_BYTES

# The most plaintext that a TLS record carries: a read of this size leaves nothing behind in OpenSSL.
_RECORD_BYTES: Final = 16_384
# The most that such a record takes when it is encrypted (RFC 5246, section 6.2.3).
_SEALED_BYTES: Final = _RECORD_BYTES + 2_048 + 5

_REFUSALS: Final = {
    errno.ECONNREFUSED: "connection refused: nothing listens at the host's port",
    errno.EHOSTUNREACH: "host unreachable",
    errno.ENETUNREACH: "network unreachable",
    errno.ECONNRESET: "connection reset while connecting",
    errno.EMFILE: "out of file descriptors: raise the limit with ulimit -n",
    errno.ENFILE: "the system is out of file descriptors",
    errno.EADDRNOTAVAIL: "out of local ports: too many connections to one address",
}

_TLS_REASONS: Final = dict.fromkeys(NOT_TLS_REASONS, "the server on that port does not speak TLS")


class Endpoint(NamedTuple):
    """Where a server is. `tls` asks for TLS with the host's name verified, by the CA of `ca_file` (PEM) if given.

    `headers`, `subprotocols` and `compression` go with a WebSocket's handshake; of its messages none may exceed
    `max_message_bytes`.
    """

    host: str
    port: int
    tls: bool = False
    path: str = ""
    ca_file: str = ""
    headers: tuple[tuple[str, str], ...] = ()
    subprotocols: tuple[str, ...] = ()
    compression: bool = False
    max_message_bytes: int = MAX_MESSAGE_BYTES
    #: In place of `ca_file`, for a client certificate or less verification.
    context: ssl.SSLContext | None = None
    #: All addresses of a host that lists several.
    nodes: tuple[tuple[str, int], ...] = ()
    #: Whether a connection that is there at once is used without giving the other greenlets a turn first.
    at_once: bool = False

    @property
    def address(self) -> str:
        return format_address(self.host, self.port)


@lru_cache(maxsize=16)
def client_context(ca_file: str) -> ssl.SSLContext:
    """The TLS context for a CA file ("": the system's CAs), made once: reading them takes milliseconds."""
    return ssl.create_default_context(cafile=ca_file or None)


class TlsFilter:
    """One TLS client session without a socket. `ssl.SSLError` from any method means that the session is dead."""

    __slots__ = ("_incoming", "_outgoing", "_records", "_tls", "has_ended")

    def __init__(self, server_name: str, context: ssl.SSLContext | None = None, protocols: Sequence[str] = ()) -> None:
        """`protocols` are offered by ALPN."""
        self._incoming = ssl.MemoryBIO()
        self._outgoing = ssl.MemoryBIO()
        #: Whether `receive` has read the server's close_notify.
        self.has_ended = False
        context = context or client_context("")
        if protocols:
            context.set_alpn_protocols(protocols)
        try:
            self._tls = context.wrap_bio(self._incoming, self._outgoing, server_hostname=server_name)
        finally:
            if protocols:  # the session has copied them, and other users may share the context
                context.set_alpn_protocols([])
        # SSLObject's read and write only forward to this. The handshake does not bypass it: subclasses verify there.
        self._records: Any = getattr(self._tls, "_sslobj", self._tls)

    @property
    def protocol(self) -> str | None:
        """The protocol that the server chose by ALPN."""
        return self._tls.selected_alpn_protocol()

    def handshake(self, sock: socket.socket) -> None:
        """Shake hands over a blocking socket. Raises ConnectFailed, ssl.SSLError, OSError."""
        while True:
            try:
                self._tls.do_handshake()
                break
            except ssl.SSLWantReadError:
                self._flush(sock)
                data = sock.recv(_RECORD_BYTES)
                if not data:
                    raise ConnectFailed("TLS handshake failed: closed") from None
                self._incoming.write(data)
        self._flush(sock)

    def _flush(self, sock: socket.socket) -> None:
        data = self._outgoing.read()
        while data:  # gevent's `sendall` costs a further system call
            data = data[sock.send(data) :]

    def send(self, data: bytes) -> bytes:
        """The encrypted bytes of `data`."""
        written = self._records.write(data) if data else 0
        while written < len(data):
            written += self._records.write(memoryview(data)[written:])
        return self._outgoing.read()

    def receive(self, data: bytes) -> bytes:
        """The plain bytes that `data` completes, perhaps none."""
        incoming = self._incoming
        incoming.write(data)
        pieces: list[bytes] = []
        try:
            # OpenSSL takes one record at a time. Reading on until it raises would cost more than decrypting does.
            while piece := self._records.read(_RECORD_BYTES):
                if not (pieces or incoming.pending):
                    return piece  # type: ignore[no-any-return]
                pieces.append(piece)
                if not incoming.pending:
                    break
            else:
                self.has_ended = True
        except ssl.SSLWantReadError:
            pass
        except ssl.SSLZeroReturnError:
            self.has_ended = True
        return b"".join(pieces)

    def receive_into(self, data: bytes, space: memoryview) -> tuple[int, bytes]:
        """As `receive`, for a caller that needs no plain bytes until it has enough to fill `space`.

        Returns how many it has put there, which saves copying them, and the others. It never fills the last byte.
        """
        incoming, read = self._incoming, self._records.read
        incoming.write(data)
        filled, limit = 0, len(space) - _RECORD_BYTES
        try:
            # An incomplete record waits for the next call: OpenSSL's exception for it is slow.
            while (
                filled < limit and incoming.pending >= _SEALED_BYTES and (size := read(_RECORD_BYTES, space[filled:]))
            ):
                filled += size
        except ssl.SSLWantReadError, ssl.SSLZeroReturnError:
            pass
        pending = incoming.pending
        may_wait = pending < _SEALED_BYTES and filled + pending < limit  # OpenSSL may hold most of a record itself
        return filled, b"" if may_wait else self.receive(b"")


def dial(
    endpoint: Endpoint,
    timeout_s: float,
    *,
    context: ssl.SSLContext | None = None,
    via: tuple[str, int] | None = None,
    tunnel: Callable[[socket.socket], None] | None = None,
    protocols: Sequence[str] = (),
    on_connected: Callable[[], None] | None = None,
) -> tuple[socket.socket, TlsFilter | None]:
    """Connect a cooperative socket and shake TLS hands; blocks this greenlet only. Raises ConnectFailed.

    `context`: TLS other than by `ca_file`. `via`: a proxy to connect to instead; `tunnel` asks it the way, before TLS.
    `protocols` are offered by ALPN. `on_connected` is called when only the TLS handshake is left.
    """
    limit = Timeout(timeout_s, ConnectTimeout("connecting timed out"))
    sock = None
    try:
        with limit:
            sock = _connect(*(via or (endpoint.host, endpoint.port)), at_once=endpoint.at_once)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if tunnel is not None:
                tunnel(sock)
            if on_connected is not None:
                on_connected()
            tls = None
            if endpoint.tls:
                context = context or endpoint.context or client_context(endpoint.ca_file)
                tls = TlsFilter(endpoint.host, context, protocols)
                tls.handshake(sock)
            connected, sock = sock, None
            return connected, tls
    except ssl.SSLCertVerificationError as error:
        raise CertificateRefused(f"TLS certificate refused: {error.verify_message}") from None
    except ssl.SSLError as error:
        raise ConnectFailed(
            f"TLS handshake failed: {_TLS_REASONS.get(error.reason, error.reason) or 'closed'}"
        ) from None
    except socket.gaierror, UnicodeError:  # UnicodeError: a name that the resolver is not even asked for
        raise ConnectFailed("the host's name cannot be resolved") from None
    except OSError as error:
        raise ConnectFailed(words_for(error)) from None
    finally:
        if sock is not None:
            sock.close()


def words_for(error: OSError) -> str:
    """Why the system could not connect."""
    return _REFUSALS.get(error.errno or 0, f"cannot connect: {error.strerror}")


def _connect(host: str, port: int, *, at_once: bool = False) -> socket.socket:
    """A connected cooperative socket. Raises OSError."""
    family = _numeric_family(host)
    if family is not None:
        # gevent asks a pool of threads even for an address that is none to resolve: with thousands of users that
        # connect at once, most of the time goes there.
        return connect_to(family, (host, port), at_once=at_once)
    found = gevent.socket.getaddrinfo(host, port, 0, socket.SOCK_STREAM)
    return connect_to_any([(family, address) for family, *_, address in found])


@lru_cache
def _numeric_family(host: str) -> int | None:
    for family in (socket.AF_INET, socket.AF_INET6):
        try:
            socket.inet_pton(family, host)
        except OSError:
            continue
        return family
    return None


def raw_socket(sock: socket.socket) -> _socket.socket:
    """The same connection as the C socket without wrapper, non-blocking; `sock` is spent."""
    raw = _socket.socket(type=socket.SOCK_STREAM, proto=0, fileno=sock.detach())  # the kernel is asked for the rest
    raw.setblocking(False)
    return raw
