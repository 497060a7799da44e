"""Requests to the API server, with time limits, retries and one kind of error message."""

import json
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlencode, urlsplit

import urllib3
import websocket

from swarmproof.core.redaction import redact
from swarmproof.targets.kubernetes_api.channel import Channel
from swarmproof.targets.kubernetes_api.errors import ApiError, ApiUnreachable
from swarmproof.targets.kubernetes_api.login import Login

CONNECT_WITHIN_S: Final = 5.0
ANSWER_WITHIN_S: Final = 15.0
#: A throttled request is repeated for this long, which outlasts a burst of other clients' requests.
_RETRY_WITHIN_S: Final = 30.0
#: The pause without a Retry-After. It doubles with each attempt, up to the second value.
_FIRST_PAUSE_S, _MAX_PAUSE_S = 0.1, 2.0
_MAX_DETAIL: Final = 600
_CONNECTIONS: Final = 16
_ESCAPED_BY_GO: Final = {ord(one): f"\\u{ord(one):04x}" for one in "<>&\u2028\u2029"}

Query = Mapping[str, Any]


def _encode(body: Any) -> bytes:
    """JSON as the server writes it, because the `test` of a JSON patch compares strings with their escapes."""
    return json.dumps(body, ensure_ascii=False).translate(_ESCAPED_BY_GO).encode(errors="backslashreplace")


class Api:
    """Safe to use from several threads. Calls raise ApiError and ApiUnreachable."""

    def __init__(self, context: str, kubeconfig: Path | None) -> None:
        self.context, self.login = context, Login(context, kubeconfig)
        from kubernetes.client.rest import RESTClientObject  # an extra

        settings = self.login.settings
        settings.connection_pool_maxsize = _CONNECTIONS
        self.server: str = settings.host
        self._pool = RESTClientObject(settings).pool_manager
        self._pool.connection_pool_kw["ssl_context"] = self.login.tls
        self._thread = threading.local()

    @property
    def last_sent_ns(self) -> int:
        """When this thread last sent a request. Throttling or a login plugin may have delayed it."""
        return int(self._thread.sent_ns)

    def call(
        self, method: str, path: str, query: Query | None = None, body: Any = None, content_type: str = ""
    ) -> dict[str, Any]:
        """Return the decoded reply."""
        response = self._send(
            partial(self._open, method, path, query, body, content_type=content_type, read_s=ANSWER_WITHIN_S)
        )
        try:
            reply: dict[str, Any] = json.loads(response.read())
        except (urllib3.exceptions.HTTPError, ValueError) as error:
            raise self._unreachable(error) from error
        finally:
            response.release_conn()
        return reply

    def stream(self, path: str, query: Query, silence_s: float | None) -> Iterator[bytes]:
        """Yield a reply's pieces as they arrive. It is an error if nothing arrives for `silence_s`."""
        response = self._send(partial(self._open, "GET", path, query, None, content_type="", read_s=silence_s))
        try:
            while piece := response.read1(65536):
                yield piece
        except urllib3.exceptions.HTTPError as error:
            raise self._unreachable(error) from error
        finally:
            response.close()

    def channel(self, path: str, query: Query) -> Channel:
        """Open a WebSocket."""
        return self._send(partial(self._open_channel, path, query))

    def _send[Reply](self, attempt: Callable[[dict[str, str]], Reply]) -> Reply:
        """Call `attempt` with the credentials. After a 429 or a 401 nothing was done, so a repetition is safe."""
        deadline, pause_s, may_renew = time.monotonic() + _RETRY_WITHIN_S, _FIRST_PAUSE_S, True
        while True:
            credentials = self.login.headers()
            self._thread.sent_ns = time.monotonic_ns()
            try:
                return attempt(credentials)
            except ApiError as error:
                wait_s = max(error.retry_after_s, pause_s)
                if error.is_throttled and time.monotonic() + wait_s < deadline:
                    time.sleep(wait_s)
                    pause_s = min(2 * pause_s, _MAX_PAUSE_S)
                elif error.status == 401 and may_renew and self.login.replace(credentials):
                    may_renew = False
                else:
                    raise

    def _open_channel(self, path: str, query: Query, credentials: dict[str, str]) -> Channel:
        settings, options = self.login.settings, dict[str, Any]()
        if isinstance(self._pool, urllib3.ProxyManager):
            proxy = urlsplit(settings.proxy)
            options = {"http_proxy_host": proxy.hostname, "http_proxy_port": proxy.port, "proxy_type": "http"}
        tls = {"context": self.login.tls, "server_hostname": settings.tls_server_name}
        try:
            connection = websocket.create_connection(
                "ws" + self._url(path, query).removeprefix("http"),
                timeout=ANSWER_WITHIN_S,
                header=credentials,
                subprotocols=["v4.channel.k8s.io"],
                sslopt={key: value for key, value in tls.items() if value},
                skip_utf8_validation=True,
                redirect_limit=0,
                **(options or {"http_no_proxy": ["*"]}),
            )
        except websocket.WebSocketBadStatusException as error:
            raise self._refusal(
                "connect to", path, error.status_code, error.resp_headers or {}, error.resp_body or b""
            ) from None
        except (OSError, websocket.WebSocketException) as error:
            raise self._unreachable(error) from error
        connection.settimeout(None)
        return Channel(connection)

    def _open(
        self,
        method: str,
        path: str,
        query: Query | None,
        body: Any,
        credentials: dict[str, str],
        *,
        content_type: str,
        read_s: float | None,
    ) -> Any:
        headers = {"Accept": "application/json, */*", "User-Agent": "swarmproof", **credentials}
        if body is not None:
            headers["Content-Type"] = content_type or "application/json"
        try:
            response = self._pool.urlopen(
                method,
                self._url(path, query),
                body=None if body is None else _encode(body),
                headers=headers,
                timeout=urllib3.Timeout(connect=CONNECT_WITHIN_S, read=read_s),
                retries=False,
                redirect=False,
                preload_content=False,
            )
            if response.status >= 300:
                with response:
                    raise self._refusal(method, path, response.status, response.headers, response.read(65536))
        except urllib3.exceptions.HTTPError as error:
            raise self._unreachable(error) from error
        return response

    def _url(self, path: str, query: Query | None) -> str:
        given = {
            key: "true" if value is True else value
            for key, value in (query or {}).items()
            if value is not None and value is not False and value != ""
        }
        return self.server + path + ("?" + urlencode(given, doseq=True) if given else "")

    def _refusal(self, action: str, path: str, status: int, headers: Mapping[str, str], body: bytes) -> ApiError:
        try:
            detail = str(json.loads(body)["message"])
        except ValueError, KeyError, TypeError:
            detail = body.decode(errors="replace").strip()
        detail = redact(detail)[:_MAX_DETAIL]
        if status == 401:
            return ApiError(f"Kubernetes does not accept the login of the context {self.context!r}", status, detail)
        causes, retry_after_s = [], 0.0
        with suppress(ValueError, KeyError, TypeError, AttributeError):
            causes = [cause.get("reason") for cause in json.loads(body)["details"]["causes"]]
        with suppress(urllib3.exceptions.InvalidHeader):
            retry_after_s = urllib3.Retry().parse_retry_after(headers.get("retry-after", "0"))
        message = f"Kubernetes refused {action} {path} ({status}): {detail}"
        return ApiError(message, status, detail, causes, retry_after_s)

    def _unreachable(self, error: BaseException) -> ApiUnreachable:
        cause = error.__cause__ or error
        return ApiUnreachable(redact(f"no answer from Kubernetes at {self.server} (context {self.context!r}): {cause}"))
