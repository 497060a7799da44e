"""The login data that a script declares for a protocol's handshake."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from swarmproof.core.redaction.messages import secrets_in_login
from swarmproof.core.redaction.shared_logins import remember_login

if TYPE_CHECKING:
    from locust import User


def read_credentials(user: User, attribute: str) -> dict[str, Any]:
    """Return the dict from an attribute, property or method of the user, and hide its secrets. Raises TypeError."""
    declared = getattr(user, attribute)
    value = declared() if callable(declared) else declared
    if value is not None and not isinstance(value, Mapping):
        raise TypeError(f"{type(user).__name__}.{attribute} must be a dict, not {type(value).__name__}")
    for secret in secrets_in_login(value):
        remember_login(secret)
    return dict(value or {})
