"""Applies the fleet key to Locust's sockets, and reports peers that disagree about it."""

import hmac
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import cache
from typing import Any, Final, NoReturn

import gevent
import zmq
from locust import events
from locust.env import Environment
from zmq.utils import z85
from zmq.utils.monitor import parse_monitor_message

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.core.fleet_key import KEY_VARIABLE, FleetKeyError, fleet_key, key_environment, take_key
from swarmproof.load.fleet.joining.address import MasterAddress
from swarmproof.load.fleet.joining.curve import find_master, key_pairs, secure_worker
from swarmproof.load.fleet.joining.notices import MAX_PEER_CHARS, NOTICES
from swarmproof.load.locust_adapter.channel.sockets import around_download, prepare_sockets, quiet_retries, socket_of
from swarmproof.records.plain_text import printable

#: Where ZeroMQ asks whether a client is allowed (RFC 27, ZAP). Without a socket there, it allows every client.
_AUTHENTICATOR: Final = "inproc://zeromq.zap.01"
_OTHER_KEY: Final = f"a worker with another key was refused; give it the same {KEY_VARIABLE}"
#: A worker that the master accepts has usually connected by then.
_DIAGNOSE_EVERY_S: Final = 2.0


@cache
def secure_channel() -> None:
    """Call it before Locust creates its runner."""
    prepare_sockets(_secure)
    around_download(checking_key)
    events.init.add_listener(_on_init)


def exit_with_error(message: str) -> NoReturn:
    """End this Locust process, from any greenlet."""
    print(f"error: {printable(message[:MAX_PEER_CHARS])}", file=sys.stderr)
    sys.exit(EXIT_HARNESS)


def usable_key() -> str | None:
    """Return the key, or None if there is none. One that cannot be used ends the process."""
    try:
        if key := fleet_key():
            key_pairs(key)
    except FleetKeyError as error:
        exit_with_error(str(error))
    return key


@contextmanager
def checking_key(host: str, port: int) -> Iterator[None]:
    """While a worker waits for its master, end it if the two disagree about the key."""

    def diagnose() -> None:
        while True:
            gevent.sleep(_DIAGNOSE_EVERY_S)
            try:
                with suppress(OSError, UnicodeError):
                    find_master(MasterAddress(host.strip("[]"), port), usable_key())
                    return
            except FleetKeyError as error:
                exit_with_error(str(error))

    greenlet = gevent.spawn(diagnose)
    try:
        with quiet_retries():  # sends fail once ZeroMQ has seen that the master uses another mechanism
            yield
    finally:
        greenlet.kill(block=False)


def _on_init(environment: Environment, **_: Any) -> None:
    if environment.parsed_options is not None:  # the environment of a program that uses Locust as a library is not ours
        take_key()
    if key_environment() and (socket := socket_of(environment.runner)) and socket.mechanism != zmq.CURVE:
        exit_with_error(f"{KEY_VARIABLE} came too late for the connection; import swarmproof at the top of the script")


def _secure(socket: Any) -> None:
    key = usable_key()
    if socket.type == zmq.ROUTER:
        # Otherwise ZeroMQ ignores a worker that reconnects while its old connection is open. The key is checked first.
        socket.router_handover = True
        _serve(socket, key)
    elif key:
        secure_worker(socket, key)


def _serve(router: Any, key: str | None) -> None:
    """Start the greenlets that check and report a master's peers. They end when ZeroMQ has destroyed the socket."""
    authenticator = None
    if key:
        pairs, requests = key_pairs(key), router.context.socket(zmq.REP)
        requests.bind(_AUTHENTICATOR)
        authenticator = gevent.spawn(_authenticate, requests, z85.decode(pairs.worker_public))
        router.curve_server, router.curve_secretkey, router.zap_domain = True, pairs.master_secret, b"swarmproof"
    monitor = router.get_monitor_socket(zmq.EVENT_HANDSHAKE_FAILED_PROTOCOL | zmq.EVENT_MONITOR_STOPPED)
    reporter = gevent.spawn(_report_failures, monitor, has_key=bool(key))
    if authenticator is not None:
        reporter.link_value(lambda _: (authenticator.kill(), requests.close(0)))


def _authenticate(requests: Any, worker_key: bytes) -> None:
    while True:
        version, number, *_, client_key = requests.recv_multipart()
        is_allowed = hmac.compare_digest(client_key, worker_key)
        requests.send_multipart([version, number, b"200" if is_allowed else b"400", b"", b"", b""])
        if not is_allowed:
            NOTICES.show(_OTHER_KEY)


def _report_failures(monitor: Any, *, has_key: bool) -> None:
    while (event := parse_monitor_message(monitor.recv_multipart()))["event"] != zmq.EVENT_MONITOR_STOPPED:
        if event["value"] == zmq.PROTOCOL_ERROR_ZMTP_CRYPTOGRAPHIC:
            NOTICES.show(_OTHER_KEY)
        elif event["value"] == zmq.PROTOCOL_ERROR_ZMTP_MECHANISM_MISMATCH:
            NOTICES.show(
                f"a worker without a key was refused; set {KEY_VARIABLE} there, and start it with `swarmproof worker`"
                if has_key
                else f"a worker with a key cannot join, because this master has none; set {KEY_VARIABLE} here too"
            )
    monitor.close(0)
