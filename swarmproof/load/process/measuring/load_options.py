"""The options that shape the load of a test, for `compare`. They may come from a file, a variable or the start form."""

import sys
from typing import Any, Final

from locust.argument_parser import default_args_dict

from swarmproof.core.redaction import HIDDEN, redact_data
from swarmproof.load.locust_adapter.parsers import actions_of
from swarmproof.load.options.own import is_own, own_name

_TAGS: Final = ("tags", "exclude_tags")
#: Those of Locust's options that change what the users do or what is measured, and have no field in `LoadInfo`.
_OF_LOCUST: Final = (*_TAGS, "stop_timeout", "reset_stats", "equal_weights", "config_users")
#: Those of swarmproof's start form that have such a field, or only judge the load.
_RECORDED_ELSEWHERE: Final = ("rate", "fast_requests", "threshold")


def load_options(parser: Any, options: Any) -> dict[str, str]:
    """Return, by flag, the values that differ from their defaults. One that may be secret is `HIDDEN`."""
    of_locust, found = default_args_dict(), {}
    elsewhere = {own_name(options, name) for name in _RECORDED_ELSEWHERE}
    for action in actions_of(parser):
        value = getattr(options, action.dest, action.default)
        if not action.option_strings or _is_default(action, value):
            continue
        if is_own(action):
            shapes_load = getattr(action, "include_in_web_ui", False) and action.dest not in elsewhere
        else:
            shapes_load = action.dest in _OF_LOCUST or action.dest not in of_locust
        if shapes_load:
            flag = max(action.option_strings, key=len)
            found[flag] = redact_data([flag, _text(value)])[1] if _is_public(action, value) else HIDDEN
    return found


def _is_default(action: Any, value: object) -> bool:
    """Argparse converts a default that is a text, and the start form returns "" for None."""
    if isinstance(action.default, str) and isinstance(value, int | float):
        return action.default == f"{value:g}"
    return _text(value) == _text(action.default)


def _is_public(action: Any, value: object) -> bool:
    """A free text may be a secret that nobody declared, unless it is on the recorded command line anyway."""
    if getattr(action, "is_secret", False):
        return False
    is_typed = any(word.partition("=")[0] in action.option_strings for word in sys.argv[1:])
    return is_typed or bool(action.choices) or isinstance(value, int | float) or action.dest in _TAGS


def _text(value: object) -> str:
    if isinstance(value, list | tuple | set):
        return " ".join(sorted(map(str, value)) if isinstance(value, set) else map(str, value))
    if isinstance(value, bool):
        return "on" if value else "off"
    return "" if value is None else str(value)
