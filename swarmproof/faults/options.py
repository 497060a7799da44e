"""The options of a fault. One declaration gives both its `[[fault]]` key and its `name=value` in `--fault`."""

from collections.abc import Callable
from dataclasses import KW_ONLY, dataclass
from typing import Final

from pydantic import TypeAdapter

#: The keys of every `[[fault]]` table.
RESERVED: Final = frozenset(
    (
        "kind",
        "target",
        "at",
        "every",
        "restart_after",
        "for",
        "count",
        "after_operations",
        "in_flight",
        "toxics",
        "links",
    )
)


def read_yes(text: str) -> bool:
    """Convert yes, no, true, false and the like. Errors: ValueError."""
    try:
        return TypeAdapter(bool).validate_python(text)
    except ValueError:
        raise ValueError(f"{text!r} is neither yes nor no") from None


@dataclass(frozen=True)
class Option[T]:
    """An option of a fault: `Option("files", int, example="10", default="3")`. `Injection.value` gives its value."""

    #: Its key in `[[fault]]`, and its name in `name=value`.
    name: str
    #: Converts the text of a value, or raises ValueError.
    read: Callable[[str], T]
    _: KW_ONLY
    #: A valid value as text, for messages and `swarmproof faults`.
    example: str
    #: One sentence for the reference.
    help: str = ""
    #: The text that is read if the option is not given.
    default: str | None = None
    #: Whether a fault without it is refused.
    required: bool = False
    #: The TOML types that a plan may use. Booleans reach `read` as "yes" and "no".
    types: tuple[type, ...] = (str, int, float)

    def __post_init__(self) -> None:
        if self.name in RESERVED or not (self.name.isidentifier() and self.name.islower()):
            raise ValueError(f"option {self.name!r} must be a lowercase identifier, and not a standard [[fault]] key")

    def text(self, value: object) -> str:
        """Convert a TOML value to the text that `--fault` would have. Errors: ValueError."""
        if type(value) not in (str, *self.types):
            raise ValueError(f"expected a value such as {self.example}")
        return ("yes" if value else "no") if isinstance(value, bool) else str(value)
