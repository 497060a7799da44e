"""Makes a repeatable option collect its values from every source.

Locust's parser, ConfigArgParse, drops the value of a variable or configuration file if a source of higher priority has
the option, and keeps only the last line of a file that repeats a key. A limit that is dropped would pass unnoticed.
"""

import argparse
import functools
import io
from typing import Any, Final

import configargparse  # type: ignore[import-untyped]

from swarmproof.load.locust_adapter.patches import Function, around

#: The keys of such options in configuration files.
_keys: Final[set[str]] = set()


class _CumulativeFlag(str):
    """ConfigArgParse asks about an option by its flags alone, so they carry the mark."""

    __slots__ = ()


def accumulate_if_repeatable(action: Any) -> None:
    """Call it when the option has its final flags."""
    if isinstance(action, argparse._AppendAction):
        action.option_strings = [_CumulativeFlag(flag) for flag in action.option_strings]
        _keys.update(key for flag in action.option_strings for key in (str(flag), flag.lstrip("-")))
        _wrap_parser()


@functools.cache
def _wrap_parser() -> None:
    around(configargparse, "already_on_command_line")(_is_overridden)
    around(configargparse.DefaultConfigFileParser, "parse")(_parse_keeping_repeats)


def _is_overridden(is_given: Function, arguments: list[str], flags: list[str], *more: Any, **named: Any) -> bool:
    is_cumulative = any(isinstance(flag, _CumulativeFlag) for flag in flags)
    return not is_cumulative and bool(is_given(arguments, flags, *more, **named))


def _parse_keeping_repeats(parse_file: Function, parser: Any, stream: Any) -> Any:
    def parse(text: str) -> Any:
        part = io.StringIO(text)
        part.name = getattr(stream, "name", "")
        return parse_file(parser, part)

    text = stream.read()
    items = parse(text)
    for key in _keys.intersection(items):
        values = [parse(line).get(key, []) for line in text.splitlines() if line.strip().startswith(key)]
        if len(values) > 1:
            items[key] = [one for value in values for one in (value if isinstance(value, list) else [value])]
    return items
