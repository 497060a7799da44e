"""What is taken to remove an object if a `Resource` has no `removed_by=`.

These English words can change a verdict. They remain because scripts written for 0.2.0 rely on them: nothing but its
name tells a request that archives an object from one that loses it. They never lead to an accusation, and the objects
that they excuse are listed as not checked.
"""

import functools
import re
from typing import Final

_REMOVING: Final = re.compile(
    r"delet|archiv|trash|remov|discard|cancel|hide|merg|transfer|move|purge|permanent|\bforce|destroy", re.IGNORECASE
)
_EMPTYING: Final = frozenset({"archive", "clear", "delete", "destroy", "empty", "purge", "remove", "trash"})
_HIDING: Final = re.compile(r"\b(?:delet|archiv|trash|hidden|inactive|unpublish|invisib)")
_SHOWING: Final = re.compile(r"\b(?:active|publish|visib)")
_LIMITING: Final = re.compile(r"\b(?:owner|expir|ttl)")


def is_removing_action(action: str) -> bool:
    """`action` is what follows an object's path, as in POST /notes/7/archive."""
    return bool(_REMOVING.search(action))


def removes_referrers(request: str, member: str) -> bool:
    """As POST /folders/7/purge or DELETE /folders/7 does to the objects with that `folder_id`."""
    *steps, last = request.partition(" ")[2].lower().rstrip("/").split("/")
    noun = re.sub(r"(?<=..)(?:ies|es|[esy])?(?:[_.]?(?:id|uuid))?$", "", member.lower()).rpartition(".")[2]
    is_named = member.startswith("/") or "parent" in noun or noun in "/".join(steps[-2:])
    return is_named and (last in _EMPTYING or (request.startswith("DELETE ") and last.isdecimal()))


def is_hiding_member(name: str, value: object) -> bool:
    """As `"archived": true` is in an edit."""
    words = _words_of(name)
    if _HIDING.search(words):
        return value is not False and value is not None
    return value is not True if _SHOWING.search(words) else bool(_LIMITING.search(words))


@functools.lru_cache(1000)
def _words_of(name: str) -> str:
    return re.sub(r"(?<=[a-z])(?=[A-Z])|_", " ", name).lower()
