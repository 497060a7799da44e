"""References in a command that `sh` runs. A value reaches the program as it is, inside quotes or outside."""

import re
import shlex
from collections.abc import Mapping
from typing import Final

from swarmproof.targets.references import Referable, expand

#: A quoted string, or the text between two.
SHELL_PART: Final = re.compile(r"""'[^']*'|"(?:[^"\\]|\\.)*+"|(?:[^'"\\]|\\.)++|.+""", re.DOTALL)
#: Stands for a value until its quoting is known. No command can contain NUL.
_MARK: Final = re.compile(r"\0(\d+)\0")


def expand_for_shell(command: str, targets: Mapping[str, Referable]) -> str:
    """Errors: TargetError."""
    values: list[str] = []

    def mark(value: str) -> str:
        values.append(value)
        return f"\0{len(values) - 1}\0"

    def fill(part: re.Match[str]) -> str:
        return _MARK.sub(lambda found: _quoted(values[int(found[1])], part[0][0]), part[0])

    return SHELL_PART.sub(fill, expand(command, targets, quote=mark))


def _quoted(value: str, opening: str) -> str:
    """The surrounding quotes are closed for a value that needs its own."""
    quoted = shlex.quote(value)
    return f"{opening}{quoted}{opening}" if opening in "'\"" and quoted != value else quoted
