"""Values in a script that `sh` runs. Each reaches the program as it is, wherever the script uses it.

A value is never written among the script's words, so it cannot become syntax. The script reads it from a variable, and
the scanner only decides how that variable is quoted. It follows POSIX, and refuses what shells read differently.
"""

import re
import shlex
from collections.abc import Mapping
from typing import Final, NamedTuple

from swarmproof.targets.references import Referable, expand
from swarmproof.targets.runtime.errors import TargetError

#: Stands for a variable until its quoting is known. No command can contain NUL.
_MARK: Final = re.compile(r"\0(\w+)\0")
_QUOTED: Final = r'"${\1}"'
_BARE: Final = r"${\1}"
_IN_SINGLE_QUOTES: Final = f"'{_QUOTED}'"

_COMMENT: Final = re.compile(r"#[^\n]*")
_SINGLE_QUOTED: Final = re.compile(r"'[^']*'")
_BACKTICKS: Final = re.compile(r"`((?>[^`\\]|\\.)*+)`", re.DOTALL)
_PATTERN_OPERATOR: Final = re.compile(r"\$\{(?:\w+|[@*])[#%/]")
#: A command follows each of the first group.
_KEYWORD: Final = re.compile(
    r"(?:(if|then|elif|else|while|until|do|!|\{)|case(?=[ \t]++[^)|])|esac)(?![^ \t\n;&|()<>])"
)
_HERE: Final = re.compile(
    r"""<<(-?)[ \t]*((?>[^\s;&|()<>'"\\`\0]|\\[^\n\0]|'[^'\n\0]*'|"[^"\\\n\0]*")++)(?![^\s;&|()<>])"""
)
_LOCAL_SHELL: Final = re.compile(r"(?:/[\w/]*/)?(?:ba|da|k|z)?sh(?:[ \t]+-\w+)*[ \t]*")
_LINE: Final = re.compile(r"[^\n]*\n?")
_CONTINUED_LINE: Final = re.compile(r"(?>[^\n\\]|\\.?)*+\n?", re.DOTALL)


def expand_for_shell(command: str, targets: Mapping[str, Referable]) -> str:
    """A script that needs nothing else, so that the guard can run it too. Errors: TargetError."""
    names: dict[str, str] = {}

    def mark(value: str) -> str:
        return mark_variable(names.setdefault(value, f"_swarmproof_{len(names) + 1}"))

    try:
        script = quote_variables(expand(command, targets, quote=mark))
    except ValueError as error:
        raise TargetError(f"cannot replace the references in `{command}`: {error}") from error
    return "".join(f"export {name}={shlex.quote(value)}; " for value, name in names.items()) + script


def mark_variable(name: str) -> str:
    return f"\0{name}\0"


def quote_variables(script: str) -> str:
    """Replace each `mark_variable` by an expansion that gives exactly the variable's value. Errors: ValueError."""
    try:
        return _Scanner(script).commands() if "\0" in script else script
    except RecursionError:
        raise ValueError("the script is nested too deeply") from None


class _HereDocument(NamedTuple):
    #: The index of its operator among the pieces of the output.
    piece: int
    dash: str
    word: str
    is_script: bool


class _Scanner:
    """Each method reads one construct, and returns it with its marks replaced."""

    def __init__(self, text: str) -> None:
        self._text, self._at = text, 0

    def commands(self, *, is_nested: bool = False) -> str:
        """Up to the end of the text, or the parenthesis that closes a `$(`."""
        pieces: list[str] = []
        opened: list[str] = []
        documents: list[_HereDocument] = []
        starts_word = starts_command = True
        command_at = self._at
        while char := self._peek():
            if starts_command:
                command_at = self._at
            if self._sees("\\\n"):
                pieces.append(self._take(2))
            elif starts_word and (found := self._match(_COMMENT)):
                pieces.append(_MARK.sub(_BARE, found[0]))
            elif starts_command and (found := self._match(_KEYWORD)):
                pieces.append(found[0])
                starts_command = bool(found[1])
                if found[0] == "case":
                    opened.append("case")
                elif found[0] == "esac" and opened[-1:] == ["case"]:
                    opened.pop()
            elif self._sees("<<<"):
                pieces.append(self._take(3))
            elif self._sees("<<"):
                is_script = bool(_LOCAL_SHELL.fullmatch(self._text, command_at, self._at))
                found = self._require(_HERE, "the delimiter of a here-document must be a plain or quoted word")
                documents.append(_HereDocument(len(pieces), found[1], found[2], is_script))
                pieces.append(found[0])
                starts_command = False
            elif char in " \t\n;&|()<>":
                pieces.append(self._take())
                starts_word, starts_command = True, starts_command if char in " \t" else char not in "<>"
                if char == "(":
                    opened.append(char)
                elif char == ")" and opened[-1:] == ["("]:
                    opened.pop()
                elif char == ")" and not opened:  # otherwise it ends a pattern of `case`
                    if not is_nested or documents:
                        raise ValueError("a ) closes nothing, or comes before the text of its here-document")
                    return "".join(pieces)
                while char == "\n" and documents:
                    document = documents.pop(0)
                    pieces[document.piece], body = self._here_document(document, pieces[document.piece])
                    pieces.append(body)
            else:
                pieces.append(self._unquoted())
                starts_word = starts_command = False
        if is_nested:
            raise ValueError("a $( is not closed")
        return "".join(pieces)

    def _unquoted(self) -> str:
        if self._sees("$'"):
            self._take()
            text = self._require(_SINGLE_QUOTED, "a ' is not closed")[0]
            if "\0" in text or (len(text) - len(text[:-1].rstrip("\\"))) % 2 == 0:
                raise ValueError("shells differ in how they read $'...'; use ordinary quotes")
            return f"${text}"
        if self._sees("'"):
            return _MARK.sub(_IN_SINGLE_QUOTES, self._require(_SINGLE_QUOTED, "a ' is not closed")[0])
        if self._sees('"'):
            return self._double_quoted()
        return self._part(_QUOTED, within="")

    def _double_quoted(self) -> str:
        pieces = [self._take()]
        while not self._is_at_end('"', '"'):
            pieces.append(self._part(_BARE, within='"'))
        return "".join(pieces) + self._take()

    def _part(self, form: str, within: str) -> str:
        """A character, an escape or an expansion. `within` is a double quote, `<<`, or empty."""
        if found := self._match(_MARK):
            return found.expand(form)
        if self._sees("\\\0"):  # it must not escape what replaces the mark
            self._take()
            return "\\\\" if within else ""
        if self._sees("\\") or self._sees("$$"):
            return self._take(2)
        if self._sees("$(("):
            return self._arithmetic()
        if self._sees("$("):
            return self._take(2) + self.commands(is_nested=True)
        if self._sees("${"):
            return self._parameter(within)
        return self._backticks(within) if self._sees("`") else self._take()

    def _arithmetic(self) -> str:
        pieces, depth = [self._take(3)], 0
        while not self._is_at_end(")", "$((") or depth:
            depth += self._sees("(") - self._sees(")")
            pieces.append(self._part(_BARE, within='"'))
        if not self._sees("))"):
            raise ValueError("$(( begins arithmetic; write $( ( for a subshell")
        return "".join(pieces) + self._take(2)

    def _parameter(self, within: str) -> str:
        has_single_quotes = not within or _PATTERN_OPERATOR.match(self._text, self._at)
        pieces = [self._take(2)]
        while not self._is_at_end("}", "${"):
            is_unquoted = has_single_quotes or self._sees('"')
            pieces.append(self._unquoted() if is_unquoted else self._part(_QUOTED, within))
        return "".join(pieces) + self._take()

    def _backticks(self, within: str) -> str:
        """The shell removes one level of backslashes, and reads the rest as a script."""
        found = self._require(_BACKTICKS, "a ` is not closed")
        if "\0" not in found[0]:
            return found[0]
        if within == "<<" and '\\"' in found[1]:
            raise ValueError('shells differ in how they read \\" between backticks in a here-document; use $(...)')
        special = r'[\\`$"]' if within == '"' else r"[\\`$]"
        script = quote_variables(re.sub(rf"\\({special})", r"\1", found[1]))
        return "`" + re.sub(special, r"\\\g<0>", script) + "`"

    def _here_document(self, document: _HereDocument, operator: str) -> tuple[str, str]:
        """Its operator, and its text with the closing line."""
        (delimiter,) = shlex.split(document.word)
        is_quoted, body = delimiter != document.word, ""
        while line := self._require(_LINE if is_quoted else _CONTINUED_LINE, "")[0]:
            if (line.lstrip("\t") if document.dash else line).removesuffix("\n") == delimiter:
                break
            body += line
        if "\0" not in body:
            return operator, body + line
        if is_quoted and document.is_script:  # that shell inherits the variables
            return operator, quote_variables(body) + line
        if is_quoted:  # nothing is expanded there, so it becomes an unquoted one with the same text
            if not re.fullmatch(r"\w[\w.-]*", delimiter):
                raise ValueError(f"use a word such as EOF instead of {document.word} to end the here-document")
            operator, body = f"<<{document.dash}{delimiter}", re.sub(r"[\\`$]", r"\\\g<0>", body)
        scanner, pieces = _Scanner(body), []
        while scanner._peek():
            pieces.append(scanner._part(_BARE, within="<<"))
        return operator, "".join(pieces) + line

    def _peek(self) -> str:
        return self._text[self._at : self._at + 1]

    def _sees(self, text: str) -> bool:
        return self._text.startswith(text, self._at)

    def _is_at_end(self, closing: str, opening: str) -> bool:
        if not self._peek():
            raise ValueError(f"a {opening} is not closed")
        return self._sees(closing)

    def _take(self, count: int = 1) -> str:
        text = self._text[self._at : self._at + count]
        self._at += len(text)
        return text

    def _match(self, pattern: re.Pattern[str]) -> re.Match[str] | None:
        if found := pattern.match(self._text, self._at):
            self._at = found.end()
        return found

    def _require(self, pattern: re.Pattern[str], problem: str) -> re.Match[str]:
        if (found := self._match(pattern)) is None:
            raise ValueError(problem)
        return found
