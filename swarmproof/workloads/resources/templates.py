"""Bodies, queries and headers with parts that are filled in for each request."""

import re
import secrets
import string
import uuid
from collections.abc import Callable, Iterator, Mapping
from dataclasses import KW_ONLY, dataclass
from typing import Any, Final

from swarmproof.workloads.ledger.tokens import token

#: A new value each time, like any other function without arguments.
TEXT: Final[Callable[[], str]] = token
UUID: Final[Callable[[], str]] = lambda: str(uuid.uuid4())  # noqa: E731


@dataclass(frozen=True)
class Text:
    """New random text for a member that `TEXT` does not fit: `length` of `chars`, between `prefix` and `suffix`."""

    length: int
    _: KW_ONLY
    chars: str = string.ascii_lowercase
    prefix: str = ""
    suffix: str = ""

    def __call__(self) -> str:
        return self.prefix + "".join(secrets.choice(self.chars) for _ in range(self.length)) + self.suffix


@dataclass(frozen=True)
class Placeholder:
    """In an `Endpoint`, the value of that placeholder of the resource's paths, such as the object's id."""

    #: The name between the braces in the path.
    name: str


class Interpolated(str):
    """A value in the query of a request that is given as text, as in "GET /notes?folder=eq.{folder}"."""

    __slots__ = ()


def fill(template: Any, values: Mapping[str, Any]) -> Any:
    """Return a copy with the results of its functions and the values of its placeholders."""
    if isinstance(template, Mapping):
        return {name: fill(part, values) for name, part in template.items()}
    if isinstance(template, list | tuple):
        return [fill(part, values) for part in template]
    if isinstance(template, Placeholder):
        return values[template.name]
    if isinstance(template, Interpolated):
        return re.sub(r"\{([^{}]+)\}", lambda match: str(values.get(match[1], match[0])), template)
    return template() if callable(template) else template


def parts_of(template: Any) -> Iterator[Any]:
    """Yield everything in a template or a document that is neither an object nor a list."""
    pending = [template]
    while pending:
        if isinstance(part := pending.pop(), Mapping | list | tuple):
            pending += reversed(list(part.values() if isinstance(part, Mapping) else part))
        else:
            yield part
