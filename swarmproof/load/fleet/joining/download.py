"""The requests of `swarmproof worker` to a master. This module must not import Locust."""

import socket
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any, Final
from uuid import uuid4

import msgpack
import zmq

from swarmproof.load.fleet.joining import messages
from swarmproof.load.fleet.joining.address import MasterAddress
from swarmproof.load.fleet.joining.archive import MAX_BYTES
from swarmproof.load.fleet.joining.curve import worker_socket
from swarmproof.load.fleet.joining.messages import Offer, OfferRequest, PieceRequest, WorkerFailure, version_of
from swarmproof.targets.runtime.errors import TargetError

#: A master that has ended its run stays silent, so this is also the longest delay before the next run is noticed.
_OFFER_WITHIN_MS: Final = 3000
#: All workers of a large fleet may be sharing the master's link.
_PIECE_WITHIN_MS: Final = 60_000
_NOTICE_WITHIN_MS: Final = 1000
#: Leaves room for the archive's headers.
_MAX_ARCHIVE_BYTES: Final = 2 * MAX_BYTES


class MasterConnection:
    """Its methods raise OSError if the master does not answer, and TargetError if its answer cannot be used."""

    def __init__(self, dealer: Any) -> None:
        self._dealer = dealer

    def offer(self, finished: str, *, wants_files: bool) -> Offer:
        version = version_of("swarmproof")
        request = OfferRequest(version=version, host=socket.gethostname(), finished=finished, wants_files=wants_files)
        self._send(messages.LOCUSTFILE, {"version": version_of("locust"), messages.OFFER: request})
        kind, data = self._receive(_OFFER_WITHIN_MS)
        if kind != messages.OFFER:
            problem = (
                f"the master runs plain Locust or an older swarmproof, and the worker has swarmproof {version}; "
                "start the master with `swarmproof run` of that version"
            )
            self._send_last(problem, None)  # Locust logs the type of an unknown message
            raise TargetError(problem)
        offer: Offer = data
        return offer

    def archive(self, offer: Offer) -> bytes:
        size_bytes, archive = offer["files"]["size_bytes"] if "files" in offer else 0, bytearray()
        if size_bytes > _MAX_ARCHIVE_BYTES:
            raise TargetError(f"the master's files exceed {MAX_BYTES >> 20} MiB")
        while len(archive) < size_bytes:
            self._send(messages.PIECE, PieceRequest(master=offer["master"], offset=len(archive)))
            if not (piece := self._receive(_PIECE_WITHIN_MS)[1]):
                raise ConnectionError("the master was replaced during the download")
            archive += piece
        return bytes(archive)

    def report_failure(self, master: str, problem: str) -> None:
        self._send_last(messages.FAILURE, WorkerFailure(master=master, host=socket.gethostname(), problem=problem))

    def _send_last(self, kind: str, data: object) -> None:
        self._dealer.linger = _NOTICE_WITHIN_MS
        self._send(kind, data)

    def _send(self, kind: str, data: object) -> None:
        with suppress(zmq.Again):  # the handshake has failed, so no answer will come
            self._dealer.send(msgpack.dumps((kind, data, self._dealer.identity.decode())), zmq.NOBLOCK)

    def _receive(self, within_ms: int) -> tuple[str, Any]:
        if not self._dealer.poll(within_ms):
            raise TimeoutError("it offers no new run")
        kind, data, _ = msgpack.loads(self._dealer.recv())
        return kind, data


@contextmanager
def connection_to(address: MasterAddress, key: str | None) -> Iterator[MasterConnection]:
    with worker_socket(address, key) as dealer:
        dealer.identity = f"{socket.gethostname()}_{uuid4().hex}".encode()
        dealer.maxmsgsize, dealer.rcvhwm = MAX_BYTES, 1
        dealer.connect(f"tcp://{address}")
        yield MasterConnection(dealer)
