"""The objects that a script gets for a call, with the interfaces of grpcio's."""

import sys
from collections.abc import Callable
from time import monotonic, monotonic_ns
from types import TracebackType
from typing import Any, Final, Self

import gevent
import grpc
from locust.exception import RescheduleTask

from swarmproof.core.network.grpc_codes import Code
from swarmproof.load.tracking.lineage import note_loss
from swarmproof.protocols.grpc import Metadatum, metadata_in
from swarmproof.users.grpc.accounts import Accounts
from swarmproof.users.grpc.background import BackgroundRpc
from swarmproof.users.grpc.failures import CallFailure, Cancelled, GivenUp, status_of
from swarmproof.users.grpc.rpc import Rpc

_STATUS_CODES: Final = {code: grpc.StatusCode[code.name] for code in Code}


class Call(grpc.Call, grpc.Future):  # type: ignore[misc]
    """A call that is over. `wait_for_end` is what a running one changes."""

    def __init__(self, rpc: Rpc) -> None:
        self.rpc = rpc

    def wait_for_end(self, timeout: float | None = None) -> None:
        """Return once the call is over. Raises grpc.FutureTimeoutError."""

    def initial_metadata(self) -> tuple[Metadatum, ...]:
        return metadata_in(self.rpc.head or [])

    def trailing_metadata(self) -> tuple[Metadatum, ...]:
        self.wait_for_end()
        return metadata_in(self.rpc.trailers or [])

    def code(self) -> Any:
        self.wait_for_end()
        return _STATUS_CODES[status_of(self.rpc.failure)[0]]

    def details(self) -> str:
        self.wait_for_end()
        return status_of(self.rpc.failure)[1]

    def debug_error_string(self) -> str:
        return f"{self.rpc.method.path}: {self.code().name}: {self.details()}"

    def time_remaining(self) -> float | None:
        return max(0.0, (self.rpc.expires_ns - monotonic_ns()) / 1e9) if self.rpc.expires_ns else None

    def done(self) -> bool:
        return True

    def is_active(self) -> bool:
        return not self.done()

    running = is_active

    def cancel(self) -> bool:
        return False

    def cancelled(self) -> bool:
        return isinstance(self.rpc.failure, Cancelled)

    def add_callback(self, callback: Callable[[], None]) -> bool:
        return False

    def add_done_callback(self, fn: Callable[[Self], None]) -> None:
        if not self.add_callback(lambda: fn(self)):
            fn(self)

    def exception(self, timeout: float | None = None) -> RpcError | None:
        self.wait_for_end(timeout)
        if self.cancelled() and not self.rpc.server.is_abandoned:
            raise grpc.FutureCancelledError
        return None if self.rpc.failure is None else error_of(self.rpc)

    def result(self, timeout: float | None = None) -> Any:
        if (error := self.exception(timeout)) is not None:
            raise error
        return self.rpc.response

    def traceback(self, timeout: float | None = None) -> TracebackType | None:
        try:
            self.result(timeout)
        except RpcError:
            return sys.exc_info()[2]
        return None


class RpcError(Call, grpc.RpcError):  # type: ignore[misc]
    """A call that has failed."""

    def __str__(self) -> str:
        return self.debug_error_string()

    def __repr__(self) -> str:
        return f"<RpcError {self}>"


class CallError(RpcError, RescheduleTask):
    """Its call is recorded as a failure. So if the script does not catch it, Locust only ends the task."""


def error_of(rpc: Rpc) -> RpcError:
    """Return the exception for a failed call, which the current greenlet is about to get."""
    is_cancelled = isinstance(rpc.failure, Cancelled)
    if is_cancelled and rpc.server.is_abandoned:
        raise gevent.GreenletExit
    if is_cancelled or rpc.is_expected:  # no record would show that this has ended a task
        return RpcError(rpc)
    note_loss(gevent.getcurrent(), monotonic_ns())
    return CallError(rpc)


def raising_plainly(on_start: Callable[[], None]) -> Callable[[], None]:
    """A failed call in `on_start` ends the user and not just a task, so it is reported like any exception."""

    def start() -> None:
        try:
            on_start()
        except CallError as error:
            raise RpcError(error.rpc).with_traceback(error.__traceback__) from None

    return start


class RunningCall(Call):
    """A future for a single response."""

    rpc: BackgroundRpc

    def __init__(self, rpc: BackgroundRpc, accounts: Accounts) -> None:
        self.rpc = rpc
        self._accounts = accounts
        #: Whether the script's latest wait for it ended by a timeout.
        self._is_overdue = False

    def _wait_until(self, is_reached: Callable[[], object], timeout: float | None = None) -> None:
        rpc = self.rpc
        if not (rpc.is_done or is_reached()):
            give_up_s = None if timeout is None else monotonic() + timeout
            try:
                while not (rpc.is_done or is_reached()):
                    if not rpc.await_change(None if give_up_s is None else max(0.0, give_up_s - monotonic())):
                        raise grpc.FutureTimeoutError
            except grpc.FutureTimeoutError, gevent.Timeout:
                self._is_overdue = True
                raise
            self._is_overdue = False
            self._accounts.after_wait(rpc, rpc.return_ns or rpc.connection.heard_ns)
        if rpc.ending is not None:
            ending, rpc.ending = rpc.ending, None
            raise ending

    def wait_for_end(self, timeout: float | None = None) -> None:
        self._wait_until(lambda: False, timeout)

    def initial_metadata(self) -> tuple[Metadatum, ...]:
        self._wait_until(lambda: self.rpc.head is not None)
        return super().initial_metadata()

    def done(self) -> bool:
        return self.rpc.is_done or self.cancelled()

    def cancel(self) -> bool:
        return self.rpc.stop(self._cancellation())

    def _cancellation(self) -> Cancelled:
        return GivenUp() if self._is_overdue else Cancelled()

    def add_callback(self, callback: Callable[[], None]) -> bool:
        if not self.rpc.is_done:
            self.rpc.callbacks.append(callback)
        return not self.rpc.is_done


class StreamingCall(RunningCall):
    """An iterator of responses. As in grpcio, dropping it cancels the call."""

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Any:
        rpc = self.rpc
        if not rpc.messages:
            self._wait_until(rpc.messages.__len__)
        if rpc.messages:
            try:
                return rpc.take()
            except CallFailure:
                self.wait_for_end()
        if rpc.failure is None:
            raise StopIteration
        raise error_of(rpc)

    next = __next__

    def __del__(self) -> None:
        rpc = self.rpc
        if not rpc.is_done:  # the garbage collector may run anywhere, so this is left to the event loop
            gevent.get_hub().loop.run_callback(rpc.stop, self._cancellation())
