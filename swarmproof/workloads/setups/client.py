"""The client of a setup: that of a reader, in which every error status raises unless the script expects it."""

from typing import TYPE_CHECKING, Any, Final

import gevent

from swarmproof.load.locust_adapter.http_clients.response_classes import set_response_class
from swarmproof.load.script.exchanges import RawExchange
from swarmproof.workloads.ledger.readers.read_client import STALL_S, ReadClient, ReadError, Response

if TYPE_CHECKING:
    from locust import User
    from locust.env import Environment

#: One request may fill a database. The clients need a finite timeout.
_UNLIMITED_S: Final = 7 * 24 * 3600.0


class UnexpectedResponse(ReadError):
    """Has `response`, as the errors of requests do."""

    def __init__(self, response: Any, problem: str = "") -> None:
        status = response.status_code
        next_step = "" if problem else f"if that is expected, pass expect={{200, {status}}}"
        super().__init__(problem or f"a request returned {status}", status, next_step=next_step)
        self.response = response


class _CaughtResponse(Response):
    """With `catch_response=True`, the script decides, and otherwise the status does at the end of the block."""

    error: UnexpectedResponse | None = None

    def success(self) -> None:
        self.error = None

    def failure(self, reason: object) -> None:
        self.error = UnexpectedResponse(self, str(reason))

    def __exit__(self, *raised: object) -> None:
        error, self.error = self.error, None
        if error and raised[0] is None:
            raise error


class SetupClient(ReadClient):
    names_causes = True

    def __init__(self, environment: Environment, host: str | None, user: type[User] | None) -> None:
        super().__init__(environment, host, user)
        self.reply_within_s = _UNLIMITED_S
        #: The latest request of any protocol.
        self.exchange: RawExchange | None = None
        self._is_open = True
        self._caught: list[_CaughtResponse] = []
        self._callers: set[Any] = set()

    def note_request(
        self, method: str, name: str, took_ns: float, response: Any = None, failure: Exception | str | None = None
    ) -> None:
        super().note_request(method, name, took_ns, response, failure)
        sent = getattr(failure, "sent", None)
        payload = self.protocol.payload_of(sent) if self.protocol and isinstance(sent, tuple) else None
        self.exchange = RawExchange(method, name, response, failure, payload)
        self._callers.add(gevent.getcurrent())

    def _is_error(self, status: int) -> bool:
        return False

    def _http_request(self, method: Any, url: Any, *arguments: Any, **options: Any) -> Any:
        if not self._is_open:  # in a greenlet that an interrupted setup has left behind
            raise gevent.GreenletExit
        expect = options.pop("expect", None)
        response: Any = super()._http_request(method, url, *arguments, **options)
        error = _error_of(response, expect)
        if options.get("catch_response"):
            set_response_class(response, _CaughtResponse)
            response.error = error
            self._caught = [*(earlier for earlier in self._caught if earlier.error), response]
        elif error:
            raise error
        return response

    def raise_unseen_error(self) -> None:
        """Raise an error that only ended another greenlet, or that of a `catch_response` without its block."""
        errors = [getattr(greenlet, "exception", None) for greenlet in self._callers]
        for error in filter(None, (*errors, *(response.error for response in self._caught))):
            raise error

    def suspend(self) -> None:
        """Close the connections, which would count as the load's. Cookies and headers remain for the clean-up."""
        self._is_open, self._caught, self._callers = False, [], set()
        self.close()

    def resume(self) -> None:
        """A server that the test has left hanging must not hold up the verdict, so requests now have a timeout."""
        self._is_open, self.exchange, self.reply_within_s = True, None, STALL_S


def _error_of(response: Any, expect: Any) -> UnexpectedResponse | None:
    if expect is not None:
        from swarmproof.users.http import expect as expectations  # importing it adds command-line options

        expectations.check_form(expect)
        if response.ok or expectations.names_status(expect):
            wrong = expectations.wrong(expect, response)
            return UnexpectedResponse(response, wrong.text) if wrong else None
    return None if response.ok else UnexpectedResponse(response)
