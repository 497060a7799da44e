"""The errors by which the load generator's machine refuses a file, and their remedies.

They are neither a bug of swarmproof nor a fault of the system under test. A harness error is stored as its sentence
alone, so this module both words these errors and recognizes them again.
"""

import errno
import os
from collections.abc import Iterable
from typing import Final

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


def remedy_for(number: int | None) -> str:
    """Return the next step after the error with this `errno`, or "" if it is not one of these."""
    return _REMEDIES.get(number or 0, "")


def cannot_write(what: object, error: OSError) -> str:
    """Return the sentence for a file that could not be written."""
    return f"{_CANNOT_WRITE}{what}: {error.strerror or error}"


def machine_failure(error: BaseException) -> str:
    """Return the sentence for an exception of our own code, or "" if it is not one of these errors."""
    if isinstance(error, OSError) and remedy_for(error.errno):
        return f"{_REFUSED}{os.strerror(error.errno or 0)}" + (f" ({error.filename})" if error.filename else "")
    if isinstance(error, ImportError) and (reason := os.strerror(errno.EMFILE)) in str(error):  # it has no `errno`
        return _REFUSED + reason
    return ""


def failure_printed_as(line: str, *, is_ours: bool) -> str:
    """As `machine_failure`, for the last line of a traceback. In a script, only a lack of descriptors is one."""
    numbers = _REMEDIES if is_ours else (errno.ENFILE, errno.EMFILE)
    starts = (line.find(os.strerror(number)) for number in numbers)
    return next((_REFUSED + line[start:] for start in starts if start >= 0), "")


def failure_in(log: Iterable[str]) -> str:
    """Return the first sentence of `machine_failure` in these lines, without its remedy, or ""."""
    found = (line[line.index(_REFUSED) :] for line in log if _REFUSED in line)
    return next((text.removesuffix(f"; {remedy_in(text)}") for text in map(str.strip, found)), "")


def remedy_in(sentence: str) -> str:
    """Return the next step for a sentence of this module that names one of these errors, and "" for any other."""
    if not sentence.startswith((_CANNOT_WRITE, _REFUSED)):
        return ""
    return next((remedy for number, remedy in _REMEDIES.items() if f": {os.strerror(number)}" in sentence), "")
