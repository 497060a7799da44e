"""Long values are shown by their ends. Values that differ only further up are cut off just after the difference."""

from collections.abc import Iterable
from typing import Final

from swarmproof.core.prefixes import common_prefix
from swarmproof.judge.history import NONE, History, Value

#: The narrowest view of a counterexample, the report's timeline, shows this many characters of a value.
END_CHARS: Final = 23
CONTEXT_CHARS: Final = 12


def excerpts(values: Iterable[Value]) -> dict[Value, str]:
    """What to show in place of those values that would look like another one."""
    texts = {
        value: value if isinstance(value, str) else value.decode("utf-8", "backslashreplace")
        for value in values
        if value is not None
    }
    cut: dict[Value, str] = {}
    for value, text in texts.items():
        alike = [other for other in texts.values() if other != text and other[-END_CHARS:] == text[-END_CHARS:]]
        if alike:
            end = max(len(common_prefix(text, other)) for other in alike) + CONTEXT_CHARS
            cut[value] = text if end >= len(text) else f"{text[:end]}…"
    # Repetitive values can look alike even there.
    ends = [text[-END_CHARS:] for text in cut.values()]
    return {
        value: text if ends.count(text[-END_CHARS:]) == 1 else f"{text} (value {number})"
        for number, (value, text) in enumerate(cut.items(), start=1)
    }


def excerpts_of(history: History, rows: Iterable[int]) -> dict[Value, str]:
    """`excerpts` of all that these operations read and wrote."""
    versions = {int(column[row]) for row in rows if row != NONE for column in (history.before, history.wrote)}
    return excerpts(history.values[version] for version in sorted(versions - {NONE}))
