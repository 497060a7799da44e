"""The secret that a master shares with its workers.

Our programs take it out of their environment, so that no target, fault or subprocess of a script inherits it.
"""

import os
from typing import Final

KEY_VARIABLE: Final = "SWARMPROOF_FLEET_KEY"
#: A recorded handshake allows guessing offline. So many hexadecimal digits have 128 bits.
MIN_KEY_CHARS: Final = 32

_taken: Final[dict[str, str]] = {}


class FleetKeyError(Exception):
    """The key cannot be used, or is not the master's. The text is a message for the user."""


def take_key() -> None:
    """Move the key from the environment into this module."""
    _taken.update(key_environment())
    os.environ.pop(KEY_VARIABLE, None)


def key_environment() -> dict[str, str]:
    """Return the variable, if there is a key, for a supervisor, master or worker that this process starts."""
    return {KEY_VARIABLE: os.environ[KEY_VARIABLE]} if KEY_VARIABLE in os.environ else dict(_taken)


def fleet_key() -> str | None:
    """Return the key, or None if the variable is not set. Raises FleetKeyError if it is short or empty."""
    if (key := key_environment().get(KEY_VARIABLE)) is None:
        return None
    if len(key := key.strip()) < MIN_KEY_CHARS:  # a key from a file often ends with a newline
        raise FleetKeyError(
            f"{KEY_VARIABLE} is {'too short' if key else 'empty'}; it needs at least {MIN_KEY_CHARS} random "
            "characters, such as the output of `openssl rand -hex 32`"
        )
    return key
