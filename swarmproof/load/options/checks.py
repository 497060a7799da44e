"""The types and actions of the options. A type checks a text and converts it, or raises ArgumentTypeError.

Every command imports the table, so the parsers behind these are imported on use.
"""

import argparse
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

from swarmproof.records.durations import parse_duration_s
lazy from swarmproof.core.labels import parse_labels
lazy from swarmproof.judge.limit_language.limits import ThresholdError, split_limits
lazy from swarmproof.judge.observations.tolerances import parse_tolerance
lazy from swarmproof.load.options.handshake import parse_headers, parse_subprotocols
lazy from swarmproof.load.options.mix import parse_mix
lazy from swarmproof.protocols.envelope_layout import parse_byte_order, parse_field_bytes
lazy from swarmproof.protocols.errors import LocalProtocolError
lazy from swarmproof.records.breakdown.split import header_name
lazy from swarmproof.records.loads.load import MAX_ITERATIONS
lazy from swarmproof.records.rates import parse_stages

_MAX_SECONDS: Final = 3600


def _parsed[T](parse: Callable[[str], T], text: str, mistake: type[Exception] = ValueError) -> T:
    try:
        return parse(text)
    except mistake as error:
        raise argparse.ArgumentTypeError(str(error)) from None


def whole(low: int, high: int) -> Callable[[str], int]:
    """The type of an option that is a whole number between these two."""

    def whole_number(text: str) -> int:
        try:
            value = int(text)
        except ValueError:
            raise argparse.ArgumentTypeError(f"{text!r} is not a whole number") from None
        if not low <= value <= high:
            raise argparse.ArgumentTypeError(f"{value} is not between {low} and {high}")
        return value

    return whole_number


def iterations(text: str) -> int:
    return whole(0, MAX_ITERATIONS)(text)


def name_count(text: str) -> int:
    if not text.isdecimal() or not 0 < int(text) <= 1_000_000:
        raise argparse.ArgumentTypeError(f"{text!r} is not a whole number from 1 to 1000000")
    return int(text)


def optional_port(text: str) -> str:
    return text and str(whole(0, 65_535)(text))


def ratio(text: str) -> float:
    try:
        value = float(text)
    except ValueError:
        raise argparse.ArgumentTypeError(f"{text!r} is not a number") from None
    if not 0 <= value <= 1_000:
        raise argparse.ArgumentTypeError(f"{value:g} is not between 0 and 1000")
    return value


def duration(text: str) -> float:
    return _parsed(parse_duration_s, text)


def pause(text: str) -> float:
    """Seconds, up to an hour."""
    try:
        value = parse_duration_s(text)
    except ValueError:
        raise argparse.ArgumentTypeError(f"{text!r} is not a number of seconds") from None
    if not 0 <= value <= _MAX_SECONDS:
        raise argparse.ArgumentTypeError(f"{value:g} is not between 0 and {_MAX_SECONDS} seconds")
    return value


def seconds(text: str) -> float:
    """As `pause`, but more than 0."""
    if not (value := pause(text)):
        raise argparse.ArgumentTypeError(f"0 is not between 0 and {_MAX_SECONDS} seconds")
    return value


def catch_up(text: str) -> int:
    return whole(0, 120)(f"{duration(text):g}")


def parse_interval_s(text: str) -> float:
    """Seconds of "10s", "500ms", "1m" or "10"; 0 for "" (never). Raises ValueError.

    >>> parse_interval_s("1.5s"), parse_interval_s("250ms"), parse_interval_s("")
    (1.5, 0.25, 0.0)
    """
    text = text.strip()
    if not text:
        return 0.0
    try:
        interval_s = parse_duration_s(text)
    except ValueError:
        raise ValueError(f"{text!r} is not a time such as 10s or 500ms") from None
    if not 0.001 <= interval_s <= _MAX_SECONDS:
        raise ValueError(f"{text!r} is not between 1ms and 60m")
    return interval_s


def interval_text(text: str) -> str:
    _parsed(parse_interval_s, text)
    return text.strip()


def rate(text: str) -> str:
    if text.strip():
        _parsed(parse_stages, text)
    return text.strip()


def limits(text: str) -> str:
    _parsed(split_limits, text, ThresholdError)
    return text.strip()


def tolerance(text: str) -> str:
    return str(_parsed(parse_tolerance, text))


def reply_header(text: str) -> str:
    return text and _parsed(header_name, text)


def handshake_headers(text: str) -> str:
    _parsed(parse_headers, text)
    return text.strip()


def subprotocols(text: str) -> str:
    _parsed(parse_subprotocols, text)
    return text.strip()


def mix(text: str) -> str:
    _parsed(parse_mix, text)
    return text.strip()


def byte_order(text: str) -> str:
    if text:
        _parsed(parse_byte_order, text, LocalProtocolError)
    return text


def field_bytes(text: str) -> str:
    if text:
        _parsed(parse_field_bytes, text, LocalProtocolError)
    return text


def writable_file(text: str) -> str:
    if text and (Path(text).is_dir() or not Path(text).absolute().parent.is_dir()):
        raise argparse.ArgumentTypeError(f"{text!r} cannot be written: it must be a file in an existing directory")
    return text


class AppendLimits(argparse._AppendAction):
    """Joins repeated options with ";", because a field of the start form cannot show a list."""

    def __call__(self, _parser: Any, options: Any, text: Any, _flag: str | None = None) -> None:
        before = getattr(options, self.dest, "")
        setattr(options, self.dest, f"{before}; {text}" if before else text)


class AppendLabel(argparse._AppendAction):
    """Checks all labels so far, because their number is limited too."""

    def __call__(self, _parser: Any, options: Any, text: Any, _flag: str | None = None) -> None:
        texts = [*(getattr(options, self.dest, None) or ()), text]
        try:
            parse_labels(texts)
        except ValueError as error:
            raise argparse.ArgumentError(self, str(error)) from None
        setattr(options, self.dest, texts)
