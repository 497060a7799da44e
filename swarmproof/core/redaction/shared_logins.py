"""Passes the logins of users to the supervisor, which quotes the logs of the services that received them.

A load process appends each secret to a private temporary file before it sends it, so no log can have it earlier.
"""

import contextlib
import json
import os
import threading
from pathlib import Path
from typing import Final

from swarmproof.core.portable import system
from swarmproof.core.redaction.known import remember_recent
from swarmproof.core.redaction.sent.collector import SENT

LOGINS_VARIABLE: Final = "SWARMPROOF_LOGINS_FILE"
#: A script may make a new token for each connection. Further ones are hidden only by their process, and in logs.
_MAX_FILE_BYTES: Final = 16 << 20

_lock: Final = threading.Lock()
#: The supervisor's descriptor, which outlives the file's name, and how far it has read.
_descriptor: int | None = None
_offset = 0


def collect_logins(path: Path | None) -> None:
    """Follow this file, which the load processes get as LOGINS_VARIABLE. None closes the last one."""
    global _descriptor, _offset
    read_logins()
    with _lock:
        previous, _offset = _descriptor, 0
        _descriptor = os.open(path, os.O_RDONLY) if path else None
        if previous is not None:
            os.close(previous)


def remember_login(secret: str) -> None:
    """Hide it in this process, and in the supervisor if there is one."""
    if remember_recent(secret):
        SENT.hide([secret])
        _share(secret)


def _share(secret: str) -> None:
    if path := os.environ.get(LOGINS_VARIABLE):
        with (
            contextlib.suppress(OSError),
            open(system.open_for_appending(path, creates=False), "ab", buffering=0) as file,
        ):
            if file.tell() < _MAX_FILE_BYTES:
                file.write(json.dumps(secret).encode() + b"\n")


def read_logins() -> None:
    """Remember those that the load processes have added since the last call."""
    global _offset
    with _lock:
        if _descriptor is None:
            return
        data = system.read_at(_descriptor, max(0, os.fstat(_descriptor).st_size - _offset), _offset)
        _offset += data.rfind(b"\n") + 1
        for line in data.split(b"\n")[:-1]:
            with contextlib.suppress(ValueError):  # cut by a full disk
                remember_recent(json.loads(line))
