"""Finds the values of secret-named settings, in any configuration syntax.

There is no parser for each syntax, because templates and log lines are not valid files. It looks for a secret's name,
and then for a value in the few ways that syntaxes attach one. A step reads a bounded distance or skips what it has
read, so the time stays linear.
"""

import re
from collections.abc import Iterator
from enum import Enum, auto
from itertools import islice
from typing import Final, NamedTuple

from swarmproof.core.redaction.names import HIDDEN, is_secret, looks_random, may_be_secret

#: How far the parts of one setting, such as `name:` and `value:`, may lie apart.
_NEAR_CHARS: Final = 300
#: Of a value. A private key of 8192 bits fits, with a log's prefix on each line.
_MAX_VALUE_CHARS: Final = 32 * 1024
_MAX_BLOCK_LINES: Final = 200
#: After this many collections without a secret in one text, the nested ones are no longer read again.
_MAX_REREADS: Final = 50

_HINT: Final = "pass|secret|token|key|auth|cred|cookie|sig|sess|pw|jwt|bearer"
_HAS_HINT: Final = re.compile(_HINT)
_NAME: Final = re.compile(
    rf"(?:(?<![\w.\\-])|(?<=\\[nt]))(?=[\w.-]{{0,96}}?(?i:{_HINT}))[\w.-]{{1,100}}+(?![\w.-])", re.ASCII
)
_SEPARATORS: Final = re.compile(r"[_.-]|(?<=[a-z])(?=[A-Z])")
#: Names that are also given to modes, addresses, and the keys of data.
_WEAK: Final = re.compile(r"(?:\bauth|authorization|cookies?|signature|\bsig|jwt|bearer|\bkey|session ?id|secrets)$")
_STRONG_KEY: Final = re.compile(
    r"(?:api|access|secret|private|sign(?:ing)?|encrypt(?:ion)?|master|licen[cs]e|hmac|auth|account|shared|app|jwt)"
    r" key$"
)
_PASSWORD: Final = re.compile(r"pass|\bpwd?$|secret$|masterauth")
#: Such as the request "reset_password".
_ACTION: Final = re.compile(r"(?:get|set|check|change|reset|forgot|update|verify|refresh|create|fetch|invalid) ")
_STATUS: Final = re.compile(
    r"(?i)(?:en|dis)abled?|required|optional|expired|(?:in)?valid|incorrect|wrong|missing|failed|ok|(?:un)?set|empty"
    r"|nil|undefined|auto|default|timeout|changed|configured|option|\W{1,4}|[(<\[][a-z _]+[)>\]]"
)
_REFERENCE: Final = re.compile(
    r"\{[a-z][\w-]*(?:\.\w+)*\}|\{\{.*\}\}|\$[{(].*[})]|%\(\w+\)s|<%.*%>|[$*][a-z_]+|![A-Z][a-z]+ .*"
)
_SHELL_DEFAULT: Final = re.compile(r"\$\{\w+:[-=]?(?![?+])([^}]+)\}")
# A line of a script or a traceback, such as `token = answer.json()["token"]`.
_CODE: Final = re.compile(
    r"""(?:await |new )?(?:[a-z_][A-Za-z_.]*[(\[](?:.*[)\]].*|["'].*|[a-z_]+)?|[A-Za-z_.]+\([a-z_"'][^()]*\)\..*)"""
    r"|(?:self|this|args|process)\.[\w.]+"
)
_URL: Final = re.compile(r"[a-z][a-z+]*://")
_IDENTIFIER: Final = re.compile(r"[a-z]+\d?(?:[ _.:/-]+(?:[a-z]+\d?|\d+))*|(?:[A-Z][a-z]+)+|[A-Z_]+|[\d.]+[a-z]{0,3}")
_GENERATED: Final = re.compile(r"(?=.*\d)(?=.*[A-Za-z])(?!\d{4}-\d\d-|HTTP/|[\d.]+[a-z]+$)[\w+/!@#$%^&*~.-]{8,}={0,2}")

_STATEMENT_START: Final = re.compile(
    r"(?:\A|\n|\\n|[;{] )[ \t]*+(?:[#;-][ \t]*+)?(?:(?:export|set|setenv|ENV|ARG|\w+_(?:header|param)) ++)?[\"'$]?\Z"
)
_IN_FLOW: Final = re.compile(r"[{,(\[][ \t]*+\\?[\"']?\Z")
_IN_REQUEST_NAME: Final = re.compile(r"(?:/|\b(?:GET|POST|PUT|PATCH|DELETE) )\Z")
# As in `password: str | None = "x"`.
_TYPE: Final = r""": ?[&\w.]++(?:\[[\w., |\[]{0,60}+\]{1,3})?(?: \| \w++){0,3}(?= = (?:b?["']|\[))"""
_ASSIGNMENT: Final = re.compile(rf"""(?:{_TYPE}|\\?["'])?\]?[ \t]*+(=>|[:?]=|=(?!=)|:(?!:|//))[ \t]*+""")
_FIRST_ARGUMENT: Final = ("('", '("', "(b'", '(b"')
_ARGUMENT: Final = re.compile(r"""["'], ?(?=b?["'])""")
_SPACE: Final = re.compile(r"[ \t]++(?=\S)")
_ANCHOR: Final = re.compile(r"(?>(?:&[\w-]++|!!\w++)[ \t]++(?=[^\s#]))*+")
_QUOTED: Final = re.compile(
    r'''[$b]?(?:"""(.*?)"""|\'\'\'(.*?)\'\'\'|"((?>[^"\\]|\\.)*+)"|'((?>'\\''|'"'"'|''|\\'(?=\w)|[^'])*+)'|\\"(.*?)\\")''',
    re.DOTALL,
)
_LINE: Final = re.compile(r"(?>[^\r\n\\]++|\\(?:\r?\n)?)*+")
# In a log, a configuration may be within a string.
_ESCAPED_LINE: Final = re.compile(r"""(?>[^\r\n\\"']++|\\(?![nr])|["'](?![,}\])]|$))*+""", re.MULTILINE)
_FLOW_VALUE: Final = re.compile(r"(?>[^\r\n,{}\]\\]++|\{[^{}\n]*+\}|\\(?![nr]))*+")
_REST_OF_WORD: Final = re.compile(r"[\w+/=.-]*+")
_VALUE_END: Final = re.compile(r"[ \t](?:[#;]|//|&&|\w+=)|;(?:\s|$)")
_BLOCK_START: Final = re.compile(r"(?:([|>][+\d-]{0,2})[ \t]*+)?(?:#[^\n]*+)?\r?\n")
_BLOCK_LINE: Final = re.compile(r"([^\r\n]*+)\r?\n?")
_MEMBER: Final = re.compile(r"""(?:- +)?(["']?[\w.-]++["']?:(?:\s++|$))?""")
_COLLECTION: Final = re.compile(r"\[[^\[\]]*+\]|\{[^{}]*+\}")
_ITEM: Final = re.compile(r"""(?:"((?>[^"\\\n]|\\.)*+)"|'([^'\n]*+)'|([^\s,:=\[\]{}"']++))(\s*+[:=])?""")

_TAG_START: Final = re.compile(r"<(?:\w+:)?\Z")
_CONTENT: Final = r"\s*+(?:<value>\s*+)?(?:<!\[CDATA\[(.*?)\]\]>\s*+|([^<]*+))</"
_ELEMENT: Final = re.compile(rf"(?:\s[^<>]{{0,{_NEAR_CHARS}}}+)?(?<!/)>{_CONTENT}", re.DOTALL)
_NAMED_ELEMENT: Final = re.compile(rf"""["']{_ELEMENT.pattern}""", re.DOTALL)
_NEXT_ELEMENT: Final = re.compile(rf"\s*+</[\w-]++>[^<]*+<(?i:[\w-]*value|string)>{_CONTENT}", re.DOTALL)
_LABEL: Final = re.compile(r"""(?i:name|key)(?:\\?["'])?(?:[ \t]*+[:=][ \t]*+(?:\\?["'])?|>\s*+)\Z""")
_VALUE_LABEL: Final = re.compile(r"""(?:\\?["'])?(?<![a-z])(?i:value)(?:\\?["'])?[ \t]*+[:=][ \t]*+""")
_RECORD_EDGE: Final = re.compile(r"""[<{}]|\s- |\n\s*\n|\[\[|\b(?i:name|key)["']?[ \t]*[:=]""")


class Form(Enum):
    """How a value is attached to its name."""

    MARKED = auto()  # XML, a pair of name and value, or a YAML block
    ASSIGNED = auto()  # name = value
    LABELLED = auto()  # name: value
    SPACED = auto()  # name value
    NESTED = auto()  # in a list or a mapping below the name


class Setting(NamedTuple):
    """The value is `text[start:end]`. `is_distinct`: it means the secret elsewhere too, without its name."""

    name_start: int
    start: int
    end: int
    is_distinct: bool


class _Value(NamedTuple):
    start: int
    end: int
    form: Form
    is_quoted: bool = False


def find_settings(text: str, *, is_configuration: bool = False) -> Iterator[Setting]:
    """The secret settings in a text. Unless it is a configuration, only those that cannot be part of a sentence."""
    if not _HAS_HINT.search(text.lower()):
        return
    position = rereads = 0
    while found := _NAME.search(text, position):
        position = found.end()
        if not may_be_secret(found[0]) or text.endswith(("?", "&", "://"), 0, found.start()):
            continue
        if found[0].startswith("-") and not is_configuration:  # options and queries have rules of their own
            continue
        name = _Name(text, found, is_configuration)
        for value in name.values():
            if setting := name.setting(value):
                if setting.end - setting.start >= _NEAR_CHARS and (rest := _REST_OF_WORD.match(text, setting.end)):
                    setting = setting._replace(end=rest.end())  # only its beginning was examined
                position = max(position, setting.end)
                yield setting
        if name.read_to > position + _NEAR_CHARS and (rereads := rereads + 1) > _MAX_REREADS:
            position = name.read_to


def is_reference(value: str) -> bool:
    """Whether it only says where the value is, such as `{db.password}` or `$(cat file)`."""
    return _REFERENCE.fullmatch(value) is not None


def looks_generated(value: str) -> bool:
    """Whether it is one word that is more likely a password than a word of a sentence, a time or an identifier."""
    return _GENERATED.fullmatch(value) is not None and _IDENTIFIER.fullmatch(value) is None


class _Name:
    """One occurrence of a secret's name. `read_to`: how far the text was searched for its value."""

    def __init__(self, text: str, found: re.Match[str], is_configuration: bool) -> None:
        self._text, self._name, self._is_configuration = text, found[0], is_configuration
        self._start, self._end = found.span()
        self._limit = min(len(text), self._end + _MAX_VALUE_CHARS)
        self._before = text[max(0, self._start - 80) : self._start]
        self._words = " ".join(filter(None, _SEPARATORS.split(found[0]))).lower()
        self._is_first = _STATEMENT_START.search(self._before) is not None
        self.read_to = self._end

    def values(self) -> Iterator[_Value]:
        text, end, before = self._text, self._end, self._before
        if _TAG_START.search(before):
            yield from self._content(_ELEMENT) or self._paired()
        elif assignment := _ASSIGNMENT.match(text, end):
            yield from self._value(assignment.end(), Form.LABELLED if assignment[1] == ":" else Form.ASSIGNED)
        elif _LABEL.search(before):
            yield from self._content(_NAMED_ELEMENT) or self._content(_NEXT_ELEMENT) or self._paired()
        elif before.endswith(_FIRST_ARGUMENT) and (argument := _ARGUMENT.match(text, end)):  # define('PASSWORD', 'x')
            yield from self._value(argument.end(), Form.SPACED)
        elif space := _SPACE.match(text, end):
            yield from self._value(space.end(), Form.SPACED)

    def setting(self, value: _Value) -> Setting | None:
        """None if the value is no secret."""
        text, start, end = self._text, value.start, value.end
        if default := _SHELL_DEFAULT.fullmatch(text, start, end):
            start, end = default.span(1)
        content = text[start:end]
        if not is_secret(self._name, content) or content.startswith(HIDDEN) or self._is_harmless(content, value):
            return None
        is_weak = _WEAK.search(self._words) is not None and not _STRONG_KEY.search(self._words)
        if self._is_certain(content, value, is_weak):
            return Setting(self._start, start, end, not (is_weak and _IDENTIFIER.fullmatch(content)))
        word = content.split(maxsplit=1)[0].rstrip(".,;:)]}\"'") if content.strip() else ""
        if is_weak and not self._is_configuration:  # "duplicate_key: 7f3a9c01b2d4" is evidence
            is_likely = value.form is not Form.SPACED and not self._words.endswith("key") and looks_random(word)
        else:
            is_likely = looks_generated(word) and is_secret(self._name, word)
        if not is_likely or self._words in ("key", "code", "session"):
            return None
        is_whole = value.is_quoted or (self._is_first and value.form is not Form.SPACED and text[start - 1] != "=")
        return Setting(self._start, start, end if is_whole else start + content.index(word) + len(word), True)

    def _is_harmless(self, content: str, value: _Value) -> bool:
        if _STATUS.fullmatch(content) or is_reference(content):
            return True
        if not value.is_quoted and value.form is not Form.MARKED and _CODE.fullmatch(content[:_NEAR_CHARS]):
            return True
        is_setting = (content.isdecimal() and len(content) < 6) or _URL.match(content) is not None
        return is_setting and not _PASSWORD.search(self._words)

    def _is_certain(self, content: str, value: _Value, is_weak: bool) -> bool:
        """Whether the syntax alone makes it the value of a secret, whatever it looks like."""
        form = value.form
        if form is Form.NESTED:
            return not is_weak and self._is_configuration
        if self._is_configuration:
            is_comment = "#" in self._before.rpartition("\n")[2] and " " in content and not value.is_quoted
            if form is Form.SPACED:
                return not is_comment and (self._is_first or (not is_weak and (value.is_quoted or " " not in content)))
            return not is_comment
        if is_weak or not is_secret(self._name, "x") or _IN_REQUEST_NAME.search(self._before):
            return False
        if form is Form.MARKED or (value.is_quoted and form is not Form.SPACED):
            return True
        if not value.is_quoted and len(content.split()) > 1:
            return False
        is_compound = (" " in self._words or self._words in ("requirepass", "masterauth")) and not _ACTION.match(
            self._words
        )
        if form is Form.SPACED:
            return is_compound and (self._is_first or " " not in self._words)
        if form is Form.ASSIGNED:  # `name=value` has rules of its own, for queries and command lines
            return self._text[self._end] in " \t"
        is_password = _PASSWORD.search(self._words) is not None
        return (self._is_first and (is_compound or is_password)) or (is_compound and is_password)

    def _content(self, element: re.Pattern[str]) -> list[_Value]:
        if not (found := element.match(self._text, self._end, self._limit)):
            if self._text.startswith("<![CDATA[", self._text.find("<", self._end, self._limit)):
                self.read_to = self._limit
            return []
        start, end = found.span(found.lastindex or 0)
        return [_Value(start, start + len(self._text[start:end].rstrip()), Form.MARKED)]

    def _paired(self) -> Iterator[_Value]:
        """The member `value` of the record that has this name: after the name, or else before it."""
        text, near = self._text, self._end + _NEAR_CHARS
        edge = _RECORD_EDGE.search(text, self._end, near)
        label = _VALUE_LABEL.search(text, self._end, edge.start() if edge else near)
        if label is None and (own := _LABEL.search(self._before)):
            end = self._start - len(own[0])
            start = max(0, end - _NEAR_CHARS)
            start = max((edge.end() for edge in _RECORD_EDGE.finditer(text, start, end)), default=start)
            label = _VALUE_LABEL.search(text, start, end)
        if label:
            for value in self._value(label.end(), Form.ASSIGNED, label.start()):
                yield value._replace(form=Form.MARKED)

    def _value(self, start: int, form: Form, key: int | None = None) -> Iterator[_Value]:
        """`key`: where the key of this value begins, if it is not the name."""
        text, limit = self._text, self._limit
        key = self._start - self._before.endswith(("'", '"')) if key is None else key
        if form is not Form.SPACED and (anchor := _ANCHOR.match(text, start, limit)):
            start = anchor.end()
        if quoted := _QUOTED.match(text, start, limit):
            self.read_to = quoted.end()
            if "\n" not in quoted[0] or self._is_configuration or self._is_first:
                yield _Value(*quoted.span(quoted.lastindex or 0), form, is_quoted=True)
        elif text.startswith(('"', "'", '\\"'), start) and not self._is_configuration:
            self.read_to = limit
        elif block := _BLOCK_START.match(text, start, limit):
            if form is not Form.SPACED and (block[1] or self._is_configuration):
                yield from self._block(key, block.end(), is_scalar=bool(block[1]))
        elif (items := _COLLECTION.match(text, start, limit)) and not _REFERENCE.match(items[0]):
            self.read_to = items.end()
            for item in _ITEM.finditer(text, *items.span()):
                span = item.span(next(group for group in (1, 2, 3) if item[group] is not None))
                if not item[4] and (items[0][0] == "[" or looks_random(text[slice(*span)])):
                    yield _Value(*span, Form.NESTED)
        else:
            yield from self._plain(start, form, key)

    def _plain(self, start: int, form: Form, key: int) -> Iterator[_Value]:
        """An unquoted value: the rest of the line, without a comment and without the settings that follow."""
        text = self._text
        is_in_flow = _IN_FLOW.search(text[max(0, key - 80) : key]) is not None
        if text[start - 1] == "=" and key == self._start and not self._is_first:
            return  # one of several `name=value`, which have rules of their own
        if self._is_configuration and not self._before.endswith("\\n"):
            line = (_FLOW_VALUE if is_in_flow else _LINE).match(text, start, self._limit)
        else:
            line = (_FLOW_VALUE if is_in_flow else _ESCAPED_LINE).match(text, start, start + _NEAR_CHARS)
        end = self.read_to = line.end() if line else start
        if key == self._start - 1 and text[self._end] != text[key] and (quote := text.find(text[key], start, end)) >= 0:
            end = quote  # the whole setting is quoted: "NAME=value"
        for mark in _VALUE_END.finditer(text, start, end):
            # INI and properties files have no comments after a value, and a comment usually begins with a space.
            if form is not Form.ASSIGNED or not re.match(r" [#;]\S", text[mark.start() : mark.start() + 3]):
                end = mark.start()
                break
        yield _Value(start, start + len(text[start:end].rstrip().removesuffix(",")), form)
        if self._is_configuration and form is Form.LABELLED and (block := _BLOCK_START.match(text, end)):
            yield from self._block(key, block.end(), is_scalar=False)  # YAML continues a value on indented lines

    def _block(self, key: int, start: int, *, is_scalar: bool) -> Iterator[_Value]:
        """The lines that are indented below a key. In a log, they all have a prefix of the same width."""
        text, lines = self._text, []
        column = key - text.rfind("\n", 0, key) - 1
        for found in islice(_BLOCK_LINE.finditer(text, start, self._limit), _MAX_BLOCK_LINES):
            prefix, rest = found[1][:column], found[1][column:]
            if (self._is_configuration or not column) and prefix.strip():
                break
            if rest.strip():
                if not (rest[0] in " \t" or (rest.startswith("- ") and not is_scalar)):
                    break
                lines.append((found.end(1) - len(rest.lstrip()), found.start() + len(found[1].rstrip())))
                self.read_to = found.end()
        if is_scalar and self._is_configuration and lines:
            lines = [(lines[0][0], lines[-1][1])]
        if is_scalar:
            yield from (_Value(*line, Form.MARKED) for line in lines)
            return
        members = [(member, end) for first, end in lines if (member := _MEMBER.match(text, first, end))]
        if any(member[1] for member, _ in members):  # a mapping, whose keys may be secret names themselves
            if any(may_be_secret((member[1] or "").strip("\"': \t")) for member, _ in members):
                return
            members = [one for one in members if looks_random(text[one[0].end() : one[1]].strip("\"'"))]
        for member, end in members:
            comment = _VALUE_END.search(text, member.end(), end)
            if quoted := _QUOTED.match(text, member.end(), end):
                yield _Value(*quoted.span(quoted.lastindex or 0), Form.NESTED, is_quoted=True)
            elif not text.startswith("#", member.end()):
                yield _Value(member.end(), comment.start() if comment else end, Form.NESTED)
