"""Unix sockets that are found by a path in the run directory, but live in a private temporary folder.

A socket's path is limited to about 100 bytes, and some file systems (/mnt/c of WSL2, shared folders of virtual
machines) cannot hold one. So the run directory has only a pointer: a symbolic link, or a file that contains the
socket's path where links are not supported.
"""

import contextlib
import errno
import os
import secrets
import socket
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

# sun_path holds 108 bytes on Linux and 104 on the BSDs and macOS, with the final zero.
MAX_PATH_BYTES = 103
# Tried after TMPDIR, which may itself be too long or on such a file system.
TEMPORARY_FOLDERS = ("/tmp", "/var/tmp", "/dev/shm")


def reserve(pointer: Path, protect: Callable[[Path], None] = lambda path: None) -> Path:
    """Make a private folder for a socket, let `pointer` lead into it, and return the folder. Errors: OSError.

    The caller removes both. `protect` is called with each path before it exists, so that a kill leaves nothing.
    """
    folder = _private_folder(pointer.name, protect)
    try:
        protect(pointer)
        pointer.unlink(missing_ok=True)
        try:
            pointer.symlink_to(folder / pointer.name)
        except OSError:
            pointer.write_bytes(os.fsencode(folder / pointer.name))
    except BaseException:
        folder.rmdir()
        raise
    return folder


def listen(pointer: Path, backlog: int) -> socket.socket:
    """Listen where `pointer` leads, or at that path itself if nothing was reserved. Errors: OSError."""
    path = _destination(pointer)
    path.unlink(missing_ok=True)
    with _closed_on_error() as listener, _address(path) as address:
        with contextlib.suppress(OSError):
            os.fchmod(listener.fileno(), 0o600)  # Linux creates the file with the socket's own mode
        listener.bind(address)
        path.chmod(0o600)
        listener.listen(backlog)
    return listener


def connect(pointer: Path, timeout_s: float) -> socket.socket:
    """Connect to the socket that `pointer` leads to. Errors: OSError; PermissionError if it is another user's."""
    path = _destination(pointer)
    # A pointer can outlive its folder, as after a power failure, and anyone can then create a folder of that name.
    if path.stat().st_uid not in (os.geteuid(), pointer.lstat().st_uid):
        raise PermissionError(errno.EACCES, "it belongs to another user", str(path))
    with _closed_on_error() as connection, _address(path) as address:
        connection.settimeout(timeout_s)
        connection.connect(address)
    return connection


def refuses_sockets(folder: Path) -> bool:
    """Whether the file system of `folder` is seen to refuse a socket. A path that is too long to try proves nothing."""
    path = folder / f".{secrets.token_hex(4)}"
    with contextlib.suppress(OSError), _address(path) as address:
        try:
            _try_binding(path, address)
        except OSError:
            return True
    return False


def bindable(path: Path, directory: int) -> str:
    """The path as it fits into a socket address: a long one goes through the open directory (Linux)."""
    if len(os.fsencode(path)) <= MAX_PATH_BYTES:
        return str(path)
    short = f"/proc/self/fd/{directory}"
    if os.path.isdir(short):
        return f"{short}/{path.name}"
    raise OSError(f"its path is longer than {MAX_PATH_BYTES} bytes")


def _private_folder(name: str, protect: Callable[[Path], None]) -> Path:
    """A new folder in the first temporary directory that can hold a socket called `name`."""
    places = list(TEMPORARY_FOLDERS)
    with contextlib.suppress(OSError):
        places.insert(0, tempfile.gettempdir())
    problems = []
    for place in dict.fromkeys(places):
        folder = Path(place).absolute() / f"swarmproof-{secrets.token_hex(8)}"
        if len(os.fsencode(folder / name)) > MAX_PATH_BYTES:
            problems.append(f"{place}: the path is too long")
            continue
        protect(folder)
        try:
            folder.mkdir(mode=0o700)
            _try_binding(folder / name, str(folder / name))
        except OSError as error:
            problems.append(f"{place}: {error.strerror or error}")
            with contextlib.suppress(OSError):
                folder.rmdir()
        else:
            return folder
    raise OSError(
        f"no temporary folder can hold a Unix socket ({'; '.join(problems)}); set TMPDIR to a short path that can"
    )


def _try_binding(path: Path, address: str) -> None:
    with socket.socket(socket.AF_UNIX) as trial:
        trial.bind(address)
        path.unlink()


def _destination(pointer: Path) -> Path:
    if pointer.is_symlink():
        return pointer.parent / pointer.readlink()
    if pointer.is_file():
        with pointer.open("rb") as file:
            path = Path(os.fsdecode(file.read(MAX_PATH_BYTES).replace(b"\0", b"")))
        if path.is_absolute() and path.name == pointer.name:
            return path
    return pointer


@contextlib.contextmanager
def _address(path: Path) -> Iterator[str]:
    directory = os.open(path.parent, os.O_RDONLY | os.O_DIRECTORY)
    try:
        yield bindable(path, directory)
    finally:
        os.close(directory)


@contextlib.contextmanager
def _closed_on_error() -> Iterator[socket.socket]:
    created = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    try:
        yield created
    except BaseException:
        created.close()
        raise
