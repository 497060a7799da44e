"""On PYTHONPATH it refuses Unix sockets and symbolic links below $PLAIN_FOLDER, as a shared Windows drive does."""

import errno
import os
import socket

_FOLDER = os.environ["PLAIN_FOLDER"]
_bind, _symlink = socket.socket.bind, os.symlink


def _refuse_in_folder(path):  # type: ignore[no-untyped-def]
    if os.path.realpath(os.path.dirname(path)).startswith(_FOLDER):
        raise OSError(errno.EOPNOTSUPP, os.strerror(errno.EOPNOTSUPP))


def _checked_bind(self, address):  # type: ignore[no-untyped-def]
    if self.family == socket.AF_UNIX:
        _refuse_in_folder(address)
    _bind(self, address)


def _checked_symlink(target, path, *arguments, **options):  # type: ignore[no-untyped-def]
    _refuse_in_folder(path)
    _symlink(target, path, *arguments, **options)


socket.socket.bind = _checked_bind  # type: ignore[method-assign]
os.symlink = _checked_symlink  # type: ignore[assignment]
