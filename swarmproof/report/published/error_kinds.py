"""The kind of a failed request. It is always one of the fixed words here, whatever the error's text holds."""

import builtins
import re
from http import HTTPStatus
from typing import Final

from swarmproof.core.network.grpc_codes import Code
from swarmproof.records.measurements import violations

OTHER_ERROR: Final = "other error"

#: The exceptions of Python and of Locust's HTTP clients, whose `repr` is the error's text.
_EXCEPTIONS: Final = (
    *(name for name, value in vars(builtins).items() if isinstance(value, type) and issubclass(value, BaseException)),
    *("CatchResponseError", "ChunkedEncodingError", "ConnectTimeout", "ConnectTimeoutError", "HTTPConnectionClosed"),
    *("HTTPParseError", "JSONDecodeError", "ProtocolError", "ReadTimeout", "ReadTimeoutError", "RemoteDisconnected"),
    *("RetriesExceeded", "SSLCertVerificationError", "SSLError", "Timeout", "TooManyRedirects", "gaierror"),
)
#: The words with which our own clients begin an error.
_OURS: Final = (
    *(violations.UNKNOWN_ID, violations.DUPLICATE, violations.LATE, violations.CROSSED, violations.PAYLOAD),
    *(violations.VERSION, violations.SHAPE, violations.MISSING, violations.TIMESTAMP, violations.ACK, violations.TYPE),
    *(violations.STATUS, violations.WITHOUT_SETUP, Code.DEADLINE_EXCEEDED.name),
    *("connection refused", "connection reset", "connection closed by server", "connection dropped"),
    *("connecting timed out", "the host's name cannot be resolved", "TLS certificate refused", "TLS handshake failed"),
    *("opening handshake failed", "websocket closed by server", "login failed", "server busy", "outcome unknown"),
    *("an assert of the scenario failed", "the scenario's code raised", "on_connect failed"),
)
#: JSON-RPC reserves these codes. Any other is the application's, and may be data.
_RPC_CODES: Final = range(-32_768, -31_999)

#: By the beginning of an error's text.
_KINDS: Final = {
    **{f"{name}(": name for name in _EXCEPTIONS},
    **{words: words for words in _OURS},
    **{f"status {code.name}": f"status {code.name}" for code in Code},
    "error ": "error reply",
    "error:": "error reply",
    "refused:": "refused",
}
_BEGINNINGS: Final = re.compile("|".join(map(re.escape, sorted(_KINDS, key=len, reverse=True))))
#: As our clients, `requests` and Locust's `FastHttpUser` state an HTTP status.
_STATUS: Final = re.compile(
    r"""(?:status |wrong status: (?:status )?|HTTPError\(['"]|(?:Locust)?BadStatusCode\((?:\S+, )?code=)(\d{3})\b"""
)
_RPC_CODE: Final = re.compile(r"error (-\d{5})\b")
_STATUSES: Final = frozenset(str(status) for status in range(HTTPStatus.CONTINUE, 600))


def error_kind(text: str) -> str:
    """Such as `status 409`, `ConnectionRefusedError` or `payload mismatch`, for a row of Locust's table of errors."""
    if (found := _STATUS.match(text)) and (kind := status_kind(found[1])):
        return kind
    if (found := _RPC_CODE.match(text)) and int(found[1]) in _RPC_CODES:
        return f"error {int(found[1])}"
    return _KINDS[found[0]] if (found := _BEGINNINGS.match(text)) else OTHER_ERROR


def status_kind(status: str) -> str:
    """Return the kind for an HTTP status, and "" for any other code."""
    return f"status {status}" if status in _STATUSES else ""
