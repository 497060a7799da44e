"""The log that Jepsen prints while it runs, a line for each call and each outcome.

INFO  jepsen.util - 2	:invoke	:write	4
INFO  jepsen.util - 2	:ok	:write	4
"""

import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any, Final

from swarmproof.judge.foreign import edn
from swarmproof.judge.foreign.events import NEMESIS, Entry
from swarmproof.records.histories.operations import HistoryError

#: Whatever stands before it: time, thread, level and name of the logger.
ENTRY: Final = re.compile(
    r"(?:^|\s)(?P<process>:?[\w-]+)[ \t]+:(?P<kind>invoke|ok|fail|info)[ \t]+:(?P<what>[\w-]+)(?:[ \t]+(?P<value>.*))?$"
)

#: So many other lines in a row may be setup or analysis.
MAX_OTHER_LINES: Final = 1_000_000
#: A part of every entry that is much faster to search for.
KIND: Final = re.compile(r":(?:invoke|ok|fail|info)[ \t]+:")


def entries(lines: Iterable[str]) -> Iterator[Entry]:
    """Other lines of the log are left out. Errors: HistoryError."""
    last = 0
    for number, line in enumerate(lines, 1):
        match = ENTRY.search(line.rstrip()) if KIND.search(line) else None
        if match is None:
            if number - last > MAX_OTHER_LINES:
                raise HistoryError(f"line {number}: no operation in {MAX_OTHER_LINES:,} lines: remove them")
            continue
        last = number
        process, kind, what = match["process"].lstrip(":"), match["kind"], match["what"]
        text, _, behind = (match["value"] or "").partition("\t")  # newer versions print the error behind the value
        try:
            value = None if process == NEMESIS else _value(text)
        except HistoryError as mistake:
            raise HistoryError(f"line {number}: {str(mistake).partition(': ')[2]}") from mistake
        error = behind or None
        if behind:
            with suppress(HistoryError):  # then it is plain text
                error = _value(behind)
        elif kind in ("fail", "info") and isinstance(value, str):
            value, error = None, value
        is_final = what == "final-read"
        yield Entry(process, kind, "read" if is_final else what, value, error=error, final=is_final)


def _value(text: str) -> Any:
    found = list(edn.maps_of_lines([f"{{:value {text}}}"])) if text.strip() else []
    return found[0]["value"] if found else None
