"""Expands `~` in command-line arguments and plan values, where no shell has done it."""

import os
import re

# `~/runs`, and `--data=~/runs`, which no shell expands.
_HOME = re.compile(rf"((?:[\w.-]+=)*)~(?=/|{re.escape(os.sep)}|$)")


def with_home(text: str) -> str:
    """Replace `~` at the start of a path, or of the value in `name=value`, with the home directory."""
    found = _HOME.match(text)
    return f"{found[1]}{os.path.expanduser('~')}{text[found.end() :]}" if found else text
