"""Inspects and extends Locust's command line and configuration file parsers."""

import functools
import io
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

from swarmproof.core.text_files import NotTextError, open_text
from swarmproof.load.locust_adapter.patches import Function, around, wrap


def actions_of(parser: Any) -> list[Any]:
    return list(parser._actions)


def actions_by_flag(parser: Any) -> dict[str, Any]:
    return dict(parser._option_string_actions)


def secret_names(parser: Any) -> list[str]:
    """The attribute names of the options declared with `is_secret=True`."""
    return [action.dest for action in parser._actions if getattr(action, "is_secret", False)]


def secret_spellings(parser: Any, words: Iterable[str]) -> list[str]:
    """The flags of those options, and the abbreviations of them among the words of a command line."""
    actions, names = actions_by_flag(parser), secret_names(parser)
    flags = [flag for flag, action in actions.items() if action.dest in names and action.nargs != 0]
    typed = {word.partition("=")[0] for word in words if word.startswith("--")} - {"--", *actions}
    return flags + sorted(start for start in typed if any(flag.startswith(start) for flag in flags))


def empty_like(parser: Any) -> Any:
    """A parser in which to collect options for `merge_options`."""
    empty = type(parser)(add_help=False)
    empty._optionals.title = parser._optionals.title
    return empty


def merge_options(parser: Any, source: Any) -> None:
    """Add the options of `source`. Earlier calls of `parser.set_defaults` apply to them."""
    for action in source._actions:
        action.default = parser._defaults.get(action.dest, action.default)
    parser._add_container_actions(source)


def remove_option(parser: Any, flag: str) -> None:
    """Remove an option that has only this flag, if the parser has it."""
    if action := parser._option_string_actions.pop(flag, None):
        action.container._remove_action(action)


def after_parser_listeners(listener: Callable[[Any], None]) -> None:
    """Call `listener` with each parser after all listeners of `init_command_line_parser`, even those added later."""
    from locust import events

    from swarmproof.load.locust_adapter.listeners import after_listeners

    after_listeners(events.init_command_line_parser, lambda parser, **_: listener(parser))


@functools.cache
def decode_config_files() -> None:
    """Make Locust read `locust.conf` and the file of `--config` like every other file of a user."""
    from locust import argument_parser

    @around(argument_parser.LocustArgumentParser, "__init__")
    def initialize(original: Function, self: Any, *arguments: Any, **named: Any) -> None:
        original(self, *arguments, **{"config_file_open_func": functools.partial(_open_config, self)} | named)


def _open_config(parser: Any, name: str, mode: str = "r") -> Any:
    if mode != "r":
        return open(name, mode, encoding="utf-8")
    try:
        with open_text(Path(name)) as file:
            stream = io.StringIO(file.read())
    except NotTextError as error:
        parser.error(str(error))
        raise
    stream.name = name  # its suffix tells Locust the format
    return stream


def setting_sources(parser: Any) -> dict[str, str]:
    """By the long name of an option, the file or variable from which the last parsing took its value."""
    sources = {}
    for source, settings in parser.get_source_to_settings_dict().items():
        kind, _, file = source.partition("|")
        for key, (action, _) in settings.items():
            if action is not None and kind in ("config_file", "environment_variables"):
                sources[max(action.option_strings, key=len).lstrip("-")] = file or key
    return sources


def intercept_parsing(
    parse: Callable[..., Any], select: Callable[[dict[str, Any], str], dict[str, Any]], error: Callable[[str], None]
) -> None:
    """Patch all of Locust's parsers.

    `parse(parser, original, ...)` replaces `parse_known_args`, `select(items, file name)` filters a configuration file,
    and `error(message)` must end the process.
    """
    from locust import argument_parser

    decode_config_files()

    @around(argument_parser.LocustConfigParser, "parse")
    def read_filtered(read: Function, self: Any, stream: Any) -> dict[str, Any]:
        return select(read(self, stream), stream.name)

    @around(argument_parser.LocustArgumentParser, "parse_known_args")
    def parse_known_args(original: Function, self: Any, *arguments: Any, **named: Any) -> Any:
        return parse(self, original, *arguments, **named)

    wrap(argument_parser.LocustArgumentParser, "error", lambda _: lambda _parser, message: error(message))
