"""What Locust reports to `swarmproof try`. Entries are lines of its log, and so stay in order with the script's."""

import json
import os
from dataclasses import asdict, dataclass, field
from typing import Any, Final

from swarmproof.records.examples.exchange import Exchange, page_text

_MARK: Final = "try  "
HTML_MARK: Final = "(HTML, text only)"
#: The HTTP statuses that refuse a request for its credentials.
DENIED: Final = ("401", "403", "407")


@dataclass
class Request:
    """A request, a connection attempt or a push. Its texts are redacted."""

    exchange: Exchange
    took_ms: float | None = None
    #: The script's file and line.
    place: str = ""
    #: Bytes that gave no reply: in hex, and as text if they are readable.
    unread: list[str] = field(default_factory=list)
    #: How often it happened in a row.
    count: int = 1
    is_http: bool = False
    #: Whether its bodies are those of an opening handshake, with their headers.
    is_handshake: bool = False
    is_push: bool = False
    #: False if there was no connection to send it on.
    was_sent: bool = True
    #: The scheme and host of an HTTP request.
    origin: str = ""
    #: The exact bytes of a failed request, after encoding.
    encoded: str = ""
    #: The first pushes that came while it waited in vain. If no reply came: their number, and what classified them.
    pushes: list[str] = field(default_factory=list)
    push_count: int = 0
    reply_matcher: str = ""
    #: Whether the reply is the text of an HTML page without its markup.
    is_stripped: bool = False
    #: Whether the server answered a TLS handshake with something else.
    lacks_tls: bool = False
    #: Whether its error only repeats an exception or an earlier request's failure.
    is_consequence: bool = False
    #: Whether a `login=` function sent it.
    is_login: bool = False
    #: Whether its reply led to the step's problem. Without any such request, the latest is shown.
    is_evidence: bool = False
    #: The unrelated path that a redirect led to, and the name of such a request.
    diverted_to: str = ""
    name: str = ""

    @property
    def sent(self) -> str:
        return f"{self.exchange.request} {self.exchange.request_body}".rstrip()

    @property
    def got(self) -> str:
        return f"{self.exchange.status} {self.plain_reply}".strip()

    @property
    def plain_reply(self) -> str:
        """The reply; of an HTML page, the text with a mark."""
        reply = self.exchange.reply
        head, body = (reply.partition("\n")[0], reply.partition("\n\n")[2]) if self.is_handshake else ("", reply)
        text = page_text(body)
        return " ".join(filter(None, (head, HTML_MARK if self.is_stripped or text != body else "", text)))


@dataclass
class Step:
    """A task, hook, reader or invariant that has ended. Its texts are redacted."""

    #: The user class, or "" for a step that belongs to none.
    owner: str
    name: str
    requests: list[Request] = field(default_factory=list)
    omitted_requests: int = 0
    #: Why it failed, besides its failed requests.
    problems: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    #: False if it did not run or had nothing to check, and so is no success.
    was_tried: bool = True
    #: That of the user class.
    host: str = ""
    #: Which user of its class ran it, with `--repeat`.
    user_number: int = 1
    #: The think time that was skipped after it.
    think_s: float = 0.0
    #: By file, the lines of the latest rows that its user took from feeds.
    feed_lines: dict[str, list[int]] = field(default_factory=dict)
    #: Labelled data that explains a failure, such as the values of variables. It is as private as a body.
    details: list[tuple[str, str]] = field(default_factory=list)
    #: Whether a write was sent and acknowledged, but is in none of the reader's replies.
    lacks_sent_write: bool = False
    #: By how much the script's sleeps in it were shortened.
    skipped_sleep_s: float = 0.0
    #: Whether the lack of a master or of other users could be why it failed or was not tried.
    may_need_others: bool = False

    @property
    def has_failed(self) -> bool:
        return bool(self.problems) or any(request.exchange.error for request in self.requests)


@dataclass
class Began:
    """A step has begun. The supervisor names it if Locust dies or hangs."""

    owner: str
    name: str


@dataclass
class Alive:
    """A step sleeps, and so may take longer than its time limit."""


@dataclass
class DebuggerOutput:
    text: str
    #: Whether the debugger now waits for a command.
    is_prompt: bool = False


@dataclass
class Finished:
    """Locust has reported everything."""


Entry = Step | Began | Alive | DebuggerOutput | Finished
_KINDS: Final[dict[str, Any]] = {kind.__name__: kind for kind in (Step, Began, Alive, DebuggerOutput, Finished)}


def write_entry(entry: Entry) -> None:
    """Append to the log of this process, past any wrapper of `sys.stdout`."""
    os.write(1, f"\n{_MARK}{json.dumps([type(entry).__name__, asdict(entry)])}\n".encode())


def read_entry(line: str) -> Entry | None:
    """Return None for any other line of the log."""
    if not line.startswith(_MARK):
        return None
    try:
        kind, fields = json.loads(line.removeprefix(_MARK))
        if kind == Step.__name__:
            fields["requests"] = [
                Request(**row | {"exchange": Exchange(**row["exchange"])}) for row in fields["requests"]
            ]
        entry: Entry = _KINDS[kind](**fields)
    except ValueError, TypeError, KeyError:
        return None
    return entry
