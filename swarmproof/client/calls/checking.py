"""Runs a script's checks of a reply: its class's `check`, and a request's `expect=`."""

from typing import Any

from swarmproof.client.base import Client
from swarmproof.client.recording.check_answers import error_in
from swarmproof.client.recording.expectations import wrong_result
from swarmproof.client.recording.failures import RequestFailure, ServerError, UnexpectedResult
from swarmproof.protocols.calls.messages import as_bytes
from swarmproof.records.measurements.violations import PAYLOAD
from swarmproof.targets.stores.store import NotDone


class CheckingClient(Client):
    """A client whose replies the script can check. Each method records the violation that it returns."""

    def _run_check(self, name: str, sent: Any, received: Any) -> RequestFailure | None:
        try:
            wrong = error_in(self.user.check(sent, received))
        except (ServerError, NotDone) as error:
            return _declared(error)
        if not wrong:
            return None
        return self._violation(
            PAYLOAD, name, self._example(sent), as_bytes(received), wrong, sent=self.shown_request(sent)
        )

    def shown_request(self, sent: Any) -> bytes:
        """Internal: return a request as it is printed beside its wrong reply, if the client itself has made it."""
        return b""

    def _example(self, sent: Any) -> bytes:
        """Return what a violation records of its request. Parameters may be credentials."""
        return b""

    def _compare(self, name: str, result: Any, expect: Any, sent: Any = None) -> RequestFailure | None:
        try:
            wrong = wrong_result(expect, result)
        except (ServerError, NotDone) as error:
            return _declared(error)
        if wrong is None:
            return None
        detail = f"{wrong.text}: {wrong.detail}" if wrong.detail else wrong.text
        self._violation(
            PAYLOAD, name, as_bytes(wrong.expected), as_bytes(repr(result)), detail, sent=self.shown_request(sent)
        )
        return UnexpectedResult(f"{name}: {detail}" if self.connector.is_reader else PAYLOAD)


def _declared(error: ServerError | NotDone) -> ServerError:
    """Return the failure that a script's check has raised."""
    return error if isinstance(error, ServerError) else ServerError(str(error), is_refusal=True)
