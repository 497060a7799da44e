"""Plans for a locustfile that has none: the one that only runs it, and a first one with a server and a kill."""

import json
from typing import Final

LOCUSTFILE_SUFFIX: Final = ".py"


def toml_text(text: str) -> str:
    """A TOML string: JSON's escapes are TOML's, but for the one character that JSON leaves as it is."""
    return json.dumps(text, ensure_ascii=False).replace("\x7f", "\\u007f")


def text_for_locustfile(name: str) -> str:
    """Users and run time are the command line's."""
    return f"title = {toml_text(name)}\n\n[load]\nlocustfile = {toml_text(name)}\n"
