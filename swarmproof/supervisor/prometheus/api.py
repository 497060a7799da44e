"""A client of Prometheus's HTTP API (https://prometheus.io/docs/prometheus/latest/querying/api/)."""

import base64
import email.message
import http.client
import json
import math
import ssl
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Mapping
from concurrent.futures import Future
from typing import Any, Final, NamedTuple
from urllib.parse import unquote_to_bytes, urlencode, urlsplit

from tenacity import (
    RetryCallState,
    Retrying,
    retry_if_exception_type,
    stop_after_attempt,
    stop_before_delay,
    wait_exponential,
)

from swarmproof.core.message import ProblemError
from swarmproof.core.redaction import redact
from swarmproof.core.redaction.credentials import occurrences_of
from swarmproof.core.redaction.patterns import hide
from swarmproof.supervisor.plan.prometheus_table import PrometheusTable
from swarmproof.targets.runtime.sockets.loopback import port_of

#: Enough for 100 series with the most points that the API returns.
MAX_REPLY_BYTES: Final = 32 * 2**20
#: For one request. The server is asked to give up a little earlier, so that it can say why.
TIMEOUT_S: Final = 20.0
_SERVER_SHARE: Final = 0.9
_MAX_TEXT_CHARS: Final = 200
#: A busy server, or the proxy before it, is asked again: after its Retry-After, or else after 0.5, 1 and 2 s.
_BUSY_STATUSES: Final = (429, 502, 503)
_ATTEMPTS: Final = 4
_BACKOFF: Final = wait_exponential(multiplier=0.5)
_RETRY_WITHIN_S: Final = 30.0

#: A cluster of VictoriaMetrics says this with a field of its own.
PARTIAL: Final = "the answer is partial, as when a storage node is down"

NARROW: Final = "select fewer series, or aggregate them, as in max by (instance) (...)"
CORRECT: Final = "correct the query"
_CHECK_URL: Final = "check the url of Prometheus, which ends before /api/v1"
_CHECK_LOGIN: Final = "check the headers for Prometheus"
_STEPS_BY_STATUS: Final = {400: CORRECT, 401: _CHECK_LOGIN, 403: _CHECK_LOGIN, 422: CORRECT, 504: NARROW}


class QueryError(ProblemError):
    """The server gave no usable answer."""


class _BusyError(QueryError):
    """The same request may succeed later."""

    def __init__(self, text: str, retry_after: str = "") -> None:
        super().__init__(text, next_step="see the load and the limits of Prometheus, and of any proxy before it")
        self.retry_after_s = float(retry_after) if retry_after.isdecimal() else 0.0


class _HttpReply(NamedTuple):
    status: int
    headers: email.message.Message
    body: bytes


class RawSeries(NamedTuple):
    """`values` has the value at each step that has one, by the server's time."""

    labels: Mapping[str, str]
    values: Mapping[float, float]


class Matrix(NamedTuple):
    series: list[RawSeries]
    warnings: list[str]


class RangeSteps(NamedTuple):
    """The parameters of a range query, in seconds of the server's clock."""

    start: int
    end: int
    step: int


class _NoRedirects(urllib.request.HTTPRedirectHandler):
    """The headers may hold secrets, which are only for the address that the user gave."""

    def redirect_request(self, *_: Any, **__: Any) -> None:
        return None


class PrometheusApi:
    """Its requests together end within `within_s`. Errors of all methods: QueryError."""

    def __init__(self, table: PrometheusTable, within_s: float) -> None:
        url = urlsplit(table.url)
        login, _, address = url.netloc.rpartition("@")
        self._url, self._parameters = f"{url.scheme}://{address}{url.path.rstrip('/')}", url.query
        self._headers = dict(table.headers)
        if login:
            basic = f"Basic {base64.b64encode(unquote_to_bytes(login)).decode()}"
            self._headers = {"Authorization": basic} | self._headers
        self._secrets, self._ca_file = table.secrets, table.ca_file
        self._deadline_s = time.monotonic() + within_s

    def now(self) -> float:
        """Return the server's time. A query without one is evaluated at that."""
        data, _ = self._get("query", {"query": "vector(1)"})
        try:
            if math.isfinite(now_s := float(data["result"][0]["value"][0])):
                return now_s
        except LookupError, TypeError, ValueError, OverflowError:
            pass
        raise _not_the_api()

    def query_range(self, query: str, steps: RangeSteps) -> Matrix:
        data, warnings = self._get("query_range", {"query": query, **steps._asdict()})
        try:
            if any(one.get("histograms") for one in data["result"]):
                step = "apply histogram_quantile(), histogram_count() or histogram_sum() to it"
                raise QueryError("the query returns a native histogram, which is not a number", next_step=step)
            series = [
                RawSeries(
                    {key: str(value) for key, value in one["metric"].items()},
                    {round(float(at_s), 3): float(value) for at_s, value in one["values"]},
                )
                for one in data["result"]
            ]
        except LookupError, TypeError, ValueError, AttributeError, OverflowError:
            raise _not_the_api() from None
        return Matrix(series, warnings)

    def shown(self, text: object) -> str:
        """Return a server's text as one short line. A server may repeat the headers that it got."""
        line = str(text)
        for secret in self._secrets:
            line = hide(line, list(occurrences_of(secret, line)))
        line = " ".join("".join(one if one.isprintable() else " " for one in redact(line)).split())
        return line if len(line) <= _MAX_TEXT_CHARS else f"{line[: _MAX_TEXT_CHARS - 3]}..."

    def _get(self, endpoint: str, parameters: Mapping[str, object]) -> tuple[Any, list[str]]:
        within_s = min(_RETRY_WITHIN_S, self._deadline_s - time.monotonic())
        retrying = Retrying(
            retry=retry_if_exception_type(_BusyError),
            wait=_pause_s,
            stop=stop_after_attempt(_ATTEMPTS) | stop_before_delay(within_s),
            reraise=True,
        )
        return retrying(lambda: self._content(self._exchange(endpoint, parameters)))

    def _content(self, reply: _HttpReply) -> tuple[Any, list[str]]:
        """Return its data and its warnings."""
        status, headers, body = reply
        if 300 <= status < 400:
            where = self.shown(headers.get("Location", "").partition("?")[0])
            step = "give the final address as the url of Prometheus, or the headers for its login"
            raise QueryError(f"Prometheus redirected to {where}, and redirects are not followed", next_step=step)
        if len(body) > MAX_REPLY_BYTES:
            raise QueryError(f"the answer of Prometheus exceeds {MAX_REPLY_BYTES >> 20} MiB", next_step=NARROW)
        try:
            content = json.loads(body)
        except ValueError, RecursionError:
            content = None
        content = content if isinstance(content, dict) else {}
        if content.get("status") == "error" or not 200 <= status < 300:
            raise self._error(reply, content)
        warnings = content.get("warnings") or []
        if content.get("status") != "success" or not isinstance(warnings, list):
            raise _not_the_api()
        partial = [PARTIAL] if content.get("isPartial") else []
        return content.get("data"), [*partial, *map(self.shown, warnings)]

    def _error(self, reply: _HttpReply, content: Mapping[str, Any]) -> QueryError:
        if content.get("status") == "error":
            error = self.shown(f"{content.get('errorType', reply.status)}: {content.get('error', '')}")
            text, step = f"Prometheus answered {error}", _STEPS_BY_STATUS.get(reply.status, "see its log")
        else:
            text = f"Prometheus answered with status {reply.status}"
            step = _STEPS_BY_STATUS[reply.status] if reply.status in (401, 403, 504) else _CHECK_URL
        if content.get("errorType") == "timeout":  # its status is 503 too
            return QueryError(text, next_step=NARROW)
        if reply.status in _BUSY_STATUSES:
            return _BusyError(text, reply.headers.get("Retry-After", ""))
        return QueryError(text, next_step=step)

    def _exchange(self, endpoint: str, parameters: Mapping[str, object]) -> _HttpReply:
        """A thread waits for the reply, because a socket's timeout bounds neither a name lookup nor a trickle."""
        timeout_s = min(TIMEOUT_S, self._deadline_s - time.monotonic())
        if timeout_s <= 0:
            raise QueryError("the earlier queries used up the time for Prometheus", next_step=NARROW)
        query = urlencode({**parameters, "timeout": f"{_SERVER_SHARE * timeout_s:.3f}"})
        url = f"{self._url}/api/v1/{endpoint}?{'&'.join(filter(None, (self._parameters, query)))}"
        reply: Future[_HttpReply] = Future()

        def fetch() -> None:
            try:
                reply.set_result(self._fetch(url, timeout_s))
            except Exception as error:  # `result` raises it
                reply.set_exception(error)

        threading.Thread(target=fetch, name="prometheus", daemon=True).start()
        try:
            return reply.result(timeout_s)
        except (OSError, http.client.HTTPException, ValueError) as error:
            cause = error.reason if isinstance(error, urllib.error.URLError) else error
            if isinstance(cause, TimeoutError):
                raise QueryError(f"Prometheus did not answer within {timeout_s:.0f} s", next_step=_CHECK_URL) from None
            if isinstance(cause, ssl.SSLCertVerificationError):
                text = f"the certificate of Prometheus was not accepted: {self.shown(cause.verify_message)}"
                raise QueryError(text, next_step="name its CA with ca_file or --prometheus-ca") from None
            why = self.shown(getattr(cause, "strerror", None) or cause)
            raise QueryError(
                f"cannot reach Prometheus at {self.shown(self._url)}: {why}", next_step=_CHECK_URL
            ) from None

    def _fetch(self, url: str, timeout_s: float) -> _HttpReply:
        handlers: list[urllib.request.BaseHandler] = [_NoRedirects()]
        if port_of(url):  # a proxy would get the credentials, and ask its own machine
            handlers.append(urllib.request.ProxyHandler({}))
        if url.startswith("https:"):
            handlers.append(urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=self._ca_file)))
        request = urllib.request.Request(url, headers={"User-Agent": "swarmproof"} | self._headers)
        try:
            response = urllib.request.build_opener(*handlers).open(request, timeout=timeout_s)
        except urllib.error.HTTPError as error:
            response = error
        with response:
            return _HttpReply(response.status, response.headers, response.read(MAX_REPLY_BYTES + 1))


def _pause_s(state: RetryCallState) -> float:
    error = state.outcome.exception() if state.outcome else None
    return max(_BACKOFF(state), error.retry_after_s if isinstance(error, _BusyError) else 0.0)


def _not_the_api() -> QueryError:
    return QueryError("the server's answer is not that of Prometheus's query API", next_step=_CHECK_URL)
