"""Gives a locustfile the options of its users, and reads their values.

A user module *offers* the rows of `table` that it reads. They are added when Locust builds its parser.
"""

import argparse
import functools
import sys
from collections.abc import Callable
from dataclasses import replace
from functools import lru_cache
from typing import Any

from swarmproof.load.locust_adapter.runtime.loop_clock import update_clock_at_init
from swarmproof.load.options.checks import whole
from swarmproof.load.options.option import Option
from swarmproof.load.options.own import add_own_options, own_option
from swarmproof.load.options.parser import add_options
from swarmproof.load.options.table import MAX_PAYLOAD_BYTES, OPTIONS, form_field
from swarmproof.targets.stores.options import StoreOption
from swarmproof.targets.stores.systems import SYSTEMS


class OptionMistake(Exception):
    """A value that an option cannot have, in one sentence."""


#: In the order of the help.
offered: dict[str, Option] = {}
#: The modules that have offered each option.
offered_by: dict[str, set[str]] = {}
#: The rows whose values a user module has widened.
_replaced: dict[str, Option] = {}
#: The options of systems that have the name of a row, until the built-in user of that row offers it.
_taken: dict[str, Option] = {}


@functools.cache
def store_options() -> dict[str, StoreOption]:
    """The options that the registered systems add, by name. Of two definitions, the built-in or first one holds."""
    found: dict[str, StoreOption] = {}
    for _, system in sorted(SYSTEMS.usable().items(), key=lambda item: bool(SYSTEMS.plugin(item[0]))):
        found |= {one.name: one for one in system.options if one.name not in found and _is_free(one.name)}
    _taken.update({name: _row_of_system(option) for name, option in found.items() if name in OPTIONS})
    return found


def _is_free(name: str) -> bool:
    return name not in OPTIONS or (OPTIONS[name].yields_to_systems and name not in offered)


def option_conflict(scheme: str) -> str:
    """A message if the system with this URL scheme has an option that is defined differently elsewhere; or ""."""
    for kind, system in SYSTEMS.usable().items():
        if any(one.name == scheme for one in system.schemes):
            for option in system.options:
                if store_options().get(option.name) != option:
                    return f"{SYSTEMS.plugin(kind) or kind}: the option {option.name} is already defined elsewhere"
    return ""


def _row(name: str) -> Option:
    """The systems are loaded only for one of their options."""
    return _taken.get(name) or _replaced.get(name) or OPTIONS.get(name) or _row_of_system(store_options()[name])


def _row_of_system(option: StoreOption) -> Option:
    return Option(
        option.name,
        option.default,
        option.help.replace("%", "%%"),
        type=whole(0, option.maximum) if type(option.default) is int else None,
        choices=(list(option.choices) or None) if isinstance(option.default, str) else None,
        form=form_field(option.name),
    )


def offer(*names: str) -> None:
    """Make these options (of the table or of a system) part of the command line and the web form."""
    module = sys._getframe(1).f_globals.get("__name__", "")
    for name in names:
        if module.startswith("swarmproof.users."):
            _taken.pop(name, None)
        offered[name] = _row(name)
        offered_by.setdefault(name, set()).add(module)


def offer_host(name: str, default: str, what: str) -> None:
    """Offer `--NAME-host`, for scenarios with more than one target."""
    key = f"{name}_host"
    offered[key] = Option(key, default, f"address of the {what} (this scenario ignores --host)", form=form_field(key))


def value(parsed_options: Any, name: str) -> Any:
    """The value of an option; its default where Locust runs as a library and has parsed nothing.

    Raises OptionMistake: a number typed into the web form has not been through the parser's checks.
    """
    option = _row(name)
    given = own_option(parsed_options, name, option.default)
    try:
        checked = given if option.type is None else _converted(option.type, str(given))
    except argparse.ArgumentTypeError as error:
        raise OptionMistake(f"{option.flag}: {error}") from None
    if option.choices is not None and checked not in option.choices:
        raise OptionMistake(f"{option.flag}: {checked!r} is not one of {', '.join(option.choices)}")
    return checked


@lru_cache
def _converted(convert: Callable[[str], Any], text: str) -> Any:
    """Each new user reads the options again."""
    return convert(text)


def carry_payloads_of(most: int) -> None:
    """Let `--payload-bytes` be as large as this; users that carry less say so (`payload_bytes`)."""
    _replace_row(replace(OPTIONS["payload_bytes"], type=whole(0, most)))


def allow_workloads(names: list[str]) -> None:
    """Set the choices of `--workload`. The table does not load the plugins that add to them."""
    _replace_row(replace(OPTIONS["workload"], choices=names))


def _replace_row(option: Option) -> None:
    _replaced[option.name] = option
    if option.name in offered:
        offered[option.name] = option


def payload_bytes(parsed_options: Any, most: int = MAX_PAYLOAD_BYTES, why: str = "") -> int:
    """`--payload-bytes` for users whose messages carry `most`. Raises OptionMistake, with `why` it is no more."""
    size_bytes: int = value(parsed_options, "payload_bytes")
    if size_bytes > most:
        raise OptionMistake(f"--payload-bytes: {size_bytes} is more than {most}{why}")
    return size_bytes


@add_own_options
def _register(parser: Any, **_: Any) -> None:
    add_options(parser, map(_as_shown, offered.values()))


def _as_shown(option: Option) -> Option:
    metavar = None if option.type is None else "N" if isinstance(option.default, int) else "S"
    return replace(option, metavar=metavar, help=f"{option.help} (default: {option.default})")


update_clock_at_init()
