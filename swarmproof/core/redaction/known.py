"""The secret values that this process knows, and the redaction of a text."""

import contextlib
import html
import json
import os
import re
from collections.abc import Hashable, Iterator, Sequence
from contextvars import ContextVar
from functools import lru_cache
from itertools import islice
from typing import Final
from urllib.parse import quote, quote_plus, unquote

from swarmproof.core.redaction.escapes import find_in_escaped
from swarmproof.core.redaction.names import HIDDEN, is_distinctive, is_token_in_url, looks_random
from swarmproof.core.redaction.options import SECRET_FLAGS
from swarmproof.core.redaction.patterns import SEPARATOR, Span, find_secrets, hide, may_have_secrets
from swarmproof.core.redaction.pieces import Pieces, lines_of
from swarmproof.core.redaction.recent import RecentSecrets
from swarmproof.core.redaction.settings import looks_generated

#: Passes the supervisor's secrets to its Locust processes, which do not read the plan.
VARIABLE: Final = "SWARMPROOF_REDACTED_VALUES"
#: Linux refuses to start a program with a variable of 128 KiB.
_MAX_VARIABLE_CHARS: Final = 100_000
#: Counts spellings and lines: a password has up to ten, a private key 150.
_MAX_VALUES: Final = 10_000
_MAX_PARTS: Final = 500
#: Shorter values, such as `5432` and `false`, are also parts of addresses and records.
MIN_DECLARED_CHARS: Final = 6
#: Each of them costs one more search through the text.
_MAX_REPEATED: Final = 200
_MAX_CACHED_CHARS: Final = 1_000
# A server may repeat only the token of "Bearer TOKEN", one cookie of several, or the password of "user/password".
_PART: Final = re.compile(r"(?:^(?i:bearer|basic|token) +|(?:^|; ?)[\w.-]+=|^[\w.@-]+[:/](?!/))([^\s;]+)")
# One of several keys in a list, rather than a setting or a piece of JSON.
_ITEM: Final = re.compile(r"""(?![\w.-]+=[^=])[^\s"'{}\[\]]+""")
_DELIMITER: Final = re.compile(r"[\s,;:|]")
# In a connection string or a form, other settings follow the password.
_REST: Final = re.compile(r"[;&,][\w ]+=.*")
_PERCENT_ESCAPE: Final = re.compile(r"%[0-9a-fA-F]{2}")
_ALPHANUMERIC: Final = re.compile(r"[^\W_]")

#: A text to search for -> how many characters at its start and end are context. Replaced whole: threads read it.
_known: dict[str, tuple[int, int]] = {}
#: The index of a version of `_known`. It is built when first needed.
_index: tuple[object, Pieces] = (_known, Pieces(()))
_recent: Final = RecentSecrets()
_spared: ContextVar[Sequence[str]] = ContextVar("spared", default=())
#: Replaced after each change of the remembered values.
_version = object()


def redact(text: str) -> str:
    """The text with `***` for each secret.

    >>> redact("GET /orders?page=2&access_token=abc: HTTP 500")
    'GET /orders?page=2&access_token=***: HTTP 500'
    """
    return _redact_cached(text) if len(text) <= _MAX_CACHED_CHARS else _redact(text)


def _redact(text: str) -> str:
    spans = find_all(text)
    return hide(text, spans) if spans else text


_redact_cached = lru_cache(maxsize=4096)(_redact)


def _note_change() -> None:
    global _version
    _redact_cached.cache_clear()
    _version = object()


def redaction_state() -> Hashable:
    """Return a key for caches. As long as it is equal, the same input is redacted and remembered in the same way."""
    return _version, frozenset(SECRET_FLAGS), tuple(_spared.get())


def redact_path(path: str) -> str:
    """As `redact`, for a text that seldom repeats: the cache would cost more than the search in most paths."""
    return redact(path) if _known or may_have_secrets(path) or (_recent and any(find_known(path))) else path


def redact_known(text: str) -> str:
    """Hide only remembered values. For evidence, in which `token=7` is data."""
    return hide(text, find_known(text))


def redact_bytes(data: bytes) -> bytes:
    """A payload with `*` for each byte of a secret, so that offsets stay valid."""
    text, masked = data.decode("latin-1"), bytearray(data)
    for start, end in find_all(text):
        masked[start:end] = b"*" * (end - start)
    return bytes(masked)


def find_all(text: str) -> list[Span]:
    """The secrets that their position reveals, their repetitions anywhere in the text, and the remembered ones."""
    if spans := list(find_secrets(text)) if may_have_secrets(text) else []:
        values = dict.fromkeys(text[start:end] for start, end in spans)
        for value in islice(filter(_is_unmistakable, values), _MAX_REPEATED):
            spans += _occurrences(value, text)
    return [*spans, *find_known(text)]


def _is_unmistakable(value: str) -> bool:
    """A word after a secret's name, as in `token: undefined`, may mean something else in the rest of the text."""
    return is_distinctive(value) and (looks_generated(value) or is_token_in_url(value))


def _occurrences(value: str, text: str) -> Iterator[Span]:
    start = 0
    while (start := text.find(value, start)) >= 0:
        yield start, start + len(value)
        start += len(value)


def find_known(text: str) -> Iterator[Span]:
    """Each client percent-encodes other characters, so such a text is also searched in its decoded form."""
    is_encoded = (_known or _recent) and _PERCENT_ESCAPE.search(text)
    yield from find_in_escaped(_find_spellings, text) if is_encoded else _find_spellings(text)


def _find_spellings(text: str) -> Iterator[Span]:
    global _index
    known, (indexed, pieces) = _known, _index
    if indexed is not known:
        pieces = Pieces(value for value, context in known.items() if not any(context))
        _index = known, pieces
    yield from pieces.find(text)
    yield from _recent.find(text)
    for value, (before, after) in known.items():
        if value in text:
            yield from ((start + before, end - after) for start, end in _occurrences(value, text))


def remember_secret(value: str) -> None:
    """Hide this value wherever it appears from now on, unless it is so ordinary that it may mean something else."""
    _add(dict.fromkeys(forms_of(value), (0, 0)))


def remember_recent(value: str) -> bool:
    """As `remember_secret`, for any number of values, which children do not inherit. Returns whether it was added."""
    if _recent.is_fresh(value) or not is_distinctive(value):
        return False
    _recent.add(forms_of(value))
    _note_change()
    return True


def forms_of(value: str) -> set[str]:
    """Every spelling of the value and of its distinctive parts."""
    parts = {value, _REST.sub("", value.strip()), unquote(value), *value.split(SEPARATOR), *_PART.findall(value)}
    if "://" not in value:
        parts.add(value.partition("#")[0])  # within a URL, a client drops the rest
    # A service may log one item, one line or one word of it.
    for item in filter(_ITEM.fullmatch, map(str.strip, value.split(","))):
        parts.update((item, *_PART.findall(item)))
    parts.update(line for line in lines_of(value) if not line.startswith("-----") and _ALPHANUMERIC.search(line))
    parts.update(filter(looks_random, [*value.split(), *filter(_ITEM.fullmatch, _DELIMITER.split(value))]))
    distinctive = sorted(filter(is_distinctive, parts), key=len, reverse=True)[:_MAX_PARTS]
    return {spelling for one in distinctive for spelling in _spellings(one)}


def remember_declared(value: str) -> None:
    """As `remember_secret`, for a value that is declared to be secret: even a word or a number is hidden."""
    remember_secret(value)
    if len(value) >= MIN_DECLARED_CHARS and HIDDEN not in value:
        _add(dict.fromkeys(_spellings(value), (0, 0)))


def remember_with_name(name: str, value: str) -> None:
    """Hide an ordinary value where it follows `name`, which includes the separator, such as `password: `."""
    _add({spell(name + value): (len(spell(name)), 0) for spell in (str, _as_json)})


def remember_in_context(text: str) -> None:
    """Hide all but the first and last character of this text, such as `:a b@`, wherever it appears."""
    _add(dict.fromkeys((text, repr(text)[1:-1]), (1, 1)))


def _spellings(value: str) -> set[str]:
    raw = value.encode(errors="replace")
    in_urls = {quote(raw), quote(raw, safe=""), quote_plus(raw)}
    escaped = {_as_json(value), json.dumps(value, ensure_ascii=False)[1:-1], repr(value)[1:-1], repr(raw)[2:-1]}
    escaped.add(_as_json(value).replace("/", "\\/"))  # as PHP writes JSON
    quoted = {value.replace("'", quote) for quote in ("\\'", "''", "'\"'\"'")}
    in_markup = {html.escape(value), html.escape(value, quote=False)}
    # An error may be quoted in another, and `redact_bytes` reads each byte as a character.
    twice = {_as_json(_as_json(value)), repr(repr(value)[1:-1])[1:-1]}
    return {value, *in_urls, *escaped, *quoted, *in_markup, *twice, *in_other_charsets(value)}


def in_other_charsets(value: str) -> set[str]:
    """Return how a value looks after a service has written or read it in ASCII, Latin-1 or Windows-1252."""
    if value.isascii():
        return set()
    forms = {ascii(value)[1:-1]}
    for charset in ("ascii", "latin-1", "cp1252"):
        written = value.encode(charset, "replace")
        forms |= {written.decode(errors="replace"), written.decode("latin-1")}
        forms.add(value.encode(errors="replace").decode(charset, "replace"))
    return forms


def _as_json(value: str) -> str:
    return json.dumps(value)[1:-1]


def _add(values: dict[str, tuple[int, int]]) -> None:
    global _known
    if names := _spared.get():
        values = {value: context for value, context in values.items() if not any(value in name for name in names)}
    if len(_known) < _MAX_VALUES and not values.keys() <= _known.keys():
        _known = _known | values
        _note_change()


@contextlib.contextmanager
def sparing(names: Sequence[str]) -> Iterator[None]:
    """Within the block, do not remember a value that is part of one of these public names, since it would hide them."""
    token = _spared.set(names)
    try:
        yield
    finally:
        _spared.reset(token)


def forget() -> None:
    """Drop all remembered values."""
    global _known
    _known = {}
    _recent.clear()
    SECRET_FLAGS.clear()
    _note_change()


def environment_for_children(*, within: str | None = None) -> dict[str, str]:
    """What lets another process of ours hide the same values; only those `within` a text, if it may learn no more."""
    passed, size = {}, 0
    for value in sorted((one for one in _known if within is None or one in within), key=len):
        size += len(json.dumps({value: _known[value]}))
        if size <= _MAX_VARIABLE_CHARS:
            passed[value] = _known[value]
    return {VARIABLE: json.dumps(passed)} if passed else {}


def inherit() -> None:
    """Take over the values of the parent process."""
    with contextlib.suppress(ValueError, TypeError, AttributeError):
        passed = json.loads(os.environ.pop(VARIABLE, "{}"))
        _add({value: (int(before), int(after)) for value, (before, after) in passed.items() if value})
