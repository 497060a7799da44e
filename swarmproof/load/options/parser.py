"""Adds rows of the table to Locust's parser. No other module adds an option of ours to it."""

import functools
import os
from collections.abc import Iterable
from typing import Any

from swarmproof.load.options.option import Option, Scope
from swarmproof.load.options.table import OPTIONS


def add_scope(scope: Scope, parser: Any) -> None:
    """Add all options of a scope, in the order of their rows."""
    add_options(parser, (option for option in OPTIONS.values() if option.scope is scope))


def add_options(parser: Any, options: Iterable[Option]) -> None:
    group_of = functools.cache(parser.add_argument_group)
    for option in options:
        if option.section:
            group_of(*option.section).add_argument(option.flag, **_settings(option))
        else:
            is_shown = option.form is not None
            parser.add_argument(
                option.flag, include_in_web_ui=is_shown, is_secret=option.is_secret, **_settings(option)
            )


def _settings(option: Option) -> dict[str, Any]:
    variables = [f"SWARMPROOF_{option.name.upper()}"] if option.variables is None else option.variables
    optional = {
        "action": "store_true" if option.default is False else option.action,
        "type": option.type,
        "choices": option.choices,
        "metavar": option.metavar,
        "env_var": next(filter(os.environ.get, variables), variables[0]) if variables else None,
    }
    return {"default": option.default, "help": option.help} | {key: one for key, one in optional.items() if one}
