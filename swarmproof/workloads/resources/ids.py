"""Where the id of a new object comes from."""

from collections.abc import Mapping, Sequence
from enum import Enum
from typing import Any, NamedTuple


class Origin(Enum):
    """The values are the prefixes in `id=`."""

    SENT = "sent:"
    HEADER = "header:"
    #: The row of the list that has the create's unique texts.
    LIST = "list:"
    REPLY = ""


class IdSource(NamedTuple):
    origin: Origin
    #: A dotted path, or the name of a header.
    name: str

    @classmethod
    def parse(cls, text: str) -> IdSource:
        origin = next(origin for origin in Origin if text.startswith(origin.value))
        return cls(origin, text.removeprefix(origin.value))

    def __str__(self) -> str:
        return self.origin.value + self.name


def id_sources(given: Any, names: Sequence[str]) -> dict[str, IdSource]:
    """Return the source of each of these placeholders, from the argument `id`. Raises TypeError or ValueError."""
    texts = [given] if isinstance(given, str) else list(given.values()) if isinstance(given, Mapping) else given
    if not (
        isinstance(texts, list | tuple) and all(isinstance(text, str) and IdSource.parse(text).name for text in texts)
    ):
        raise TypeError('id= is a dotted path in the response to a create, "header:Location", "sent:name" or "list:id"')
    if not names:
        return {}
    by_name = given if isinstance(given, Mapping) else dict(zip(names, texts, strict=False))
    if len(texts) != len(names) or by_name.keys() != set(names):
        raise ValueError(f"id= needs one dotted path for each of {', '.join(names)}")
    return {name: IdSource.parse(by_name[name]) for name in names}


def is_id(value: Any) -> bool:
    """A dot segment would lead to the collection or its parent."""
    return type(value) in (str, int) and value not in ("", ".", "..")
