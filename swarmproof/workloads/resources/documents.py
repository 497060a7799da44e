"""Dotted paths into JSON documents, and the values that are written to them."""

import copy
import json
import re
import secrets
import uuid
import zlib
from collections.abc import Iterable, Iterator
from typing import Any, Final

from swarmproof.core.json_members import MAX_DEPTH, leaves
from swarmproof.workloads.ledger.tokens import TOKEN, is_token, token

MISSING: Final[Any] = object()
_TOKEN_AS_WORD: Final = re.compile(rf"(?<![a-z0-9]){TOKEN.pattern}(?![a-z0-9])", re.IGNORECASE | re.ASCII)


def value_at(document: Any, path: str) -> Any:
    """Return MISSING if the document has no such member. "0" names the item of a list that has only one."""
    for name in path.split("."):
        document = _children(document).get(name, MISSING)
    return document


def _children(value: Any) -> dict[str, Any]:
    if isinstance(value, list) and len(value) == 1 and isinstance(value[0], dict):
        return {"0": value[0]}
    return value if isinstance(value, dict) else {}


def members(document: Any, prefix: str = "") -> Iterator[tuple[str, Any]]:
    """Yield the dotted path and the value of all that `value_at` can reach, including objects."""
    for name, value in _children(document).items():
        yield f"{prefix}{name}", value
        if isinstance(value, dict | list) and prefix.count(".") < MAX_DEPTH:
            yield from members(value, f"{prefix}{name}.")


def name_of(path: str) -> str:
    """Return its last part, in a form that is the same for `due_at` and `dueAt`."""
    return path.rpartition(".")[2].replace("_", "").replace("-", "").lower()


def is_object(document: Any) -> bool:
    return isinstance(document, dict) or bool(_children(document))


def is_empty(document: Any) -> bool:
    """Return whether it is at most an envelope, such as `[]` or `{"data": null}`."""
    return not any(value for _, value in leaves({"": document}))


def with_value(document: Any, path: str, value: Any) -> dict[str, Any]:
    """Return a copy in which that member has the value."""
    result = inner = copy.deepcopy(document) if isinstance(document, dict) else {}
    *parents, last = path.split(".")
    for name in parents:
        if not isinstance(inner.get(name), dict):
            inner[name] = {}
        inner = inner[name]
    inner[last] = value
    return result


def trait_of(member: str, value: Any) -> str:
    """Return a text that is the same for equal members. It has only 8 bits of the value, which may be a secret."""
    return f"{member}={zlib.crc32(ascii(value).encode()) & 0xFF}"


def other_value(current: Any, step: int = 1) -> Any:
    """Return a different value of the same type; text if there is none to go by."""
    if isinstance(current, bool):
        return not current
    if isinstance(current, int | float):
        return int(current) + step
    return [token()] if isinstance(current, list) else token()


def new_id(like: Any) -> Any:
    """Return an unused id of the same form as one that the script chose."""
    if isinstance(like, int) or (isinstance(like, str) and like.isdecimal()):
        return type(like)(10**9 + secrets.randbelow(10**9))
    if not isinstance(like, str):
        return like
    return str(uuid.uuid4()) if re.fullmatch(r"[0-9a-f-]{36}", like, re.IGNORECASE) else token()


def texts_in(document: Any) -> set[str]:
    """Return the tokens that any of its values has as a whole word, in any case."""
    found, pending = set[str](), [document]
    while pending:
        if isinstance(part := pending.pop(), str):
            found.update(map(str.lower, _TOKEN_AS_WORD.findall(part)))
        elif isinstance(part, dict | list | tuple):
            pending += part.values() if isinstance(part, dict) else part
    return found


def unwrapped(shown: Any) -> Any:
    """Return the token in a text such as `<p>token</p>`. Anything without exactly one is returned as it is."""
    found = texts_in(shown) if isinstance(shown, str) else set()
    return found.pop() if len(found) == 1 else shown


def texts_shown(sent: Any, shown: Iterable[tuple[str, Any]]) -> set[str]:
    """Return the tokens by which these members identify their object as that of a request with this body.

    A wrapped one counts only under the name with which it was sent, since other objects may mention it.
    """
    names = {value: name_of(path) for path, value in members(sent) if is_token(value)}
    return {
        text
        for path, value in shown
        if is_token(text := unwrapped(value))
        and (value.lower() == text or names.get(text) in [name_of(part) for part in path.split(".")[-2:]])
    }


def with_new_tokens(document: Any) -> Any:
    """Return a copy in which each token is replaced, so that unique members stay unique."""
    text = TOKEN.sub(lambda _: token(), json.dumps(document))
    return json.loads(text)
