"""Bodies, queries and headers with parts that are filled in for each request."""

import uuid
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from swarmproof.workloads.resources.documents import token

#: A new value each time, like any other function without arguments.
TEXT: Final[Callable[[], str]] = token
UUID: Final[Callable[[], str]] = lambda: str(uuid.uuid4())  # noqa: E731


@dataclass(frozen=True)
class Placeholder:
    """In an `Endpoint`, the value of that placeholder of the resource's paths, such as the object's id."""

    name: str


def fill(template: Any, values: Mapping[str, Any]) -> Any:
    """Return a copy with the results of its functions and the values of its placeholders."""
    if isinstance(template, Mapping):
        return {name: fill(part, values) for name, part in template.items()}
    if isinstance(template, list | tuple):
        return [fill(part, values) for part in template]
    if isinstance(template, Placeholder):
        return values[template.name]
    return template() if callable(template) else template


def parts_of(template: Any) -> Iterator[Any]:
    """Yield everything in a template or a document that is neither an object nor a list."""
    pending = [template]
    while pending:
        if isinstance(part := pending.pop(), Mapping | list | tuple):
            pending += reversed(list(part.values() if isinstance(part, Mapping) else part))
        else:
            yield part
