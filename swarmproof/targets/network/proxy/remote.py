"""Connects a link to a service that the run did not start: by name, with TLS if asked, and never blocking the loop.

A connection is opened only on behalf of a client, so the service gets no probes.

The link speaks TLS in place of the client, so swarmproof needs no certificate.
"""

import errno
import os
import socket
import ssl
import threading
import time
from collections.abc import Callable
from typing import Any, Final

from swarmproof.targets.network.outside import Outside, Reachability
from swarmproof.targets.network.proxy.answers import Answers
from swarmproof.targets.network.proxy.loop import READ, WRITE, Loop

#: A hosted service's addresses change. If a later lookup fails, the earlier ones are kept.
ADDRESSES_VALID_S: Final = 30.0
#: For one address, including the TLS handshake.
CONNECT_WITHIN_S: Final = 10.0

_Address = tuple[socket.AddressFamily, Any]


class _TlsSocket(ssl.SSLSocket):
    """Behaves like a plain non-blocking socket. A read takes a whole record, so none waits unnoticed by the loop."""

    def recv_into(self, buffer: Any, nbytes: int | None = None, flags: int = 0) -> int:
        try:
            return super().recv_into(buffer, nbytes, flags)
        except ssl.SSLWantReadError, ssl.SSLWantWriteError:
            raise BlockingIOError from None

    def send(self, data: Any, flags: int = 0) -> int:
        try:
            return super().send(data, flags)
        except ssl.SSLWantReadError, ssl.SSLWantWriteError:
            raise BlockingIOError from None

    def shutdown(self, how: int) -> None:
        socket.socket.shutdown(self, how)  # SSLSocket would stop decrypting the reply


class Remote:
    """The way to one service. Errors: OSError if the CA file cannot be read."""

    def __init__(self, loop: Loop, address: tuple[str, int], outside: Outside) -> None:
        self.loop, self.address, self.outside = loop, address, outside
        self.answers = Answers()
        self._connections = Reachability()
        self.context = ssl.create_default_context(cafile=outside.ca_file or None) if outside.uses_tls else None
        if self.context is not None:
            self.context.sslsocket_class = _TlsSocket
            self.context.set_alpn_protocols(["http/1.1"])
        self._addresses: list[_Address] = []
        self._valid_until_s = 0.0
        self._is_looking_up = False
        self._waiting: set[Dial] = set()

    @property
    def reachability(self) -> Reachability:
        answers = self.answers
        return self._connections._replace(
            asked=answers.asked, answered=answers.answered, why_unanswered=answers.problem
        )

    def note_end(self, error: OSError | None) -> None:
        """The service has ended a connection. With TLS 1.3, a missing client certificate shows only here."""
        if isinstance(error, ssl.SSLError) and error.reason and "ALERT" in error.reason:
            self.answers.problem = f"it ended TLS ({error.reason.lower().replace('_', ' ')})"
        elif not self.answers.problem:
            hint = "a client certificate" if self.outside.uses_tls else "TLS (https://)"
            self.answers.problem = f"it closed the connection, and may require {hint}"

    def look_up(self, dial: Dial) -> None:
        """Give it the addresses as soon as there are any."""
        if time.monotonic() >= self._valid_until_s and not self._is_looking_up:
            try:
                threading.Thread(target=self._resolve, name="resolver", daemon=True).start()
            except RuntimeError as error:
                raise OSError(str(error)) from error
            self._is_looking_up = True
        if self._addresses:
            dial.try_addresses(self._addresses)
        else:
            self._waiting.add(dial)

    def forget(self, dial: Dial) -> None:
        self._waiting.discard(dial)

    def note(self, error: str) -> None:
        """Record the result of one connection attempt; `error` is empty for a success."""
        before = self._connections
        if error and error != before.error:
            print(f"cannot reach {self.address[0]}:{self.address[1]}: {error}", flush=True)
        failed = before.failed + bool(error)
        self._connections = Reachability(before.attempts + 1, failed, error or before.error, bool(error))

    def _resolve(self) -> None:
        found: list[_Address] = []
        problem = ""
        try:
            found = [(one[0], one[4]) for one in socket.getaddrinfo(*self.address, type=socket.SOCK_STREAM)]
        except (OSError, UnicodeError) as error:
            problem = f"its name cannot be resolved ({getattr(error, 'strerror', None) or error})"
        self.loop.call_from_thread(lambda: self._resolved(found, problem))

    def _resolved(self, found: list[_Address], problem: str) -> None:
        self._is_looking_up = False
        self._addresses = sorted(found, key=lambda one: one[0] != socket.AF_INET) or self._addresses
        self._valid_until_s = time.monotonic() + ADDRESSES_VALID_S * bool(self._addresses)
        waiting, self._waiting = self._waiting, set()
        for dial in waiting:
            dial.try_addresses(self._addresses, problem)


class Dial:
    """One attempt to reach the service, at each of its addresses in turn. `done` gets the socket, or None."""

    def __init__(self, remote: Remote, done: Callable[[socket.socket | None], None]) -> None:
        self._remote, self._loop, self._done = remote, remote.loop, done
        self._socket: socket.socket | None = None
        self._left: list[_Address] = []

    def cancel(self) -> None:
        self._remote.forget(self)
        if self._socket is not None:
            self._loop.forget(self._socket)
            self._socket.close()
            self._socket = None

    def try_addresses(self, addresses: list[_Address], problem: str = "") -> None:
        self.cancel()
        if not addresses:
            self._remote.note(problem)
            self._done(None)
            return
        (family, address), *left = addresses
        self._left = left
        try:
            self._socket = sock = socket.socket(family, socket.SOCK_STREAM)
            sock.setblocking(False)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if (code := sock.connect_ex(address)) not in (0, errno.EINPROGRESS):
                raise OSError(code, os.strerror(code))
        except OSError as error:
            self.try_addresses(left, error.strerror or str(error))
            return
        self._loop.watch(sock, WRITE, self._advance)
        self._loop.call_at(time.monotonic() + CONNECT_WITHIN_S, lambda: self._time_out(left))

    def _time_out(self, left: list[_Address]) -> None:
        if self._socket is not None and self._left is left:
            self.try_addresses(left, f"no connection within {CONNECT_WITHIN_S:g} s")

    def _advance(self, mask: int) -> None:
        assert self._socket is not None
        try:
            if code := self._socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
                raise OSError(code, os.strerror(code))
            if (context := self._remote.context) is not None:
                self._shake_hands(context)
        except (ssl.SSLWantReadError, ssl.SSLWantWriteError) as wanted:
            self._loop.watch(self._socket, READ if isinstance(wanted, ssl.SSLWantReadError) else WRITE, self._advance)
        except ssl.SSLCertVerificationError as error:
            self.try_addresses([], f"its certificate was not accepted ({error.verify_message.rstrip('.')})")
        except OSError as error:
            self.try_addresses(self._left, error.strerror or str(error))
        else:
            sock, self._socket = self._socket, None
            self._loop.forget(sock)
            self._remote.note("")
            self._done(sock)

    def _shake_hands(self, context: ssl.SSLContext) -> None:
        assert self._socket is not None
        if not isinstance(self._socket, ssl.SSLSocket):
            self._loop.forget(self._socket)
            name = self._remote.address[0]
            self._socket = context.wrap_socket(self._socket, server_hostname=name, do_handshake_on_connect=False)
        self._socket.do_handshake()
