"""The columns of the table of options."""

import argparse
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from enum import Enum, StrEnum, auto
from typing import Any, NamedTuple


class Scope(Enum):
    """Which locustfiles have an option."""

    #: Those that import a module that offers it.
    OFFERED = auto()
    #: Those that attach the extension.
    EXTENSION = auto()
    #: Those that import any part of swarmproof.
    PORTS = auto()


class Output(Enum):
    """What plain Locust must produce once an option is given."""

    RECORDS = auto()
    VERDICT = auto()


class FormGroup(StrEnum):
    """The groups of the start form in their order, with their titles."""

    #: Shown beside Locust's own fields, without a title.
    FIRST = "first"
    REQUESTS = "Requests"
    ARRIVALS = "Arrivals at a rate"
    COUNTED_WORK = "Counted work"
    STORE = "Store"
    WEBSOCKET = "WebSocket"
    ENVELOPE = "Envelope protocol"
    F00D = "F00D protocol"
    GENERATOR = "Load generator"
    #: For the options of plugins.
    OTHER = "Other"


class FormField(NamedTuple):
    """An option's field in the start form."""

    group: FormGroup
    label: str
    #: Replaces a help text that is about flags, quoting or exit codes.
    help: str = ""
    #: Within a group, fields are sorted by this, and then by their rows.
    rank: int = 0


class HelpSection(NamedTuple):
    """A heading in `locust --help`. Locust's form cannot show the options below one."""

    title: str
    description: str | None = None


class RunFlag(NamedTuple):
    """An option as `swarmproof run` defines it. That command passes all others on to Locust."""

    metavar: str
    help: str
    #: Whether a locustfile that defines the same flag gets it even without -f.
    is_script_first: bool = False


@dataclass(frozen=True)
class Option:
    """One option of the load."""

    #: With underscores. It is also the key in `[load.options]`.
    name: str
    #: False makes it a switch. None is only for options without a field: the form converts to the default's type.
    default: Any
    help: str
    #: Checks and converts a text. Raises ArgumentTypeError.
    type: Callable[[str], Any] | None = None
    choices: Sequence[str] | None = None
    action: str | Callable[..., argparse.Action] | None = None
    metavar: str | None = None
    #: The variables that can set it, of which the first that is set counts. None stands for SWARMPROOF_NAME.
    variables: Sequence[str] | None = None
    is_secret: bool = False
    scope: Scope = Scope.OFFERED
    section: HelpSection | None = None
    #: None keeps it out of the form, which must not name a file to write or to send, or a program.
    form: FormField | None = None
    run: RunFlag | None = None
    #: Whether `[load]` has a key of this name, whose value the supervisor passes on as this option.
    is_load_key: bool = False
    #: Whether the supervisor decides it, so that it ignores Locust's configuration files and variables.
    is_decided_by_plan: bool = False
    #: The option without which it has no effect.
    needs: str = ""
    asks_for: Output | None = None
    #: Whether `swarmproof try` says that it ignores it.
    is_ignored_by_try: bool = False
    #: Whether a `StoreOption` may have the same name, in a locustfile that does not offer this row.
    yields_to_systems: bool = False

    @property
    def flag(self) -> str:
        return f"--{self.name.replace('_', '-')}"


class ForeignOption(NamedTuple):
    """The field of an option that a scenario (`offer_host`) or a system (`StoreOption`) declares."""

    name: str
    form: FormField
