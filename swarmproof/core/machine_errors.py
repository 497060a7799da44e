"""The errors by which the load generator's machine refuses a file, and their remedies.

They are neither a bug of swarmproof nor a fault of the system under test. An exception becomes a
`MachineFailure`. Only logs and the stored harness errors have the sentence alone, which `remedy_in` recognizes.
"""

import errno
import os
from collections.abc import Iterable
from typing import Final, NamedTuple

_MORE_SPACE: Final = "free space on that disk, and run again"
_PERMISSION: Final = "give this user the permission for that path, and run again"
_REMEDIES: Final = {
    errno.ENOSPC: _MORE_SPACE,
    errno.EDQUOT: _MORE_SPACE,
    errno.EACCES: _PERMISSION,
    errno.EPERM: _PERMISSION,
    errno.EROFS: "mount that file system for writing, or use another, and run again",
    errno.EFBIG: "raise `ulimit -f` on the load generator's machine, and run again",
    errno.ENFILE: "raise the limit on open files of the load generator's machine (fs.file-max), and run again",
    errno.EMFILE: "raise `ulimit -n` on the load generator's machine, and run again",  # its text begins that of ENFILE
}
_CANNOT_WRITE: Final = "cannot write "
_REFUSED: Final = "the load generator's machine refused a file: "


class MachineFailure(NamedTuple):
    #: What was refused, as the system says it.
    reason: str
    remedy: str

    @property
    def sentence(self) -> str:
        return _REFUSED + self.reason

    @property
    def with_remedy(self) -> str:
        return f"{self.sentence}; {self.remedy}"


def remedy_for(number: int | None) -> str:
    """Return the next step after the error with this `errno`, or "" if it is not one of these."""
    return _REMEDIES.get(number or 0, "")


def cannot_write(what: object, error: OSError) -> str:
    """Return the sentence for a file that could not be written."""
    return f"{_CANNOT_WRITE}{what}: {error.strerror or error}"


def machine_failure(error: BaseException) -> MachineFailure | None:
    """Return what an exception of our own code means, or None if it is not one of these errors."""
    if isinstance(error, OSError) and (remedy := _remedy(error.errno, has_path=bool(error.filename))):
        path = f" ({error.filename})" if error.filename else ""
        return MachineFailure(os.strerror(error.errno or 0) + path, remedy)
    if isinstance(error, ImportError) and (reason := os.strerror(errno.EMFILE)) in str(error):  # it has no `errno`
        return MachineFailure(reason, _REMEDIES[errno.EMFILE])
    return None


def failure_printed_as(line: str, *, is_ours: bool) -> MachineFailure | None:
    """As `machine_failure`, for the last line of a traceback. In a script, only a lack of descriptors is one."""
    for number in _REMEDIES if is_ours else (errno.ENFILE, errno.EMFILE):
        _, reason, rest = line.partition(os.strerror(number))
        if reason and (remedy := _remedy(number, has_path=rest.startswith(": "))):
            return MachineFailure(reason + rest, remedy)
    return None


def _remedy(number: int | None, *, has_path: bool) -> str:
    """Signals and sockets are refused with the same numbers as files, but without a path."""
    return remedy_for(number) if has_path or number not in (errno.EACCES, errno.EPERM) else ""


def failure_in(log: Iterable[str]) -> str:
    """Return the first sentence of a `MachineFailure` in these lines, without its remedy, or ""."""
    found = (line[line.index(_REFUSED) :] for line in log if _REFUSED in line)
    return next((text.removesuffix(f"; {remedy_in(text)}") for text in map(str.strip, found)), "")


def remedy_in(sentence: str) -> str:
    """Return the next step for a sentence of this module that names one of these errors, and "" for any other."""
    if not sentence.startswith((_CANNOT_WRITE, _REFUSED)):
        return ""
    return next((remedy for number, remedy in _REMEDIES.items() if f": {os.strerror(number)}" in sentence), "")
