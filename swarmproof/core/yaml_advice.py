"""Names the mistakes in YAML that come from pasting, of which the parser reports only the effect."""

import re
from typing import Final

_MISTAKES: Final = (
    (re.compile(r"^```"), "is a fence of Markdown: remove it"),
    (re.compile(r"^\s*/[/*]"), "is a comment that neither JSON nor YAML has: remove it"),
    (re.compile(r"^ *\t"), "is indented with a tab: use spaces"),
    (re.compile(r"^[ -]*\xa0|:\xa0"), "has a no-break space: use an ordinary one"),
)


def yaml_advice(text: str, line_index: int) -> str:
    """Return an addition to the parser's error at this line, counted from 0, or "". It quotes nothing."""
    lines = text.split("\n", line_index + 1)
    for index in (line_index, line_index - 1, 0):  # the parser may notice a mistake only later
        for pattern, advice in _MISTAKES if 0 <= index < len(lines) else ():
            if pattern.search(lines[index]):
                return f"; line {index + 1} {advice}"
    return ""
