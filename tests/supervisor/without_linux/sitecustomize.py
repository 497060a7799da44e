"""On PYTHONPATH it takes away what macOS lacks, in every Python process, before anything else is imported."""

import os
import pathlib
import select

for module, names in (
    (os, ("fdatasync", "waitid", "sched_setaffinity", "pidfd_open", "eventfd")),
    (select, ("epoll",)),
):
    for name in names:
        if hasattr(module, name):
            delattr(module, name)

_open = pathlib.Path.open


def _open_unless_in_proc(path, *arguments, **options):  # type: ignore[no-untyped-def]
    if str(path).startswith("/proc/"):
        raise FileNotFoundError(2, "No such file or directory", str(path))
    return _open(path, *arguments, **options)


pathlib.Path.open = _open_unless_in_proc  # type: ignore[method-assign]

_isdir = os.path.isdir
os.path.isdir = lambda path: not str(path).startswith("/proc/") and _isdir(path)  # type: ignore[assignment]
