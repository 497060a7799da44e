"""The private folder in which `swarmproof worker` keeps the files and records of one run."""

import fcntl
import os
import secrets
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from swarmproof.targets.runtime.guard import Guard

_PREFIX: Final = "swarmproof-joined-"


@contextmanager
def private_folder(guard: Guard) -> Iterator[Path]:
    """Yield a new folder, which the guard removes when it closes or this process dies."""
    folder = Path(tempfile.gettempdir()).resolve() / f"{_PREFIX}{secrets.token_hex(8)}"
    guard.protect(folder)
    folder.mkdir(0o700)
    with _locked(folder, fcntl.LOCK_SH):
        yield folder


def remove_abandoned_folders() -> None:
    """Remove the folders of workers that died together with their guards, as in a power cut or a killed container."""
    for folder in Path(tempfile.gettempdir()).glob(f"{_PREFIX}*"):
        with suppress(OSError), _locked(folder, fcntl.LOCK_EX | fcntl.LOCK_NB):
            if folder.stat().st_uid == os.getuid() and any(folder.iterdir()):  # an empty one may not be locked yet
                shutil.rmtree(folder)


@contextmanager
def _locked(folder: Path, operation: int) -> Iterator[None]:
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
    try:
        fcntl.flock(descriptor, operation)
        yield
    finally:
        os.close(descriptor)
