"""Temporary files that live as long as an object."""

import contextlib
import tempfile
import weakref
from typing import IO


def temporary_file_of(owner: object) -> IO[bytes]:
    """Return a file without a name, which is closed when `owner` is collected."""
    file = tempfile.TemporaryFile()  # noqa: SIM115
    weakref.finalize(owner, _discard, file)
    return file


def _discard(file: IO[bytes]) -> None:
    with contextlib.suppress(OSError):  # closing repeats a write that has failed
        file.close()
