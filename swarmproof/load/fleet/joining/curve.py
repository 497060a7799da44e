"""Configures ZeroMQ's CURVE from the fleet key, and finds out why a worker cannot connect.

The key gives two key pairs: the master's, and one for all workers. A handshake succeeds only with a master that has the
first, and that master admits only the second. This module must not import Locust.
"""

import hashlib
import os
import socket
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import cache
from typing import Any, Final, NamedTuple

import zmq
from zmq.utils import z85
from zmq.utils.monitor import parse_monitor_message

from swarmproof.core.fleet_key import KEY_VARIABLE, FleetKeyError
from swarmproof.load.fleet.joining.address import MasterAddress

#: Changing these two makes other versions appear to have another key.
_SALT: Final = b"swarmproof fleet"
_ITERATIONS: Final = 50_000
#: ZMTP 3.0's greeting has a signature and a version, and then the security mechanism.
_SIGNATURE: Final = b"\xff\0\0\0\0\0\0\0\x01\x7f\x03\0"
_MECHANISM: Final = slice(12, 32)
_GREETING_BYTES: Final = 64
_ANSWER_WITHIN_S: Final = 5.0
_POLL_S: Final = 0.01
#: A master with another key just closes the connection, as one that exits would do once.
_HANDSHAKES: Final = 3


class KeyPairs(NamedTuple):
    """In ZeroMQ's Z85 encoding."""

    master_secret: bytes
    master_public: bytes
    worker_secret: bytes
    worker_public: bytes


@cache
def key_pairs(key: str) -> KeyPairs:
    """Raises FleetKeyError."""
    if not zmq.has("curve"):
        raise FleetKeyError(f"{KEY_VARIABLE} is set, but this pyzmq was built without CURVE; install its wheel")
    secrets = hashlib.pbkdf2_hmac("sha512", os.fsencode(key), _SALT, _ITERATIONS)
    master, worker = z85.encode(secrets[:32]), z85.encode(secrets[32:])
    return KeyPairs(master, zmq.curve_public(master), worker, zmq.curve_public(worker))


def secure_worker(dealer: Any, key: str) -> None:
    """Call it before the socket connects."""
    pairs = key_pairs(key)
    dealer.curve_secretkey, dealer.curve_publickey = pairs.worker_secret, pairs.worker_public
    dealer.curve_serverkey = pairs.master_public


@contextmanager
def worker_socket(address: MasterAddress, key: str | None) -> Iterator[Any]:
    """Yield a blocking socket that is ready to connect to a numeric address."""
    with zmq.Context() as context, context.socket(zmq.DEALER) as dealer:
        dealer.linger, dealer.ipv6 = 0, ":" in address.host
        if key is not None:
            secure_worker(dealer, key)
        yield dealer


def find_master(address: MasterAddress, key: str | None) -> MasterAddress:
    """Return the numeric address at which the master answers.

    Raises OSError if none does, and FleetKeyError if it disagrees about the key.
    """
    ours = b"NULL" if key is None else b"CURVE"
    for _ in range(_HANDSHAKES):
        found, theirs = _greet(address, ours)
        if theirs != ours and key is None:
            raise FleetKeyError(f"the master at {address} requires a key; set {KEY_VARIABLE} as it is set there")
        if theirs != ours:
            raise FleetKeyError(
                f"the master at {address} uses no key, so this worker does not trust it; set {KEY_VARIABLE} there too, "
                "and start it with `swarmproof run` or with swarmproof's extension"
            )
        if key is None or _shakes_hands(found, key):
            return found
    raise FleetKeyError(f"the master at {address} has another key; set {KEY_VARIABLE} as it is set there")


def _greet(address: MasterAddress, mechanism: bytes) -> tuple[MasterAddress, bytes]:
    """Return the peer's address and mechanism. ZeroMQ's events cannot tell a refusal from a tunnel without a master."""
    with socket.create_connection(address, _ANSWER_WITHIN_S) as peer, peer.makefile("rb") as received:
        if peer.getpeername() == peer.getsockname():  # TCP can connect a free local port to itself
            raise ConnectionError("nothing listens there")
        host = socket.getnameinfo(peer.getpeername(), socket.NI_NUMERICHOST | socket.NI_NUMERICSERV)[0]
        peer.sendall(_SIGNATURE)
        greeting = received.read(_GREETING_BYTES)
        if len(greeting) < _GREETING_BYTES or greeting[0] != _SIGNATURE[0]:
            raise ConnectionError("the port is open, but no master answers there")
        with suppress(OSError):  # now the master can report a mismatch too
            peer.sendall(mechanism.ljust(_GREETING_BYTES - len(_SIGNATURE), b"\0"))
    return address._replace(host=host), greeting[_MECHANISM].rstrip(b"\0")


def _shakes_hands(address: MasterAddress, key: str) -> bool:
    endings = zmq.EVENT_HANDSHAKE_SUCCEEDED | zmq.EVENT_DISCONNECTED
    with worker_socket(address, key) as dealer, dealer.get_monitor_socket(endings) as monitor:
        try:
            dealer.connect(f"tcp://{address}")
            deadline = time.monotonic() + _ANSWER_WITHIN_S
            while not monitor.poll(0):  # a blocking poll would stop the other greenlets of a Locust process
                if time.monotonic() > deadline:
                    raise TimeoutError("the master does not complete the handshake")
                time.sleep(_POLL_S)
            return parse_monitor_message(monitor.recv_multipart())["event"] == zmq.EVENT_HANDSHAKE_SUCCEEDED
        finally:
            dealer.disable_monitor()
