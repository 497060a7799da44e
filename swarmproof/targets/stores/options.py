"""Load options that apply to particular stores."""

from dataclasses import dataclass
from typing import Final


@dataclass(frozen=True)
class StoreOption:
    """A flag of the scenario store_kv and a key of [load.options], for stores that name it in `load_options`."""

    #: With underscores. The flag has hyphens, and the store gets the value as an attribute of this name.
    name: str
    #: Also gives the type. A switch has the default False.
    default: bool | int | str
    #: Its text in `--help`.
    help: str
    #: The allowed values of a text; empty allows any.
    choices: tuple[str, ...] = ()
    #: The upper limit of an integer; the lower one is 0.
    maximum: int = 2**63 - 1

    def __post_init__(self) -> None:
        if self.default is True or not isinstance(self.default, int | str):
            raise ValueError(f"the default of the option {self.name} must be False, an integer or a string")


ISOLATION: Final = StoreOption(
    "isolation",
    "",
    "SQL: transaction isolation level (default: the server's)",
    choices=("", "read uncommitted", "read committed", "repeatable read", "serializable"),
)
