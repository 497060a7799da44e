"""The command's only way to the network: one host, no redirects to others, and no change to another's object.

An object is ours once a read of it shows a random token of the write just before. Only then may it be updated or
deleted, whatever the description or a response claims.
"""

import base64
import contextlib
import json as jsonlib
import os
import re
import signal
import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple
from urllib.parse import urljoin, urlsplit

import requests
import urllib3

from swarmproof.commands.new.api.parsing import MAX_DESCRIPTION_BYTES
from swarmproof.commands.new.protocol import NewFilesError
from swarmproof.core.redaction import HIDDEN, redact, remember_secret
from swarmproof.records.plain_text import printable
from swarmproof.workloads.resources.api import TIMEOUT_S, parsed
from swarmproof.workloads.resources.documents import leaves
from swarmproof.workloads.resources.proof import marker

_MAX_RESPONSE_BYTES: Final = 8 << 20
_CHUNK_BYTES: Final = 1 << 20
#: For a whole response, so that one which trickles ends too. A server may need long to generate its description.
_RESPONSE_WITHIN_S: Final = 60.0
_MAX_REDIRECTS: Final = 5
#: After so many requests in a row without a response, the application is taken to be gone.
_MAX_UNANSWERED: Final = 3
#: A shorter part of a header's value occurs in any text.
_MIN_SECRET_CHARS: Final = 4

_MAY_HAVE_CREATED: Final = (302, 303, 500, 502, 504)
_TOKEN: Final = re.compile(r"sp[0-9a-f]{10}")
_HEADER: Final = re.compile(r"([A-Za-z][A-Za-z0-9_-]{0,63}):[ \t]*([!-~][ -~]*)")
_SCHEMES: Final = frozenset({"basic", "bearer", "token", "apikey"})


class Login:
    """The headers of `--header`. Errors: NewFilesError."""

    def __init__(self, given: Sequence[str]) -> None:
        self.headers: dict[str, str] = {}
        secrets = set()
        for line in given:
            if not (match := _HEADER.fullmatch(line.strip())):
                raise NewFilesError('--header takes a name and a value in ASCII, such as "Authorization: Bearer VALUE"')
            name, value = match.groups()
            if name.lower() in ("host", "content-length", "transfer-encoding"):
                raise NewFilesError(f"--header cannot set {name}")
            if self.variable(name) in map(self.variable, self.headers):
                raise NewFilesError(f"--header sets {name} twice; give it once")
            self.headers[name] = value
            secrets |= {value, value.split()[-1], *re.findall(r"=([^;= ]+)", value), *_basic_password(value)}
        found = (one for one in secrets if len(one) >= _MIN_SECRET_CHARS and one.lower() not in _SCHEMES)
        self.secrets = sorted(found, key=len, reverse=True)
        for secret in self.secrets:
            remember_secret(secret)

    @staticmethod
    def variable(header: str) -> str:
        """Return the environment variable from which the locustfile takes that header."""
        return "API_" + header.upper().replace("-", "_").removeprefix("X_").removeprefix("API_")

    def hide(self, text: str) -> str:
        for secret in self.secrets:
            quoted = jsonlib.dumps(secret)[1:-1]
            for form in (secret, quoted, quoted.replace("/", "\\/")):
                text = text.replace(form, HIDDEN)
        return text

    def shown(self, text: str) -> str:
        """Return the text as it may be printed: without secrets and control characters."""
        return printable(redact(self.hide(text)))


def _basic_password(value: str) -> list[str]:
    scheme, _, encoded = value.partition(" ")
    try:
        return [base64.b64decode(encoded).decode().partition(":")[2]] if scheme.lower() == "basic" else []
    except ValueError:
        return []


class Reply(NamedTuple):
    status_code: int
    content: bytes
    headers: Mapping[str, str]


class NotOurObject(OSError):
    """The request was not sent."""


class ResponseTooLarge(OSError):
    """Or too slow."""


class _Http(requests.Session):
    def __init__(self, headers: Mapping[str, str]) -> None:
        super().__init__()
        self.trust_env = False  # neither proxies nor the logins of ~/.netrc
        self.verify = os.environ.get("REQUESTS_CA_BUNDLE") or True
        self.headers.update({"Accept": "application/json, */*;q=0.5", "Connection": "close", **headers})

    def get_redirect_target(self, resp: Any) -> None:
        return None

    def exchange(self, method: str, url: str, limit_bytes: int, **more: Any) -> Reply:
        """Errors: OSError."""
        deadline_s, content = time.monotonic() + _RESPONSE_WITHIN_S, bytearray()
        try:
            with self.request(method, url, stream=True, allow_redirects=False, **more) as response:
                while chunk := response.raw.read1(_CHUNK_BYTES, decode_content=True):
                    content += chunk
                    if len(content) > limit_bytes or time.monotonic() > deadline_s:
                        raise ResponseTooLarge
                return Reply(response.status_code, bytes(content), response.headers)
        except (urllib3.exceptions.HTTPError, ValueError) as error:
            raise ConnectionError from error
        finally:
            self.close()  # a reused connection may be one that the server is just closing


def origin_of(url: str) -> str:
    parts = urlsplit(url)
    return f"{parts.scheme}://{parts.netloc}".lower()


def download(url: str, name: str, headers: Mapping[str, str]) -> bytes:
    """Return a description. Redirects are followed within its host. Errors: NewFilesError."""
    with _Http(headers) as http:
        for _ in range(_MAX_REDIRECTS):
            try:
                reply = http.exchange("GET", url, MAX_DESCRIPTION_BYTES, timeout=(TIMEOUT_S[0], _RESPONSE_WITHIN_S))
            except ResponseTooLarge:
                limits = f"{MAX_DESCRIPTION_BYTES >> 20} MB or {_RESPONSE_WITHIN_S:.0f} s"
                raise NewFilesError(f"{name} takes more than {limits}, the limits for a description") from None
            except requests.exceptions.SSLError:
                raise NewFilesError(f"TLS with {name} failed; for a private CA, set REQUESTS_CA_BUNDLE") from None
            except OSError:
                raise NewFilesError(f"cannot reach {name}; check the URL, and that the application runs") from None
            if reply.status_code == 200:
                return reply.content
            if reply.status_code in (401, 403):
                raise needs_login(f"{name} returned {reply.status_code}", has_login=bool(headers))
            if not 300 <= reply.status_code < 400:
                raise NewFilesError(f"{name} returned {reply.status_code}; give the URL of an OpenAPI description")
            try:
                target = urljoin(url, reply.headers.get("Location", ""))
                is_same_host = origin_of(target) == origin_of(url)
            except ValueError:
                is_same_host = False
            if not is_same_host:
                raise NewFilesError(f"{name} redirects to another host, which is not followed; give the final URL")
            url = target
    raise NewFilesError(f"{name} redirects more than {_MAX_REDIRECTS - 1} times; give the final URL")


def needs_login(evidence: str, *, has_login: bool) -> NewFilesError:
    if has_login:
        return NewFilesError(f"the login was not accepted; check --header ({evidence})")
    return NewFilesError(f"a login is needed; give its header, such as Authorization, with --header ({evidence})")


class OwnSession:
    """Has the methods of a session that the proof uses. It sends no write until `may_write` is set."""

    def __init__(self, origin: str, login: Login) -> None:
        self.origin, self.may_write, self.requests = origin, False, 0
        #: The paths of our objects, oldest first.
        self.owned: list[str] = []
        #: The writes that succeeded or got no response, and whose object was not found afterwards.
        self.unidentified: list[str] = []
        #: The paths to which several creates led. Such an object may have existed before, and is never deleted.
        self.shared: list[str] = []
        #: That header of the response to the latest create.
        self.location = ""
        #: The headers of the latest response.
        self.headers: Mapping[str, str] = {}
        #: The time that each response took, except those of siblings.
        self.times_s: list[float] = []
        self._http, self._login = _Http(login.headers), login
        self._tokens: set[str] = set()
        self._latest_update = ""
        self._earlier_tokens: set[str] = set()
        self._is_object_sought = False
        self._foreign: set[str] = set()
        #: By path, the latest read of each object of ours, until a read shows that it is gone.
        self._shown: dict[str, Any] = {}
        self._signal: int | None = None
        self._handlers: dict[signal.Signals, Any] = {}
        self._unanswered = 0

    def request(self, method: str, url: str, *, json: Any = None, headers: Any = None, **_: Any) -> Reply:
        """Errors: OSError; NewFilesError if the application is gone."""
        path = url.removeprefix(self.origin)
        if not path.startswith("/") or {".", ".."} & set(path.split("/")):
            raise NotOurObject
        is_create = method in ("POST", "PUT") and path not in self.owned
        if method != "GET":
            self._before_write(method, path, json, is_create)
        self.requests += 1
        began_s = time.monotonic()
        try:
            reply = self._http.exchange(method, url, _MAX_RESPONSE_BYTES, json=json, headers=headers, timeout=TIMEOUT_S)
        except OSError:
            self._unanswered += 1
            raise
        self._unanswered, self.headers = 0, reply.headers
        self.times_s.append(time.monotonic() - began_s)
        if is_create:
            self.location = reply.headers.get("Location", "")
        if 200 <= reply.status_code < 300:
            self._after_success(method, path, reply)
            if method == "GET" and path in self.owned:
                self._shown[path] = parsed(reply.content)
            return reply
        if method == "GET" and reply.status_code in (404, 410):
            self._shown.pop(path, None)
        if is_create and reply.status_code not in _MAY_HAVE_CREATED:
            self.unidentified.pop()
            self._tokens, self._is_object_sought = set(), False
        elif method in ("GET", "DELETE") and reply.status_code in (404, 410) and path in self.owned:
            self.owned.remove(path)
            if self._latest_update.endswith(f" {path}"):  # it has moved, and the next read may find it
                self.unidentified.append(self._latest_update)
                self._is_object_sought = True
        # Before anything shortens the text, and with it a secret that the server repeats.
        return reply._replace(content=self._login.hide(reply.content.decode(errors="replace")).encode())

    def _before_write(self, method: str, path: str, body: Any, is_create: bool) -> None:
        chosen = set(_TOKEN.findall(path.rstrip("/").rpartition("/")[2])) if is_create else set()
        if not self.may_write or not (path in self.owned or method == "POST" or chosen):
            raise NotOurObject
        if method != "DELETE":
            self.raise_interrupt()
            if self._unanswered >= _MAX_UNANSWERED:
                raise NewFilesError(f"{self.origin} stopped answering; check the application and try again")
        # An earlier token, such as a parent's name, may also be in other objects.
        self._tokens = (chosen | set(_TOKEN.findall(jsonlib.dumps(body)))) - self._earlier_tokens
        self._earlier_tokens |= self._tokens
        self._is_object_sought = is_create
        self._latest_update = "" if is_create or method == "DELETE" else f"{method} {path}"
        if is_create:
            self.unidentified.append(f"{method} {path}")

    def _after_success(self, method: str, path: str, reply: Reply) -> None:
        if method == "DELETE":
            self.owned.remove(path)
        elif method == "GET" and self._tokens and path not in self._foreign:
            texts = (one.lower() for _, one in leaves(parsed(reply.content)) if isinstance(one, str))
            if self._tokens.isdisjoint(texts):
                return
            if path not in self.owned:
                self.owned.append(path)
            elif self._is_object_sought:  # two creates led to one object, so it may have existed before
                self.owned.remove(path)
                self._foreign.add(path)
                self.shared.append(path)
                return
            if self._is_object_sought:
                self.unidentified.pop()
                self._is_object_sought = False

    def close(self) -> None:
        self._http.close()

    def sibling(self) -> "OwnSession":
        """Return a session for another thread. Pass it to `adopt` afterwards."""
        other = OwnSession(self.origin, self._login)
        other.may_write, other._earlier_tokens = self.may_write, set(self._earlier_tokens)
        return other

    def adopt(self, other: "OwnSession") -> None:
        """Take over what a sibling has to delete or to report."""
        self.requests += other.requests
        self.owned += [path for path in other.owned if path not in self.owned and path not in self._foreign]
        self.unidentified += other.unidentified
        self._shown |= other._shown

    def is_latest(self, path: str) -> bool:
        """Return whether this is the object of the latest create."""
        return not self._is_object_sought and self.owned[-1:] == [path]

    def clean_up(self) -> list[str]:
        """Delete our objects, children first. Return the paths of those that remain."""
        for path in self.owned[::-1]:
            self._try("DELETE", path)
        # One that cannot be deleted may have gone with its parent, and a DELETE may succeed without effect.
        paths = [path for path in dict.fromkeys([*self._shown, *self.owned]) if path not in self._foreign]
        return [path for path in paths if self._remains(path)]

    def _try(self, method: str, path: str) -> Reply | None:
        if self._unanswered <= _MAX_UNANSWERED:
            with contextlib.suppress(OSError):
                return self.request(method, self.origin + path)
        return None

    def _remains(self, path: str) -> bool:
        before, read = self._shown.get(path), self._try("GET", path)
        if path in self.owned or read is None or read.status_code != 200:
            return path in self.owned
        after = parsed(read.content)
        is_same = not set(_TOKEN.findall(jsonlib.dumps(before).lower())).isdisjoint(
            _TOKEN.findall(jsonlib.dumps(after).lower())
        )
        return is_same and not marker(before, after)

    @contextlib.contextmanager
    def interrupts_between_objects(self) -> Iterator[None]:
        """Delay Ctrl-C until the next create or update, so that the id of every new object is known by then."""
        if threading.current_thread() is not threading.main_thread():
            yield
            return
        numbers = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
        self._handlers = {number: signal.signal(number, self._on_signal) for number in numbers}
        try:
            yield
            self.raise_interrupt()
        finally:
            for number, handler in self._handlers.items():
                signal.signal(number, handler)

    def _on_signal(self, number: int, _frame: object) -> None:
        self._signal = number

    def raise_interrupt(self) -> None:
        if (number := self._signal) is not None:
            self._signal = None
            if callable(handler := self._handlers[signal.Signals(number)]):
                handler(number, None)
