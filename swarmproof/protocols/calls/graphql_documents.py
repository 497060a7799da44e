"""Finds the type and the name of a GraphQL operation. Validating the document is left to the server."""

import functools
import re
from collections.abc import Iterator
from typing import Final, NamedTuple

#: Strings, comments and directives match without the group, so that nothing in them is taken for a name.
_TOKENS: Final = re.compile(
    r'"""(?:\\"""|.)*?"""|"(?:\\.|[^"\\])*"|#[^\r\n]*|@\s*\w+|\.\.\.\s*on\s+\w+|(\w+|[{}():])', re.DOTALL
)
_KINDS: Final = ("query", "mutation", "subscription")


class Operation(NamedTuple):
    """`kind` is "query", "mutation" or "subscription". An anonymous operation has the `name` of its first field."""

    kind: str
    name: str


@functools.lru_cache(maxsize=256)
def operation_of(document: str, operation_name: str | None = None) -> Operation:
    """Return the operation with this name, or else the first one."""
    for head, body in _definitions(document):
        kind, *names = head or ["query"]
        if kind in _KINDS and operation_name in (None, *names):
            fields = body[2:] if body[1:2] == [":"] else body  # an alias may differ in each request
            return Operation(kind, (names or fields or [kind])[0])
    return Operation("query", operation_name or "query")


def _definitions(document: str) -> Iterator[tuple[list[str], list[str]]]:
    """Yield the tokens before and within the braces of each definition, without arguments and variables."""
    head: list[str] = []
    body: list[str] = []
    braces = parentheses = 0
    for token in filter(None, _TOKENS.findall(document)):
        if parentheses or token == "(":
            parentheses += (token == "(") - (token == ")")
        elif token in ("{", "}"):
            braces += 1 if token == "{" else -1
            if not braces:
                yield head, body
                head, body = [], []
        else:
            (body if braces else head).append(token)
    yield head, body
