"""The rows of a queue as JSON, and their limits. No message quotes any part of a row."""

import json
import math
from typing import Any, Final

from swarmproof.core.redaction.names import is_secret, is_secret_column
from swarmproof.core.redaction.shared_logins import remember_login
from swarmproof.load.script.feed_errors import FeedError
from swarmproof.records.storage.values import MAX_DEPTH

#: A row must fit into one of Locust's messages without holding up the heartbeats.
MAX_ROW_BYTES: Final = 1 << 20
#: For the rows that wait in one queue. They are in the master's memory, with about 50 more bytes each.
MAX_ROWS: Final = 1_000_000
MAX_BYTES: Final = 256 << 20

_ENCODER: Final = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), check_circular=False)


def encode(queue: str, row: Any) -> bytes:
    """Errors: FeedError."""
    problem = _problem_in(row, MAX_DEPTH)
    try:
        data = b"" if problem else _ENCODER.encode(row).encode(errors="surrogatepass")
    except ValueError:
        problem = "has a number with too many digits"
    if problem:
        raise FeedError(
            f"a row for the queue {queue} {problem}; put JSON values: dicts with string keys, lists, strings, numbers, "
            "booleans and None"
        )
    if len(data) > MAX_ROW_BYTES:
        raise FeedError(
            f"a row for the queue {queue} is larger than {MAX_ROW_BYTES >> 20} MiB; put only the fields that users need"
        )
    return data


def decode(data: bytes) -> Any:
    return json.loads(data.decode(errors="surrogatepass"))


def hide_secrets(queue: str, value: Any, key: str = "") -> None:
    """Redact the strings whose key or queue is named like a secret.

    Unlike in a setup's value, ids that only look generated stay. Their number would displace the passwords.
    """
    if isinstance(value, str):
        if is_secret_column(key or queue) or is_secret(key, value) or is_secret(queue, value):
            remember_login(value)
    elif isinstance(value, dict):
        for name, member in value.items():
            hide_secrets(queue, member, name)
    elif isinstance(value, list | tuple):
        for member in value:
            hide_secrets(queue, member, key)


def is_full(rows: int, size_bytes: int) -> bool:
    return rows >= MAX_ROWS or size_bytes >= MAX_BYTES


def full_error(queue: str) -> FeedError:
    return FeedError(
        f"the queue {queue} is full: at most {MAX_ROWS:,} rows and {MAX_BYTES >> 20} MiB can wait in it; "
        "put fewer rows, or add users that take them"
    )


def _problem_in(value: Any, depth: int) -> str:
    """Return why a value would not come back from JSON as it is, or ""."""
    if isinstance(value, str | int | None):
        return ""
    if isinstance(value, float):
        return "" if math.isfinite(value) else "has a number that is not finite"
    if not isinstance(value, dict | list | tuple):
        return f"has a value of type {type(value).__name__}"
    if not depth:
        return f"contains itself, or has more than {MAX_DEPTH} levels"
    if isinstance(value, dict):
        for key in value:
            if not isinstance(key, str):
                return f"has a key of type {type(key).__name__}"
        value = value.values()
    for member in value:
        if problem := _problem_in(member, depth - 1):
            return problem
    return ""
