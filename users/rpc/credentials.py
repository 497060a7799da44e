"""The login data that a script declares for a protocol's handshake."""

from collections.abc import Mapping
from typing import Any


def read_credentials(user: Any, attribute: str) -> dict[str, Any]:
    """Return the dict that an attribute, property or method of the user gives. Raises TypeError."""
    declared = getattr(user, attribute)
    value = declared() if callable(declared) else declared
    if value is not None and not isinstance(value, Mapping):
        raise TypeError(f"{type(user).__name__}.{attribute} must be a dict, not {type(value).__name__}")
    return dict(value or {})
