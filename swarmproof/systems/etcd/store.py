"""etcd outside the load, over its JSON gateway: login, preflight and cleanup. The load uses client.py.

On a cluster that we did not start, everything is below `<the URL's prefix>swarmproof/`: a run's keys in `<mark>/`, and
its note in `runs/<mark>`.
"""

import json
import re
from base64 import b64decode, b64encode
from typing import Any, Final

from swarmproof.core.redaction import redact
from swarmproof.protocols.etcd import DELETE_PATH, PUT_PATH, RANGE_PATH, STATUS_PATH
from swarmproof.records.steps import advance
from swarmproof.targets.stores.answering import Withheld
from swarmproof.targets.stores.store import Node, Preflight, Store

FOLDER: Final = "swarmproof/"
# Beyond its quota etcd refuses everybody's writes until an operator steps in, so ours stop at this share of it.
STOP_AT: Final = 0.8
DEFAULT_QUOTA_BYTES: Final = 2**31
TOO_FULL: Final = "etcd is close to its space quota, which would stop all writes; compact and defragment it"
# One large delete would block the other clients.
BATCH: Final = 5000
MAX_RESPONSE_BYTES: Final = 2**24

_QUOTA: Final = re.compile(rb"^etcd_server_quota_backend_bytes ([0-9.]+(?:e\+[0-9]+)?)$", re.MULTILINE)
_REMEDIES: Final = {
    "user name is empty": "etcd requires a login; write the host like etcd://user:password@host",
    "CommonName of client": "with authentication on, etcd's JSON gateway takes only client certificates without a "
    "common name; use such a one, and a user and password",
    "404 page not found": "no JSON gateway is there (etcd --enable-grpc-gateway)",
}


class EtcdError(Exception):
    """etcd refused a request, or what answered is not etcd."""


def key_prefix(node: Node) -> str:
    """What the URL puts before every key: its path as a folder, or the parameter `prefix` as it is."""
    return node.parameters.get("prefix") or (f"/{node.database.removesuffix('/')}/" if node.database else "")


class Gateway:
    """A blocking connection to one member. Its methods raise EtcdError and OSError."""

    def __init__(self, node: Node, token: str = "") -> None:
        from http.client import HTTPConnection, HTTPSConnection  # it imports ssl, which gevent must patch first

        self.token = token
        self._node = node
        self._http = (
            HTTPConnection(node.host, node.port, timeout=node.timeout_s)
            if node.tls is None
            else HTTPSConnection(node.host, node.port, timeout=node.timeout_s, context=node.tls.context())
        )

    def log_in(self) -> str:
        """Get a token. It stays empty without a user, and where authentication is off, as in etcd's own client."""
        if self._node.user:
            login = {"name": self._node.user, "password": self._node.password}
            try:
                self.token = str(self.post("/v3/auth/authenticate", login).get("token"))
            except EtcdError as error:
                if "authentication is not enabled" not in str(error):
                    raise
        return self.token

    def post(self, path: str, body: dict[str, Any]) -> dict[str, Any]:
        """Bytes in `body` are sent in base64."""
        status, data = self._request("POST", path, json.dumps(body, default=lambda raw: b64encode(raw).decode()))
        try:
            reply = dict(json.loads(data))
        except ValueError, TypeError:
            reply = {}
        if status == 200 and "header" in reply:
            return reply
        said = str(reply.get("message") or f"HTTP status {status}: {redact(data.decode(errors='replace'))[:200]}")
        raise EtcdError(next((remedy for text, remedy in _REMEDIES.items() if text in said), said))

    def quota(self) -> float:
        """The space quota in bytes; 0 if neither the metrics nor the status (since etcd 3.6) show it."""
        if found := _QUOTA.search(self._request("GET", "/metrics")[1]):
            return float(found[1]) or DEFAULT_QUOTA_BYTES
        return max(float(self.post(STATUS_PATH, {}).get("dbSizeQuota", 0)), 0)

    def size(self) -> int:
        """The size of the file, to which the quota applies. Its free pages may be too scattered to be used again."""
        return int(self.post(STATUS_PATH, {}).get("dbSize", 0))

    def close(self) -> None:
        self._http.close()

    def _request(self, method: str, path: str, body: str | None = None) -> tuple[int, bytes]:
        from http.client import HTTPException
        from ssl import SSLEOFError

        try:
            self._http.request(method, path, body, {"Authorization": self.token} if self.token else {})
            response = self._http.getresponse()
            return response.status, response.read(MAX_RESPONSE_BYTES)
        except SSLEOFError:
            raise EtcdError("the server closed the TLS connection; it may have no TLS, or require tls_cert") from None
        except HTTPException, ConnectionResetError, BrokenPipeError:
            hint = "TLS (etcds://)" if self._node.tls is None else "a client certificate (tls_cert)"
            raise EtcdError(f"the server sent no HTTP response; it may require {hint}") from None


class EtcdStore(Store):
    """One member. It reports no standing, because every member passes writes on to the leader."""

    url_parameters = ("prefix",)
    supports_tls = True
    connection: Gateway

    @classmethod
    def check_url(cls, node: Node) -> None:
        if node.database and "prefix" in node.parameters:
            raise ValueError("the path and the parameter prefix both give a key prefix; give only one")
        if bool(node.user) != bool(node.password):
            raise ValueError("a login for etcd needs both a user and a password")

    def connect(self, node: Node) -> Gateway:
        self._node = node
        self._folder = key_prefix(node) + FOLDER
        gateway = Gateway(node)
        try:
            gateway.log_in()
            self._status = gateway.post(STATUS_PATH, {})
        except BaseException:
            gateway.close()
            raise
        return gateway

    def put(self, key: str, value: str) -> None:
        self._post(PUT_PATH, key=(self._folder + key).encode(), value=value.encode())

    def preflight(self) -> Preflight:
        status = self._status
        if status.get("isLearner"):
            raise EtcdError("this member is a learner, which serves no clients; leave it out")
        self._post(RANGE_PATH, **self._range(self.run_mark), count_only=True, serializable=True)
        if not (quota := self.connection.quota()):
            raise Withheld(
                "/metrics does not show the space quota, at which etcd stops all writes; make it reachable, "
                "or give --no-preflight if the quota is at least 2 GiB"
            )
        used = self.connection.size() / quota
        if used >= STOP_AT or any("NOSPACE" in error for error in status.get("errors", ())):
            raise Withheld(TOO_FULL)
        warnings = [
            f"every write adds a revision that stays until you compact; {used:.0%} of the quota of "
            f"{quota / 2**20:,.0f} MiB is used, and the run stops writing at {STOP_AT:.0%}",
            *status.get("errors", ()),
        ]
        if self._node.user and not self.connection.token:
            warnings.append("authentication is not enabled, so the login is not used")
        role = "leader" if status.get("leader") == status["header"]["member_id"] else "follower"
        return Preflight(
            [f"keys {self._folder}{self.run_mark}/*", f"key {self._folder}runs/{self.run_mark}"], warnings, role
        )

    def register_run(self, mark: str, note: str) -> None:
        self.put(f"runs/{mark}", note)

    def list_runs(self) -> dict[str, bytes]:
        notes = self._range("runs")
        return {
            b64decode(one["key"]).removeprefix(notes["key"]).decode(errors="replace"): b64decode(one.get("value", ""))
            for one in self._post(RANGE_PATH, **notes).get("kvs", ())
        }

    def remove_run(self, mark: str) -> list[str]:
        keys, removed = self._range(mark), 0
        while batch := self._post(RANGE_PATH, **keys, keys_only=True, limit=BATCH).get("kvs"):
            end = b64decode(batch[-1]["key"]) + b"\0"
            removed += int(self._post(DELETE_PATH, key=keys["key"], range_end=end).get("deleted", 0))
            keys["key"] = end
            advance("removing the run's keys")
        removed += int(self._post(DELETE_PATH, key=f"{self._folder}runs/{mark}".encode()).get("deleted", 0))
        return [f"{removed:,} key{'s' * (removed != 1)}"] if removed else []

    def _range(self, name: str) -> dict[str, bytes]:
        """All keys that begin with `name/`: 0 is the character after the slash."""
        return {"key": f"{self._folder}{name}/".encode(), "range_end": f"{self._folder}{name}0".encode()}

    def _post(self, path: str, **body: Any) -> dict[str, Any]:
        try:
            return self.connection.post(path, body)
        except EtcdError as error:
            if "permission denied" not in str(error):
                raise
            raise EtcdError(f"permission denied: the user needs readwrite on the prefix {self._folder}") from None
