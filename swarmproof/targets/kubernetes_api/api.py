"""Requests to the API server, with time limits and one kind of error message."""

import json
from collections.abc import Iterator, Mapping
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

    def call(
        self, method: str, path: str, query: Query | None = None, body: Any = None, content_type: str = ""
    ) -> dict[str, Any]:
        """Return the decoded reply."""
        response = self._open(method, path, query, body, content_type, read_s=ANSWER_WITHIN_S)
        try:
            reply: dict[str, Any] = json.loads(response.read())
        except (urllib3.exceptions.HTTPError, ValueError) as error:
            raise self._unreachable(error) from error
        finally:
            response.release_conn()
        return reply

    def stream(self, path: str, query: Query, silence_s: float | None) -> Iterator[bytes]:
        """Yield a reply's pieces as they arrive. It is an error if nothing arrives for `silence_s`."""
        response = self._open("GET", path, query, None, "", read_s=silence_s)
        try:
            while piece := response.read1(65536):
                yield piece
        except urllib3.exceptions.HTTPError as error:
            raise self._unreachable(error) from error
        finally:
            response.close()

    def channel(self, path: str, query: Query) -> Channel:
        """Open a WebSocket."""
        settings, options = self.login.settings, dict[str, Any]()
        if isinstance(self._pool, urllib3.ProxyManager):
            proxy = urlsplit(settings.proxy)
            options = {"http_proxy_host": proxy.hostname, "http_proxy_port": proxy.port, "proxy_type": "http"}
        tls = {"context": self.login.tls, "server_hostname": settings.tls_server_name}
        try:
            connection = websocket.create_connection(
                "ws" + self._url(path, query).removeprefix("http"),
                timeout=ANSWER_WITHIN_S,
                header=self.login.headers(),
                subprotocols=["v4.channel.k8s.io"],
                sslopt={key: value for key, value in tls.items() if value},
                skip_utf8_validation=True,
                redirect_limit=0,
                **(options or {"http_no_proxy": ["*"]}),
            )
        except websocket.WebSocketBadStatusException as error:
            raise self._refusal("connect to", path, error.status_code, error.resp_body or b"") from None
        except (OSError, websocket.WebSocketException) as error:
            raise self._unreachable(error) from error
        connection.settimeout(None)
        return Channel(connection)

    def _open(
        self, method: str, path: str, query: Query | None, body: Any, content_type: str, *, read_s: float | None
    ) -> Any:
        headers = {"Accept": "application/json, */*", "User-Agent": "swarmproof", **self.login.headers()}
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
                    raise self._refusal(method, path, response.status, response.read(65536))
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

    def _refusal(self, action: str, path: str, status: int, body: bytes) -> ApiError:
        try:
            detail = str(json.loads(body)["message"])
        except (ValueError, KeyError, TypeError):
            detail = body.decode(errors="replace").strip()
        detail = redact(detail)[:_MAX_DETAIL]
        if status == 401:
            return ApiError(f"Kubernetes does not accept the login of the context {self.context!r}", status, detail)
        return ApiError(f"Kubernetes refused {action} {path} ({status}): {detail}", status, detail)

    def _unreachable(self, error: BaseException) -> ApiUnreachable:
        cause = error.__cause__ or error
        return ApiUnreachable(redact(f"no answer from Kubernetes at {self.server} (context {self.context!r}): {cause}"))
