"""Makes an `Exchange` from the arguments of Locust's request event, for every client. It never reads from a socket."""

import json
import re
from contextlib import suppress
from functools import cached_property
from typing import Any, Final

from locust.contrib.fasthttp import FastResponse
from locust.exception import CatchResponseError
from locust.stats import StatsError
from requests import Response
from urllib3 import BaseHTTPResponse

from swarmproof.core.redaction import HIDDEN
from swarmproof.core.redaction.credentials import Credentials, occurrences_of
from swarmproof.core.redaction.logs import MARGIN_BYTES
from swarmproof.core.redaction.names import is_distinctive, is_secret, looks_random
from swarmproof.core.redaction.patterns import hide
from swarmproof.core.redaction.urls import tokens_in_path
from swarmproof.core.script_objects import attribute_of, fields_of, text_of
from swarmproof.load.locust_adapter.frames import response_of_event
from swarmproof.load.locust_adapter.http_clients.in_flight import failed_step_of
from swarmproof.load.locust_adapter.http_clients.responses import reason_phrase, received_body, sent_head, sent_line
from swarmproof.protocols.calls.messages import ErrorReply, Push, Reply
from swarmproof.records.examples.described_failure import DescribedFailure
from swarmproof.records.examples.exchange import (
    LINE_CHARS,
    MAX_IDS,
    REPLY_CHARS,
    Exchange,
    Pairs,
    decoded,
    is_binary,
    page_text,
    safe_line,
    safe_text,
)
from swarmproof.records.examples.payloads import SentRequest, start_of

#: The length of each body with `is_detailed`.
DETAILED_CHARS: Final = 20_000
#: The text of an error page can follow so much markup.
_PAGE_CHARS: Final = 64 * 1024

_ID_HEADER: Final = re.compile(r"traceparent|.*(?:request|trace|correlation)-?id", re.IGNORECASE)
_CHARSET: Final = re.compile(r"""charset=["']?([\w-]+)""", re.IGNORECASE)
_ORIGIN: Final = re.compile(r"^\w+://[^/?#]*")
#: IANA's HTTP authentication schemes, and the customary Token. Any other first word may be a part of the credential.
_SCHEMES: Final = re.compile(
    r"(?:(?:Basic|Bearer|Concealed|Digest|DPoP|GNAP|HOBA|Mutual|Negotiate|OAuth|PrivateToken|SCRAM-SHA-1|SCRAM-SHA-256"
    r"|vapid|Token):?(?: +|$)){1,2}",
    re.IGNORECASE | re.ASCII,
)
#: What Python's formatting leaves around bytes, a dict, or a field of a string without its `f`.
_ENCLOSED: Final = re.compile(r"""(b?["']|\{).*(["'}])""")

HEX_DIGITS: Final = b"0123456789abcdefABCDEF"
#: A shorter word would occur in a request by chance.
_WORD: Final = re.compile(r"[\w-]{4,}")
_TOKEN: Final = re.compile(r"[\w+/-]+")
#: What precedes a word in a request, such as `password": "`, says which part it is.
_LABEL_CHARS: Final = 12
#: Enough for a token of each user of a process.
_MAX_RESULTS: Final = 20_000


class RawExchange:
    """A request and its reply before redaction. `sent` is the payload of a request that is not HTTP."""

    def __init__(
        self, request_type: Any, name: Any, response: Any = None, exception: Any = None, sent: Any = None
    ) -> None:
        self._method, self._name, self._failure = str(request_type), str(name), exception
        self._request_id, self._target = None, self._name
        self._kept = sent if isinstance(sent, SentRequest) else None
        if isinstance(exception, DescribedFailure):
            self._kept = exception.sent if isinstance(exception.sent, SentRequest) else self._kept
            response = exception.received if response is None else response
            sent = exception.sent if sent is None else sent
            self._request_id = exception.request_id
            self._target = exception.sent_head.split(" ")[1] if exception.sent_head else self._target
        self._response, self._sent = response, sent.payload() if isinstance(sent, SentRequest) else sent
        # The class is asked, because a proxy object has every attribute, and calling one may send a request.
        self._is_ours = hasattr(type(response), "received_body")
        self._is_http = self._is_ours or _is_stock_response(response)
        self._failed_step = failed_step_of(response) if self._is_http else None
        #: An RPC reply as it arrived.
        self._message = attribute_of(response, "received_message")
        if not isinstance(self._message, str | bytes | bytearray | dict | list | tuple):
            self._message = None

    def release_socket(self) -> None:
        """urllib3's finished response refers to its socket, and keeps it open if an interrupted request has lost it."""
        raw = attribute_of(self._response, "raw")
        if isinstance(raw, BaseHTTPResponse) and raw.connection is None:
            raw.close()

    @cached_property
    def error(self) -> str:
        """As in Locust's table, but never blank for a failure."""
        failure = self._failure
        try:
            if not failure:
                return ""
            if isinstance(failure, CatchResponseError):
                text = str(failure.args[0])
            else:
                text = failure if isinstance(failure, str) else repr(failure)
        except Exception:  # it is the script's object, and may lack a message
            text = ""
        text = StatsError("", "", text).to_name().removeprefix(" : ")
        return text if text.strip() else type(self._failure).__name__

    @property
    def status(self) -> str:
        if self._is_http:
            return text_of(self._response.status_code or "", str)
        code = getattr(self._failure, "code", None) if isinstance(self._failure, DescribedFailure) else None
        return "" if code is None else text_of(attribute_of(code, "name") or code, str)

    def reply(self, chars: int = REPLY_CHARS) -> str | bytes:
        """Return enough of the reply for `safe_text`. Of an HTML page that is longer than `chars`, only its text."""
        response = self._response
        if not self._is_http:
            return _payload_text(self._message or self._error_payload_or(response), chars + MARGIN_BYTES)
        body: bytes = response.received_body() if self._is_ours else received_body(response)
        declared = _CHARSET.search(_header(response, "content-type"))
        text = decoded(body, _PAGE_CHARS, declared[1] if declared else "utf-8-sig")
        if is_binary(text[:chars]):
            return body
        if len(text) <= chars or (plain := page_text(text)) is text:
            return text
        # Without its markup, the end of the part that was read could come into view, and with it half a secret.
        plain = plain.rpartition(" ")[0] if len(text) == _PAGE_CHARS else plain
        return plain or f"(an HTML page without text in its first {len(text)} characters)"

    def content(self, chars: int = LINE_CHARS) -> str | bytes:
        """Return the result or the error within an RPC reply; "" for any other reply."""
        if not self._message:
            return ""
        return _payload_text(self._error_payload_or(attribute_of(self._response, "payload")), chars + MARGIN_BYTES)

    def _error_payload_or(self, default: Any) -> Any:
        """The script can give a `ServerError` any data, such as an array that cannot be compared."""
        return (isinstance(self._failure, DescribedFailure) and attribute_of(self._failure, "error_payload")) or default

    def _steps(self) -> list[Any]:
        """Return the responses whose requests are known, those that redirected first."""
        responses = [*(getattr(self._response, "history", None) or ()), self._response] if self._is_http else []
        return [response for response in responses if getattr(response, "request", None) is not None]

    def _requests(self) -> list[tuple[str, str]]:
        """Return the method and URL of each step."""
        steps = self._steps()
        requests = [(str(step.request.method), str(step.request.url)) for step in steps]
        if steps and (line := sent_line(steps[0])) and (len(steps) > 1 or "?" in line[1]):
            scheme, host, _ = steps[0].request.original_origin
            requests[0] = line[0], f"{scheme}://{host}{_ORIGIN.sub('', line[1])}"
        return requests

    @property
    def origin(self) -> str:
        """The scheme and host of the last HTTP request, or ""."""
        found = _ORIGIN.match(str(steps[-1].request.url)) if (steps := self._steps()) else None
        return found[0] if found else ""

    @property
    def body(self) -> Any:
        return steps[0].request.body if (steps := self._steps()) else self._sent

    @property
    def is_stripped(self) -> bool:
        """Whether even a detailed exchange has only the text of its HTML page."""
        return self._is_http and self.reply(DETAILED_CHARS) != self.reply(_PAGE_CHARS)

    def _metadata(self) -> list[tuple[str, str]]:
        if self._kept is not None:
            return self._kept.headers()
        failure = self._failure
        return failure.sent_headers or _fields(failure.sent_head) if isinstance(failure, DescribedFailure) else []

    def sent_text(self) -> str:
        """Return the start of the request in any form. It is much cheaper than `credentials`."""
        response = self._response
        if not self._is_http:
            metadata = self._metadata()
            is_known = self._sent is not None or self._target or metadata
            payload = text_of(start_of(self._sent, _PAGE_CHARS))
            return f"{self._target!r} {metadata} {payload}"[:_PAGE_CHARS] if is_known else ""
        if self._is_ours and (sent := getattr(response, "sent_data", b"")) and not response.history:
            return str(sent[:_PAGE_CHARS], "utf-8", "replace")
        return "".join(
            f"{step.request.url} {_sent_head(step) or step.request.headers} "
            + text_of(step.request.body, str)[:_PAGE_CHARS]
            for step in self._steps()
        )

    def credentials(self) -> Credentials:
        steps = self._steps()
        found = Credentials.of_request(
            [self._target, *(url for _, url in self._requests())],
            [pair for step in steps for pair in (*_request_headers(step), *_pairs(step.headers))] or self._metadata(),
            [self._sent, *(step.request.body for step in steps)],
        )
        found = Credentials([*self._redirect_tokens(), *found.values])
        if not isinstance(self._failure, DescribedFailure):
            return found
        return Credentials([*found.values, *filter(is_distinctive, map(self._failure.as_in_text, found.values))])

    def _redirect_tokens(self) -> list[str]:
        """Return the tokens in the paths that the server has chosen, unless the script's own URL has them too."""
        if not (urls := [url for _, url in self._requests()]):
            return []
        asked = self._name if self._may_lack_first_step() else urls[0]
        urls += [_header(step, "location") for step in self._steps() if 300 <= (step.status_code or 0) < 400]
        paths = (_ORIGIN.sub("", url).partition("?")[0] for url in urls)
        return [token for path in paths for token in tokens_in_path(path) if token not in asked]

    def _may_lack_first_step(self) -> bool:
        """Locust's clients keep only the last request after an error, FastHttpUser also after a bad status."""
        response = self._response
        if len(self._steps()) > 1:
            return False
        if isinstance(response, FastResponse):
            return bool(getattr(response.request, "unverifiable", True))  # urllib's word for redirected
        return isinstance(response, Response) and not self.status

    def possible_tokens(self, chars: int = REPLY_CHARS) -> Credentials:
        """A login's reply may have a token under any name, and a script with a mistake never sends it back."""
        texts = self.reply(chars), self.content(chars)
        words = [word for text in texts for word in _TOKEN.findall(str(text[: chars + MARGIN_BYTES]))]
        # Error pages repeat this header, which is shown anyway.
        product = _TOKEN.findall(_header(self._response, "server")) if self._is_http else []
        words = [word for word in words if word not in product]
        return Credentials(
            word for word in words if looks_random(word) or (is_distinctive(word) and re.search(r"\d", word))
        )

    def redacted(self, credentials: Credentials, *, is_detailed: bool = False) -> Exchange:
        chars = DETAILED_CHARS if is_detailed else REPLY_CHARS
        steps = self._steps()
        sent_headers = _request_headers(steps[-1]) if steps else self._metadata()
        reply_headers = _pairs(self._response.headers) if self._is_http else []
        ids = _ids(reply_headers, sent_headers)
        if self._request_id is not None:
            ids[str(self._request_id)] = "id"

        def line(text: str) -> str:
            return safe_line(text, chars if is_detailed else LINE_CHARS, credentials)

        def headers(pairs: list[tuple[str, str]]) -> Pairs:
            return tuple((line(name), _hidden(name, value) or line(value)) for name, value in pairs)

        requests = self._requests()
        lines = dict.fromkeys(_request_line(*request, credentials) for request in (*requests[:1], *requests[-1:]))
        if step := self._failed_step:
            lines = dict.fromkeys([f"{self._method} {self._name}", *lines] if self.status else [*lines, step.line])
        body = self.body if is_detailed else None
        if body and steps and not steps[-1].request.body:  # a redirect has dropped the body and its headers
            sent_headers = _request_headers(steps[0])
        return Exchange(
            request=line(" -> ".join(lines) or f"{self._method} {self._name}"),
            status=line(self.status),
            reply=safe_text(self.reply(chars), chars, credentials),
            error=line(self.error),
            ids=headers([(name, value) for value, name in ids.items()][:MAX_IDS]),
            request_body=safe_text(_payload_text(body, chars + MARGIN_BYTES), chars, credentials),
            request_headers=headers(sent_headers) if is_detailed else (),
            reply_headers=headers(reply_headers) if is_detailed else (),
            reason_phrase=line(reason_phrase(self._response)) if is_detailed and self._is_http else "",
            content=safe_text(self.content(chars), chars if is_detailed else LINE_CHARS, credentials),
        )


class QuotedCredentials:
    """Hides a request's credentials in the text of its failure, as after `response.failure(response.text)`.

    A search for them costs more than a request, and with an id in each reply every text is new. So its result is
    reused for texts of the same length that differ only in numbers, or repeat the same parts of their requests.
    """

    def __init__(self) -> None:
        #: The quotations by a hash of the repeated words; if there were none, by a hash of their labels or the text.
        self._results: dict[int, list[str]] = {}

    def hidden_in(self, name: str, error: Any) -> Any:
        """Return the error that Locust is logging, or a substitute for its table if it quotes a credential."""
        is_message = isinstance(error, CatchResponseError)
        text = text_of(error, str if is_message or isinstance(error, str) else repr)
        by_text = hash((name, len(text), text.encode("utf-8", "replace").translate(None, HEX_DIGITS)))
        if by_text in self._results:
            return error
        if len(self._results) >= _MAX_RESULTS:
            self._results.clear()
        if not (quotations := self._quotations(text, RawExchange("", "", response_of_event(), error))):
            self._results[by_text] = quotations
            return error
        text = hide(text, [span for quotation in quotations for span in occurrences_of(quotation, text)])
        return CatchResponseError(text) if is_message else text

    def _quotations(self, text: str, raw: RawExchange) -> list[str]:
        if not (request := raw.sent_text()):
            return []
        words = [word for word in _WORD.findall(text) if word in request]
        by_labels = hash((len(text), *[request.partition(word)[0][-_LABEL_CHARS:] for word in words]))
        by_words = hash((by_labels, *words))
        found = self._results.get(by_words, self._results.get(by_labels))
        if found is None or not all(map(text.__contains__, found)):
            spans = raw.credentials().find_quoted(text)
            found = list({text[start:end] for start, end in spans if start < end})
            self._results[by_words if found else by_labels] = found
        return found


def _is_stock_response(response: Any) -> bool:
    """Whether it has the parts that Locust's HTTP clients give it. A script may build one itself, or change it."""
    if not isinstance(response, Response | FastResponse):
        return False
    try:
        for step in (*(getattr(response, "history", None) or ()), response):
            if hasattr(step, "no_such_part"):  # with such a `__getattr__`, optional parts cannot be looked for
                return False
            request = getattr(step, "request", None)
            if request is not None and not all(hasattr(request, name) for name in ("method", "url", "body")):
                return False
            headers = step.headers, None if request is None else request.headers
            if not isinstance(step.status_code, int | None) or not all(hasattr(one or {}, "items") for one in headers):
                return False
    except Exception:
        return False
    return True


def _ids(reply_headers: list[tuple[str, str]], sent_headers: list[tuple[str, str]]) -> dict[str, str]:
    """Return the name of each id. A server may replace the id that was sent, and its log then has only its own."""
    replied = {value: name for name, value in reply_headers if _ID_HEADER.fullmatch(name)}
    taken = {name.lower() for name in replied.values()}
    return replied | {
        value: f"{name} (sent)" if name.lower() in taken and value not in replied else name
        for name, value in sent_headers
        if _ID_HEADER.fullmatch(name)
    }


def _hidden(name: str, value: str) -> str:
    """Return what may be shown of a secret header, or "" for any other. Of an authorization, that is its form."""
    if not (name.lower().endswith("authorization") and value):
        return HIDDEN if is_secret(name, value) else ""
    if not (scheme := _SCHEMES.match(value)):
        return f"{HIDDEN} ({'an unregistered' if ' ' in value else 'no'} scheme)"
    credential = value[scheme.end() :]
    if credential in ("", "None"):
        return value
    return scheme[0] + (HIDDEN.join(marks.groups()) if (marks := _ENCLOSED.fullmatch(credential)) else HIDDEN)


def _request_line(method: str, url: str, credentials: Credentials) -> str:
    url = url[: DETAILED_CHARS + MARGIN_BYTES]  # its host can show that its path is a secret
    return f"{method} {_ORIGIN.sub('', hide(url, credentials.find(url))) or '/'}"


def _request_headers(response: Any) -> list[tuple[str, str]]:
    """The head as it was sent also has the cookies, ids and defaults that the client added."""
    return _fields(_sent_head(response)) or _pairs(response.request.headers)


def _sent_head(response: Any) -> str:
    return str(response.sent_head()) if hasattr(type(response), "sent_head") else sent_head(response)


def _fields(head: str) -> list[tuple[str, str]]:
    fields = (line.partition(":") for line in head.partition("\r\n\r\n")[0].split("\r\n")[1:] if line)
    return [(name, value.strip()) for name, _, value in fields]


def _pairs(headers: Any) -> list[tuple[str, str]]:
    return [(_header_text(name), _header_text(value)) for name, value in (headers or {}).items()]


def _header(response: Any, name: str) -> str:
    return _header_text((response.headers or {}).get(name, ""))


def _header_text(value: Any) -> str:
    return value.decode("latin-1") if isinstance(value, bytes) else text_of(value, str)


def _payload_text(payload: Any, chars: int) -> str | bytes:
    """Return at least the first `chars` characters of any message."""
    # The WebSocket users have their own tuples with the fields of a `Reply`.
    if isinstance(payload, ErrorReply | Push) or getattr(type(payload), "_fields", None) == Reply._fields:
        payload = payload.payload
    if payload is None or isinstance(payload, str | bytes):
        return payload or ""
    if isinstance(payload, bytearray | memoryview):
        with suppress(ValueError, TypeError):  # a view that was released, or has no dimension
            return bytes(payload[: 4 * chars])
    if isinstance(payload, tuple) and (defaults := getattr(type(payload), "_field_defaults", None)):
        # Such as a store's request or reply, most of whose fields are unused.
        payload = {name: item for name, item in fields_of(payload).items() if item is not defaults.get(name, ...)}
    payload = start_of(payload, chars)
    if isinstance(payload, str):  # it says how large a message was
        return payload
    if isinstance(payload, dict | list | tuple):
        return _json_start(payload, chars) or text_of(payload)
    return text_of(payload)


def _json_start(value: Any, chars: int) -> str:
    parts = []
    try:
        for part in json.JSONEncoder(ensure_ascii=False, default=repr).iterencode(value):
            parts.append(part)
            if (chars := chars - len(part)) <= 0:
                break
    except Exception:  # keys that JSON lacks, a cycle, or the script's `__repr__`
        return ""
    return "".join(parts)
