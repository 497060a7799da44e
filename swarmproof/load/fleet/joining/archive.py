"""Unpacks the files that a worker gets. Pods get it with their agent, so it imports only the standard library."""

import os
import zipfile
from pathlib import PurePath
from typing import IO, Final

#: Each worker gets its own copy. Larger data belongs in a feed or on the workers' machines.
MAX_BYTES: Final = 64 << 20
MAX_FILES: Final = 5000
#: The start of a built-in scenario's path, which stands for their folder in the worker's installation.
BUILT_IN: Final = "built-in:"


def within(root: str, path: str) -> str:
    """Return the place of a relative path in the folder `root`. Raises ValueError if it leads outside."""
    if PurePath(path).anchor or ".." in PurePath(path).parts:
        raise ValueError(f"the path {path!r} leads out of the folder")
    return os.path.normpath(os.path.join(root, path))


def locate(locustfile: str, root: str, package: str) -> str:
    """Return the path of a bundle's locustfile, given the folders of the files and of swarmproof."""
    if locustfile.startswith(BUILT_IN):
        return within(f"{package}/locustfiles", locustfile.removeprefix(BUILT_IN))
    return within(root, locustfile)


def unpack(archive: IO[bytes], root: str) -> None:
    """Extract the members as ordinary files that only this user can read. Raises ValueError, BadZipFile or OSError."""
    with zipfile.ZipFile(archive) as packed:
        members = packed.infolist()
        # zipfile writes no more than the size that a member declares, and creates no links.
        if len(members) > MAX_FILES or sum(member.file_size for member in members) > MAX_BYTES:
            raise ValueError(f"they are more than {MAX_FILES} files or {MAX_BYTES >> 20} MiB")
        for member in members:
            within(root, member.filename)
            if not member.is_dir():
                os.chmod(packed.extract(member, root), member.external_attr >> 16 & 0o700 | 0o600)
