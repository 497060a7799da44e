"""What a file is, told from its beginning, and how it is read."""

import io
import json
import re
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any, BinaryIO, Final

from swarmproof.judge.foreign import edn, jepsen, jepsen_log, own, polysi
from swarmproof.judge.foreign.events import NEMESIS, Event, paired
from swarmproof.judge.foreign.registers import UNSAID
from swarmproof.records.histories.jsonl import GAP, HEADER
from swarmproof.records.histories.operations import HistoryError
from swarmproof.records.storage.formats import EXPORT_FORMAT
from swarmproof.records.storage.json_maps import JsonMaps
from swarmproof.records.storage.saved_files import opened_as_utf8

#: So much of a file is looked at to know what it is.
_BEGINNING_BYTES: Final = 1 << 20
#: A log may begin with this much setup.
_SETUP_BYTES: Final = 1 << 26
_FIRST_ENTRY_CHARS: Final = 1 << 16

_SHOWN_CHARS: Final = 60


@dataclass(frozen=True, slots=True)
class Format:
    """One way to write a history.

    ``timed``: it says which operation had ended before another began. ``absent``: what it has for an absent key.
    """

    name: str
    read: Callable[[BinaryIO], Iterator[Event]]
    timed: bool = True
    absent: Any = UNSAID


def _pieces(file: BinaryIO) -> Iterable[str]:
    """Lines, a long one in several pieces. Bytes that are not UTF-8 are escaped, so different values stay different."""
    text = io.TextIOWrapper(file, encoding="utf-8", errors="backslashreplace")
    return iter(partial(text.readline, edn.MAX_ENTRY_CHARS), "")


def _lines(file: BinaryIO) -> Iterator[str]:
    for number, line in enumerate(_pieces(file), 1):
        if len(line) == edn.MAX_ENTRY_CHARS:
            raise HistoryError(f"line {number} is longer than {len(line) >> 20} MiB: write one operation a line")
        yield line


def _of_json(file: BinaryIO) -> Iterator[Event]:
    maps = JsonMaps(file)
    try:
        yield from paired(jepsen.entries(maps))
    except ValueError as error:
        raise HistoryError(f"{maps.where}: {error}") from error


def _of_edn(file: BinaryIO) -> Iterator[Event]:
    return paired(jepsen.entries(edn.maps_of_lines(_pieces(file))))


OWN: Final = Format("JSON lines of swarmproof", lambda file: own.events(file, []), absent=None)
JEPSEN_JSON: Final = Format("JSON of Jepsen", _of_json)
JEPSEN_EDN: Final = Format("EDN of Jepsen", _of_edn)
JEPSEN_LOG: Final = Format("log of Jepsen", lambda file: paired(jepsen_log.entries(_lines(file))))
PORCUPINE: Final = Format("EDN of Porcupine", _of_edn, absent="")
POLYSI: Final = Format("text of PolySI", lambda file: polysi.events(_lines(file)), timed=False)

_JSON: Final = re.compile(r'[\s\[]*(\{\s*("|\}|$)|$)')
#: Before the first map there may be brackets, comments and a tag.
_EDN: Final = re.compile(r"(?>\s|;[^\n]*\n|[\[(]|#[A-Za-z][\w./-]*)*+\{")


def format_of(path: Path) -> Format | None:
    """What the file is; None for what looks like none of them. Errors: HistoryError when it cannot be read."""
    try:
        if path.is_fifo():  # each look at its beginning would consume operations
            raise HistoryError(f"{path}: a pipe cannot be read twice: save the history to a file first")
        with opened_as_utf8(path) as file:
            return _format_of(file)
    except OSError as error:
        raise HistoryError(f"{path}: cannot be read: {error.strerror or error}") from error


def _format_of(file: BinaryIO) -> Format | None:
    text = _next_lines(file)
    if _JSON.match(text):
        entry = _first_of_json(text)
        return JEPSEN_JSON if "type" in entry and "op" not in entry else OWN
    if _EDN.match(text):
        return PORCUPINE if "key" in _first_of_edn(text) else JEPSEN_EDN
    if any(polysi.OPERATION.fullmatch(line) for line in text.splitlines()[:2]):
        return POLYSI
    for _ in range(_SETUP_BYTES // _BEGINNING_BYTES):
        if jepsen_log.KIND.search(text) and any(jepsen_log.ENTRY.search(line.rstrip()) for line in text.splitlines()):
            return JEPSEN_LOG
        text = _next_lines(file)
    return None


def _next_lines(file: BinaryIO) -> str:
    return (file.read(_BEGINNING_BYTES) + file.readline(_FIRST_ENTRY_CHARS)).decode(errors="replace")


def _first_of_json(text: str) -> dict[str, Any]:
    """The first map of a beginning, {} when there is none: whoever reads the file says what is wrong with it."""
    try:
        first, _ = json.JSONDecoder().raw_decode(text, text.index("{"))
    except ValueError, RecursionError:
        return {}
    return first if isinstance(first, dict) else {}


def _first_of_edn(text: str) -> dict[Any, Any]:
    try:
        return next((one for one in edn.maps(text[:_FIRST_ENTRY_CHARS]) if one.get("process") != NEMESIS), {})
    except HistoryError:
        return {}


def beginning_of(path: Path) -> str:
    """The first line that is not empty, for a sentence about it. Errors: OSError."""
    with opened_as_utf8(path) as file:
        lines = file.read(_BEGINNING_BYTES).decode(errors="replace").split("\n")
    return next((line.strip() for line in lines if line.strip()), "")[:_SHOWN_CHARS]


def first_of_own(path: Path) -> dict[str, Any]:
    """The first operation of our own JSON lines as it stands there; {} when that cannot be read."""
    return _first_line(path, lambda line: "op" in line or not (GAP in line or HEADER in line))


def header_of(path: Path) -> dict[str, Any] | None:
    """The header of an exported run; None for any other history. Errors: HistoryError for a newer format."""
    line = _first_line(path, lambda _: True)
    header = line.get(HEADER)
    if not isinstance(header, dict) or "op" in line:
        return None
    EXPORT_FORMAT.check(line, path, HistoryError)
    return header


def _first_line(path: Path, wanted: Callable[[dict[str, Any]], bool]) -> dict[str, Any]:
    try:
        with opened_as_utf8(path) as file:
            first: Any = next((line for line in JsonMaps(file) if type(line) is not dict or wanted(line)), {})
    except OSError, ValueError:
        first = {}
    return first if type(first) is dict else {}


def read_events(path: Path, file_format: Format, lost: list[str] | None = None) -> Iterator[Event]:
    """The operations of the file; `lost` gets the workers whose last ones it says are missing.

    Errors, while reading: HistoryError with the file.
    """
    try:
        with opened_as_utf8(path) as file:
            yield from own.events(file, lost) if file_format is OWN and lost is not None else file_format.read(file)
    except HistoryError as error:
        raise HistoryError(f"{path}: {error}") from error
    except OSError as error:
        raise HistoryError(f"{path}: cannot be read: {error.strerror or error}") from error
