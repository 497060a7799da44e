"""The toxics that know HTTP: `status=503` answers in place of the service, and `replace=503` exchanges its reply.

They act on whole requests, and further words select those: `status=429 share=20% path=/charges retry_after=2s`.

Only error statuses can be injected, since a false success would look like a lost write.
"""

import random
import re
import time
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final, NamedTuple

from swarmproof.records.periods import parse_duration_s
from swarmproof.targets.network.proxy.toxics.kind import ToxicMistake
from swarmproof.targets.network.proxy.toxics.values import parse_share

STATUS: Final = "status"
REPLACE: Final = "replace"
EXAMPLES: Final = {
    STATUS: "status=503",
    REPLACE: "replace=503",
    "share": "share=20%",
    "path": "path=/charges",
    "method": "method=POST",
    "first": "first=3",
    "retry_after": "retry_after=2s",
}
#: They report that something exists, is missing, has changed or is forbidden. Systems and checks believe that.
_ABOUT_DATA: Final = (401, 403, 404, 409, 410, 412)
_MAX_RETRY_AFTER_S: Final = 86_400
#: More would make the pattern slow on long paths.
_MAX_WILDCARDS: Final = 8
#: A fault names so many of the methods and paths that it hit, each with so many segments.
_MAX_ROUTES: Final = 6
_MAX_SEGMENTS: Final = 6
_MAX_METHOD_CHARS: Final = 16
#: Any other segment may be an id or a secret.
_PLAIN_SEGMENT: Final = re.compile(r"(?=.{0,24}$)(?>[A-Z]?[a-z]{2,}|[_.-])*+|v\d{1,2}")
_SAFE_METHODS: Final = ("GET", "HEAD", "OPTIONS")
_NAME: Final = re.compile(r"\s*((?:up|down|both):)?([\w-]*)", re.IGNORECASE)


class HttpRule(NamedTuple):
    """`text` is how it was written, and can be parsed again."""

    text: str
    kind: str
    status: int
    share: float = 1.0
    path: str = ""
    method: str = ""
    first: int | None = None
    retry_after: int | None = None


def split_http(texts: Iterable[str]) -> tuple[HttpRule | None, list[str]]:
    """Return the HTTP rule among the toxics of one fault, and the other toxics. Errors: ToxicMistake."""
    words: list[str] = []
    others: list[str] = []
    for text in texts:
        if _name_of(text) in EXAMPLES:
            words += re.sub(r"\s*=\s*", "=", text).split()
        else:
            others.append(text)
    return _rule(words) if words else None, others


def _name_of(text: str) -> str:
    found = _NAME.match(text)
    return found[2].lower().replace("-", "_") if found else ""


def _rule(words: list[str]) -> HttpRule:
    values: dict[str, Any] = {}
    for word in words:
        name, (written, _, value) = _name_of(word), word.partition("=")
        if name not in EXAMPLES:
            raise ToxicMistake(f"{word!r} is not one of {', '.join(EXAMPLES)}; give other toxics separately")
        if written.lower().replace("-", "_") != name:
            raise ToxicMistake(f"{word!r} is invalid: it takes no direction; write it like {EXAMPLES[name]}")
        if name in values:
            raise ToxicMistake(f"{name} appears twice; use one fault for each")
        try:
            values[name] = _READERS[name](value)
        except ValueError as error:
            raise ToxicMistake(f"{word!r} is invalid: {error}; write it like {EXAMPLES[name]}") from error
    kinds = [kind for kind in (STATUS, REPLACE) if kind in values]
    if not kinds:
        raise ToxicMistake(f"{words[0]} applies only to the toxics status and replace; add one, such as status=503")
    if len(kinds) > 1:
        raise ToxicMistake("status and replace cannot be in one fault; use two faults")
    return HttpRule(" ".join(words), kinds[0], values.pop(kinds[0]), **values)


def _read_status(text: str) -> int:
    if not re.fullmatch(r"[45]\d\d", text, re.ASCII):
        raise ValueError("the status must be an error, from 400 to 599")
    if int(text) in _ABOUT_DATA:
        raise ValueError(f"{text} makes a statement about data or access, for which the system would be blamed")
    return int(text)


def _read_replacement(text: str) -> int:
    if not re.fullmatch(r"5\d\d", text, re.ASCII):
        raise ValueError("the status must be from 500 to 599, since only those leave open whether the request ran")
    return int(text)


def _read_path(text: str) -> str:
    if not re.fullmatch(r"/[!-~]*", text) or re.search(r"[?#{}]", text):
        raise ValueError("a path begins with /, is percent-encoded, has no query, and uses * for a variable segment")
    segments = text.split("/")
    if any("*" in one and one != "*" for one in segments) or segments.count("*") > _MAX_WILDCARDS:
        raise ValueError(f"* stands for one whole segment, at most {_MAX_WILDCARDS} times; longer paths match anyway")
    return text


def _read_method(text: str) -> str:
    if not re.fullmatch(r"[A-Za-z][A-Za-z-]*", text):
        raise ValueError("give one method")
    return text.upper()


def _read_count(text: str) -> int:
    if not re.fullmatch(r"[1-9]\d{0,8}", text, re.ASCII):
        raise ValueError("give a number of requests, at least 1")
    return int(text)


def _read_retry_after(text: str) -> int:
    seconds = parse_duration_s(text)
    if seconds != int(seconds) or not 0 <= seconds <= _MAX_RETRY_AFTER_S:
        raise ValueError("Retry-After has whole seconds, up to a day")
    return int(seconds)


_READERS: Final[Mapping[str, Callable[[str], object]]] = {
    STATUS: _read_status,
    REPLACE: _read_replacement,
    "share": parse_share,
    "path": _read_path,
    "method": _read_method,
    "first": _read_count,
    "retry_after": _read_retry_after,
}


def route_of(method: str, path: str, prefix: str = "") -> str:
    """Such as `POST /charges/*/refund`. It leaves out the `prefix` of the service's URL, which may be a secret."""
    if prefix and f"{path}/".startswith(f"{prefix}/"):
        path = path[len(prefix) :]
    segments = path.removeprefix("/").split("/", _MAX_SEGMENTS)
    shown = [one if _PLAIN_SEGMENT.fullmatch(one) else "*" for one in segments[:_MAX_SEGMENTS]]
    return f"{method[:_MAX_METHOD_CHARS]} /{'/'.join(shown)}{'/...' * (len(segments) > _MAX_SEGMENTS)}"


class HttpCounts(NamedTuple):
    """What one rule has done. Each request that it saw is in exactly one of the first four numbers."""

    answered: int
    replaced: int
    passed: int
    #: Requests that an overlapping fault selected.
    preempted: int
    #: The requests with its path and method, and those that it selected.
    matched: int
    selected: int
    #: Bytes that could not be read as HTTP/1, by the name of what they were.
    unparsed: Mapping[str, int]
    #: The time since it last answered or replaced; None if it never has.
    idle_s: float | None
    #: How often it acted on each of its first routes, and on any request whose method may change something.
    routes: Mapping[str, int]
    unsafe: int

    def describe(self, kind: str) -> str:
        """Such as `answered 12 requests and passed 30`."""
        count = self.answered + self.replaced
        noun = ("request", "requests") if kind == STATUS else ("reply", "replies")
        text = f"{'answered' if kind == STATUS else 'replaced'} {count} {noun[count != 1]} and passed {self.passed}"
        text += f", while another fault took {self.preempted}" if self.preempted else ""
        text += f"; it hit {self._describe_routes()}" if count else ""
        return text + (f"; {self.describe_unparsed()}" if self.unparsed else "")

    def _describe_routes(self) -> str:
        named = [f"{route} ({count})" for route, count in Counter(self.routes).most_common()]
        others = self.answered + self.replaced - sum(self.routes.values())
        return ", ".join(named) + (f" and others ({others})" if others else "")

    def describe_unparsed(self) -> str:
        return " and ".join(f"{size} bytes of {what}" for what, size in self.unparsed.items()) + " passed unparsed"


class ActiveRule:
    """A rule in force. All links of its fault share it, so that `first` and the counts cover them together."""

    def __init__(self, rule: HttpRule, seed: int) -> None:
        self.rule = rule
        self.is_active = True
        self.seen = self.acted = self.preempted = self.matched = self.selected = 0
        self.unparsed: Counter[str] = Counter()
        self._routes: Counter[str] = Counter()
        self._unsafe = 0
        self._acted_s: float | None = None
        self._rng = random.Random(seed)
        pattern = re.escape(rule.path.rstrip("/")).replace(r"\*", "[^/]+")
        self._path = re.compile(f"{pattern}(?:[/;]|$)" if rule.path else "")

    def selects(self, method: str, path: str, prefix: str = "") -> bool:
        """Decide about one request. The rule's path may leave out the `prefix` of the service's URL."""
        rule = self.rule
        is_below = bool(prefix) and path.startswith(f"{prefix}/") and self._path.match(path, len(prefix))
        if rule.method not in ("", method) or not (is_below or self._path.match(path)):
            return False
        self.matched += 1
        if self.selected == rule.first or (rule.share < 1 and self._rng.random() >= rule.share):
            return False
        self.selected += 1
        return True

    def note_action(self, route: str) -> None:
        """It has answered a request or replaced a reply."""
        self.acted += 1
        self._unsafe += route.partition(" ")[0] not in _SAFE_METHODS
        if route in self._routes or len(self._routes) < _MAX_ROUTES:
            self._routes[route] += 1
        self._acted_s = time.monotonic()

    def counts(self) -> HttpCounts:
        answered, replaced = (self.acted, 0) if self.rule.kind == STATUS else (0, self.acted)
        passed = self.seen - self.acted - self.preempted
        idle_s = None if self._acted_s is None else time.monotonic() - self._acted_s
        selection = self.preempted, self.matched, self.selected
        return HttpCounts(
            answered, replaced, passed, *selection, dict(self.unparsed), idle_s, dict(self._routes), self._unsafe
        )
