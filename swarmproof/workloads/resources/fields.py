"""A checked member of a resource's objects: where it is sent, where it is read, and which values it takes."""

from collections.abc import Sequence
from dataclasses import KW_ONLY, dataclass
from typing import Any, Final

from swarmproof.records.histories.entry_values import MAX_FIELDS
from swarmproof.workloads.resources.documents import name_of, other_value

#: The proof takes four requests for each.
MAX_VALUES: Final = 10


@dataclass(frozen=True)
class Field:
    """A field of a `Resource`, if its dotted path does not say enough.

        Field("name", update="new_name", read="data.name")
        Field("status", values=["open", "closed"])

    `name` is its dotted path in a create, `update` that in an update, and `read` that in the response to a read, which
    is learned by default. `values` are for a field that takes no free text. Each must be allowed after any other, and
    the application must not change it by itself. Raises TypeError or ValueError.
    """

    name: str
    _: KW_ONLY
    update: str = ""
    read: str = ""
    values: Sequence[str | float | bool] = ()

    def __post_init__(self) -> None:
        if not all(map(_is_dotted, (self.name, self.in_update, self.read or self.name))):
            raise TypeError(f'Field({self.name!r}): the name, update= and read= are dotted paths, such as "data.note"')
        values = self.values
        if not isinstance(values, list | tuple | range) or len(values) == 1 or len(values) > MAX_VALUES:
            raise ValueError(f"Field({self.name!r}): values= is a list of 2 to {MAX_VALUES} values")
        if not all(isinstance(value, str | int | float) for value in values) or len(set(values)) < len(values):
            raise ValueError(f"Field({self.name!r}): values= has different texts, numbers or booleans")
        object.__setattr__(self, "values", tuple(values))

    @property
    def in_update(self) -> str:
        """Its dotted path in an update."""
        return self.update or self.name

    def may_be_at(self, path: str) -> bool:
        """Return whether a member of a response has its declared place, or else its name."""
        return path == self.read if self.read else name_of(path) in (name_of(self.name), name_of(self.in_update))

    def after(self, current: Any, step: int = 1) -> Any:
        """Return a value that differs from the current one, and from that of another step while there are enough."""
        if not self.values:
            return other_value(current, step)
        place = self.values.index(current) if current in self.values else -1
        return self.values[(place + step) % len(self.values)]


def as_fields(given: Any) -> tuple[Field, ...]:
    """Validate the argument `fields`. Raises TypeError or ValueError."""
    if not isinstance(given, list | tuple) or not all(isinstance(item, Field) or _is_dotted(item) for item in given):
        raise TypeError('fields= is a list of dotted paths, such as ["title", "data.note"]')
    if len(given) > MAX_FIELDS:
        raise ValueError(f"fields= can have at most {MAX_FIELDS} paths")
    fields = tuple(item if isinstance(item, Field) else Field(item) for item in given)
    for paths in ([field.name for field in fields], [field.in_update for field in fields]):
        for path in paths:
            if sum(f"{other}.".startswith(f"{path}.") for other in paths) > 1:
                raise ValueError(f"fields= has {path!r} twice, or together with a part of it")
    return fields


def _is_dotted(path: object) -> bool:
    return isinstance(path, str) and all(path.split("."))
