"""The unique texts that are written to resources, by which a check knows them again."""

import re
import secrets
from typing import Any, Final

TOKEN: Final = re.compile(r"sp[0-9a-f]{10}")


def token() -> str:
    """Return 12 lowercase letters and digits, which applications neither trim, cut nor take for a number."""
    return f"sp{secrets.token_hex(5)}"  # not from `random`, which scripts seed


def is_token(value: Any) -> bool:
    return isinstance(value, str) and bool(TOKEN.fullmatch(value))
