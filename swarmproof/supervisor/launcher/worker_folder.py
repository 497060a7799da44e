"""The private folder in which `swarmproof worker` keeps the files and records of one run."""

import secrets
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from swarmproof.core.portable import system
from swarmproof.records.storage.locking import locked
from swarmproof.targets.runtime.guard import Guard

_PREFIX: Final = "swarmproof-joined-"


@contextmanager
def private_folder(guard: Guard) -> Iterator[Path]:
    """Yield a new folder, which the guard removes when it closes or this process dies."""
    folder = Path(tempfile.gettempdir()).resolve() / f"{_PREFIX}{secrets.token_hex(8)}"
    guard.protect(folder)
    folder.mkdir(0o700)
    with locked(folder):
        yield folder


def remove_abandoned_folders() -> None:
    """Remove the folders of workers that died together with their guards, as in a power cut or a killed container."""
    for folder in Path(tempfile.gettempdir()).glob(f"{_PREFIX}*"):
        with suppress(OSError):
            if folder.lstat().st_uid == system.user_id() and any(folder.iterdir()):  # an empty one is not locked yet
                with system.folder_lock(folder):
                    shutil.rmtree(folder)
