"""The options that swarmproof adds to Locust's parser never take a name away from a locustfile.

They are added last. If the locustfile has defined `--rate`, ours is called `--swarmproof-rate`, and its value is in
`swarmproof_rate`. Always read them with `own_option`: `options.rate` may be the locustfile's.
"""

from collections.abc import Callable
from typing import Any, Final

from swarmproof.load.locust_adapter.cumulative_options import accumulate_if_repeatable
from swarmproof.load.locust_adapter.parsers import (
    actions_by_flag,
    actions_of,
    after_parser_listeners,
    empty_like,
    merge_options,
)

PREFIX: Final = "--swarmproof-"
#: Among the parsed options: the attributes that Locust and the locustfile use.
_TAKEN: Final = "run_taken_names"

_listeners: list[Callable[[Any], None]] = []


def add_own_options(listener: Callable[[Any], None]) -> Callable[[Any], None]:
    """Call `listener` with a parser, after all listeners of `init_command_line_parser`."""
    if not _listeners:
        after_parser_listeners(_add_to)
    _listeners.append(listener)
    return listener


def _add_to(parser: Any) -> None:
    taken = sorted({action.dest for action in actions_of(parser)})
    flags, ours = actions_by_flag(parser), empty_like(parser)
    for listener in _listeners:
        listener(ours)
    for action in actions_of(ours):
        action.is_swarmproofs = True
        action.option_strings = [
            PREFIX + flag[2:] if flag in flags or action.dest in taken else flag for flag in action.option_strings
        ]
        if action.dest in taken:
            if action.env_var == f"LOCUST_{action.dest.upper()}":  # it goes with the locustfile's option
                action.env_var = f"LOCUST_SWARMPROOF_{action.dest.upper()}"
            action.dest = f"swarmproof_{action.dest}"
        accumulate_if_repeatable(action)
    merge_options(parser, ours)
    parser.set_defaults(**{_TAKEN: taken})


def is_complete(parser: Any) -> bool:
    """Whether it has all options; Locust also builds parsers with only some of its own."""
    return parser.get_default(_TAKEN) is not None


def has_own_options(options: Any) -> bool:
    """Whether a complete parser has made these options. A program that uses Locust as a library may have none."""
    return hasattr(options, _TAKEN)


def is_own(action: Any) -> bool:
    return hasattr(action, "is_swarmproofs")


def is_own_name(options: Any, attribute: str) -> bool:
    """Whether this attribute of the parsed options is neither Locust's nor the locustfile's."""
    return attribute not in getattr(options, _TAKEN, ())


def own_name(options: Any, name: str) -> str:
    """The attribute of the parsed options that holds swarmproof's option `name`."""
    return f"swarmproof_{name}" if name in getattr(options, _TAKEN, ()) else name


def own_option(options: Any, name: str, default: Any = "") -> Any:
    return getattr(options, own_name(options, name), default)


def is_planned(options: Any) -> bool:
    """Whether a supervisor started the Locust that has these options, and will do the final reads and judge."""
    return bool(getattr(options, "run_planned", False))
