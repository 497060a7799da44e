"""Finds secrets in a text by their position. The text may come from a server, so the time must stay linear."""

import re
from collections.abc import Iterable, Iterator
from itertools import pairwise
from typing import Final

from swarmproof.core.redaction.escapes import Unescaped, has_escapes
from swarmproof.core.redaction.names import (
    HIDDEN,
    is_placeholder,
    is_secret,
    is_token_in_url,
    looks_random,
    may_be_secret,
)
from swarmproof.core.redaction.settings import find_settings, is_reference

Span = tuple[int, int]

#: Joins the words of a command line into one text. Regular expressions treat it as white space.
SEPARATOR: Final = "\x1f"

_URL: Final = re.compile(r"""://((?>(?!://|["'][,:]["'\[{]|["'][\]})]+[,\s])\S)*+)""")
_PATH: Final = re.compile(r"[/?#]")
_HOSTS: Final = re.compile(r"(?>(?:\[[^\]]*+\]|[^:,\[]++)(?::(?:\d++|\{[\w.]++\}))?(?:,|$))*+")
_QUERY: Final = re.compile(r"\?[\w.-]+=")
_WEB: Final = ("http", "https", "ws", "wss")
#: With these schemes, a login without a password is a token.
_TOKEN_LOGINS: Final = (*_WEB, "nats", "tls", "redis", "rediss")
_URL_PART: Final = re.compile(r"[\w+-]++(?:=++(?!\w))?")
#: URLs that are their own credential: webhooks, and Telegram's bots.
_HOOK: Final = re.compile(r"hook|/bot\d++:", re.IGNORECASE)

_ASSIGNED: Final = re.compile(
    r"""(?<![\w.\[\]/-])([\w.\[\]-]++)(?:=(?!=)|(?:\\?["'])?[ \t]*+=[ \t]*+(?=\\?["'\d])|\\?["']: ?b?(?=\\?["']))"""
)
_OPTION: Final = re.compile(r"""(?<![^\s"'`\[(])(--?[A-Za-z][\w.-]*+)(?:["'],\s*+(?=["'])|(?>[ \t]|\\\n)++(?!-))""")
_QUOTED: Final = r'''"""(.{0,9999}?)"""|\'\'\'(.{0,9999}?)\'\'\'|"((?>[^"\\\n]|\\.)*+)"|'([^'\n]*+)'|\\"([^"\n]*)\\"'''
_VALUE: Final = re.compile(
    rf"""(?<=\x1f)([^\x1f]+)|(?!["'][,:\]}})\s])(?:{_QUOTED})|["']?+((?>[^\s"'`\\]|'(?=\w)|\\\\|\\(?![nr"']))++)""",
    re.DOTALL,
)
_PARAMETER: Final = re.compile(r"""((?>\{[\w.]++\}|[^\s&"'`<>}\\]|'(?=\w))++)""")
# What follows an option in a sentence about it.
_PROSE: Final = re.compile(r"is|or|and|to|for|in|has|must|needs|takes|with|was|does|cannot|requires|[|&;<>]+")
# A lower-case name before a colon is more often that of a request: "POST refresh-token: HTTP 500".
_HEADER_NAME: Final = r"((?i:(?:proxy-)?authorization|(?:set-)?cookie|x-[\w-]++|api-?key)|[A-Z]\w*+-[A-Z][\w-]*+)"
_SCHEME: Final = re.compile(r"(?>(?i:bearer|basic|token) +)?+")
_HEADER: Final = re.compile(rf"(?:(?<![\w/.-])|(?<=\\n)){_HEADER_NAME}:[ \t]*+{_SCHEME.pattern}(?!\*\*\*)")
# Headers as data: `"Cookie": ["a", "b"]` in Go, `(b'cookie', b'a')` in ASGI.
_HEADER_IN_DATA: Final = re.compile(rf"""["']{_HEADER_NAME}\\?["'](?:\s*+(?::|=>)\s*+(\[)|(?=,))""")
_NEXT_TEXT: Final = re.compile(rf",?\s*+b?(?:{_QUOTED})")
_PAIR_END: Final = re.compile(r"\s*+[)\]]")
_WORDS: Final = re.compile(r"(?:[A-Z]?[a-z]++|[A-Z]++)(?>[ _-](?:[A-Z]?[a-z]++|[A-Z]++))*+")
_HEADER_VALUE: Final = re.compile(r"""((?>[^\r\n"'`\\|]|'(?=\w)|(?<==)"[\w.+/=%-][\w.+/=%@ \\-]*+")++)""")
_TOKEN: Final = re.compile(
    r"Bearer (?![a-z]{1,14}(?![\w-]))([\w.~+/=-]{6,})|(?<![\w-])(eyJ[\w-]{8,}+\.[\w-]{4,}+\.[\w-]*+)"
    r"|PRIVATE KEY-----\s*+([A-Za-z0-9+/=\s\\]{16,}+)(?=-----END)|:([^\s:]+)@tcp\("
    r"|\b(?:PASSWORD|IDENTIFIED BY) '([^'$\"{\n]++)'|\b(?:set|SET) (?:requirepass|masterauth) ([^\s\"'`${]++)"
    r"|\bauth-pass [\w.-]++ ([^\s\"'`${]++)"
    # How Python prints cookies and their jars.
    r"|<Cookie [^\s=<]++=((?>(?! for ).)++)|<(?:SimpleCookie|BaseCookie|Morsel): ([^>\n]++)"
    r"""|\bCookie\(version=\w++, name=[^\s,]{1,200}+, value=\\?["']((?>(?!\\?["'], port=).)++)"""
)
_TOKEN_MARKS: Final = re.compile(
    r"Bearer |eyJ|PRIVATE KEY|@tcp\(|PASSWORD '|IDENTIFIED BY|requirepass|masterauth|auth-pass|Cookie[ (:]|<Morsel"
)
_KEY_EDGE: Final = re.compile(r"-----(BEGIN|END) [A-Z ]{0,20}PRIVATE KEY(?: BLOCK)?-----")
_KEY_PART: Final = re.compile(
    r"(?<![A-Za-z0-9+/])(?:[A-Za-z0-9+/]{40,}+=*+|[A-Za-z0-9+/]{2,}+=*+(?=[\"'}\r]*+$))", re.M
)
#: A private key of 8192 bits, with a log's prefix on each line.
_MAX_KEY_CHARS: Final = 32 * 1024
# A URL within the query of another.
_ENCODED: Final = re.compile(r"%(?:3F|26)([\w.-]++)%3D((?>(?!%26)[\w.~%+-])++)", re.IGNORECASE)
_SHORT_OPTION: Final = re.compile(
    r"\b(?:(?:redis|valkey)-cli\b[^\n;|&]{0,300}?\s-a\s+|(?:mysql|mariadb)[a-z-]{0,9}(?=\s)[^\n;|&]{0,300}?\s-p(?!\s)"
    r"|sshpass\s+-p\s*|(?:mongosh|rabbitmqadmin|docker\slogin)\b[^\n;|&]{0,300}?\s-p\s+"
    r"""|(?:curl|etcdctl)\b[^\n;|&]{0,300}?\s(?:-u|--user)[\s=]*["']?[\w.@-]*:)"""
)
_LOGIN_OPTION: Final = re.compile(r"""--(?:(?:proxy-)?user(?:name)?|login)(?:=|["']?,?\s++)["']?[\w.@-]++:""")
# What follows the colon in `docker run --user app:staff`, or in an address.
_GROUP: Final = re.compile(r"\d+|[a-z_-]+|\$\(.*|\$\{?\w+\}?|//.*")
_REST_OF_ARGUMENT: Final = re.compile(r"([^\x1f]++)")
_ORACLE_LOGIN: Final = re.compile(
    r"""(?:jdbc:oracle:\w++:|\b(?:sqlplus|expdp|impdp|rman)\s++(?>-\w++\s++){0,5}+)[\w$#]++/"""
    r"""(?:\\?"([^"\n]{1,200}?)\\?"|([^\s"]{1,200}))@"""
)
# A user of Redis and its rules, of which `>X` adds a password.
_ACL: Final = re.compile(
    r"""\b(?i:(set)?user)[ \t\x1f]++\S{1,100}+"""
    r"""((?>[ \t\x1f]++["']?(?:(?:on|off|nopass|(?:reset|all|no)[a-z]*+|[a-z]++-payload)\b["']?|[~&+%<>#(-]\S++))++)"""
)
_ACL_STATE: Final = re.compile(r"""\s["']?(?:on|off)\b""")
_ACL_PASSWORD: Final = re.compile(r"""\s["']?>(?!/dev/|[&>])((?>[^\s"'\\]|\\(?![nr"']))++)""")
#: Only a JWT is recognized without a separator such as a space, a colon or `=`.
_BARE_PATH: Final = re.compile(r"[A-Za-z0-9_/.-]*+")


def may_have_secrets(text: str) -> bool:
    """Return False if `find_secrets` certainly finds nothing, as in most paths. It takes far less time."""
    return "eyJ" in text or _BARE_PATH.fullmatch(text) is None


def find_secrets(text: str) -> Iterator[Span]:
    """In no order; they may overlap."""
    yield from _find_as_written(text)
    if has_escapes(text) and (plain := Unescaped(text)).text != text:
        yield from (plain.original(*span) for span in _find_as_written(plain.text))


def _find_as_written(text: str) -> Iterator[Span]:
    yield from _find_outside_settings(text)
    yield from ((setting.start, setting.end) for setting in find_settings(text))


def _find_outside_settings(text: str) -> Iterator[Span]:
    if "@" in text:
        for url in _URL.finditer(text):
            yield from find_login(text, *url.span(1))
    if "://" in text and _HOOK.search(text):
        yield from find_url_tokens(text, only_hooks=True)
    if "=" in text or ":" in text:
        yield from _named(text, _ASSIGNED)
    if ":" in text:
        yield from _headers(text)
    if "[" in text or "(" in text:
        yield from _headers_in_data(text)
    if "-" in text:
        yield from (span for span in _named(text, _OPTION) if not _PROSE.fullmatch(text, *span))
    yield from find_in_commands(text)
    if "%3" in text:
        yield from (found.span(2) for found in _ENCODED.finditer(text) if is_secret(found[1], found[2]))
    if _TOKEN_MARKS.search(text):
        yield from map(_matched, _TOKEN.finditer(text))
        yield from _key_lines(text)


def find_login(text: str, start: int, end: int) -> Iterator[Span]:
    """The password or token of a URL whose part after `://` is `text[start:end]`; it need not be percent-encoded."""
    rest, scheme = text[start:end], text[max(0, start - 12) : start].lower().removesuffix("://")
    authority = _PATH.split(rest, maxsplit=1)[0]
    if not _HOSTS.fullmatch(authority.rpartition("@")[2]):
        query = _QUERY.search(rest, max(0, rest.find("@")))
        at = rest.rfind("@", 0, query.start() if query else None)
    elif scheme.endswith(_WEB) or not authority:  # an @ in a path is common here
        at = authority.rfind("@")
    else:
        at = _QUERY.split(rest, maxsplit=1)[0].rfind("@")
    user, _, password = rest[: max(at, 0)].partition(":")
    if not is_placeholder(password):
        yield start + len(user) + 1, start + at
    elif not password and not is_placeholder(user) and (scheme.endswith(_TOKEN_LOGINS) or looks_random(user)):
        yield start, start + len(user)


def find_url_tokens(text: str, *, only_hooks: bool = False) -> Iterator[Span]:
    """The segments and parameters of its URLs that look like tokens."""
    for url in _URL.finditer(text):
        start, end = url.span(1)
        if (path := _PATH.search(text, start, end)) and (not only_hooks or _HOOK.search(text, start, end)):
            yield from (one.span() for one in _URL_PART.finditer(text, path.end(), end) if is_token_in_url(one[0]))


def find_in_commands(text: str) -> Iterator[Span]:
    """Passwords that have no name, in the options and logins of well-known programs."""
    if "-" in text:
        yield from find_short_options(text)
        yield from _login_options(text)
    found = [*_ORACLE_LOGIN.finditer(text)] if "@" in text else []
    for user in _ACL.finditer(text) if ">" in text else ():
        if user[1] or _ACL_STATE.search(user[2]):  # otherwise it may be a shell's redirection
            found += _ACL_PASSWORD.finditer(text, *user.span(2))
    yield from (span for span in map(_matched, found) if _is_literal(text[slice(*span)]))


def find_short_options(text: str) -> Iterator[Span]:
    for option in _SHORT_OPTION.finditer(text):
        if (value := _VALUE.match(text, option.end())) and not is_placeholder(value[0]):
            yield _matched(value)


def _login_options(text: str) -> Iterator[Span]:
    end = 0
    while option := _LOGIN_OPTION.search(text, end):
        end = option.end()
        if value := (_REST_OF_ARGUMENT if SEPARATOR in option[0] else _VALUE).match(text, end):
            start, end = _matched(value)
            if _is_literal(text[start:end]) and not _GROUP.fullmatch(text, start, end):
                yield start, end


def _is_literal(value: str) -> bool:
    return not is_placeholder(value) and not is_reference(value)


def hide(text: str, spans: Iterable[Span]) -> str:
    parts: list[str] = []
    position = 0
    for start, end in sorted(spans):
        if start > position or not parts:
            parts += (text[position:start], HIDDEN)
        position = max(position, end)
    return "".join(parts) + text[position:] if parts else text


def _key_lines(text: str) -> Iterator[Span]:
    """The lines of a private key that was logged one at a time, with prefixes."""
    for begin, end in pairwise([*_KEY_EDGE.finditer(text), None]):
        if begin and begin[1] == "BEGIN":
            limit = min(begin.end() + _MAX_KEY_CHARS, end.start() if end else len(text))
            is_in_key = False  # only the last line is short, and it follows a full one
            for part in _KEY_PART.finditer(text, begin.end(), limit):
                is_full = len(part[0]) >= 40
                if is_full or is_in_key:
                    yield part.span()
                if is_in_key and not is_full and end is None:
                    break
                is_in_key = is_full


def _named(text: str, names: re.Pattern[str]) -> Iterator[Span]:
    end = 0
    for name in names.finditer(text):
        if name.start() < end or not may_be_secret(name[1]):
            continue
        in_query = text.endswith(("?", "&", "&amp;"), 0, name.start())
        if name[1] in ("key", "code") and not in_query:  # of a history or an error
            continue
        if value := (_PARAMETER if in_query else _VALUE).match(text, name.end()):
            start, end = _matched(value)
            if end == value.end():  # unquoted: punctuation at its end belongs to the sentence
                marks = ".,:;)]" if text.startswith(("{", "${"), start) else ".,:;)]}"
                end = start + len(text[start:end].rstrip(marks))
            if is_secret(name[1], text[start:end]) and not text.startswith(HIDDEN, start):
                yield start, end


def _headers(text: str) -> Iterator[Span]:
    end = 0
    for name in _HEADER.finditer(text):
        if name.start() >= end and may_be_secret(name[1]) and (value := _HEADER_VALUE.match(text, name.end())):
            start, end = value.start(), value.start() + len(value[0].rstrip())
            if is_secret(name[1], text[start:end]):
                yield start, end


def _headers_in_data(text: str) -> Iterator[Span]:
    end = 0
    while name := _HEADER_IN_DATA.search(text, end):
        end, is_list = name.end(), bool(name[2])
        while may_be_secret(name[1]) and (value := _NEXT_TEXT.match(text, end)):
            start, stop = _matched(value)
            # `("Authorization", "Content-Type")` lists names.
            if not is_list and (not _PAIR_END.match(text, value.end()) or _WORDS.fullmatch(text, start, stop)):
                break
            end = value.end()
            start = scheme.end() if (scheme := _SCHEME.match(text, start, stop)) else start
            if is_secret(name[1], text[start:stop]):
                yield start, stop


def _matched(match: re.Match[str]) -> Span:
    return match.span(match.lastindex or 0)
