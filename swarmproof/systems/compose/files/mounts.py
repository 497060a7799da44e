"""Bind mounts. A folder that a service could write to is copied into a volume of the run; the rest is read-only."""

import os
import stat
import tarfile
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from swarmproof.systems.compose.cli import Model, literal
from swarmproof.systems.compose.files.refusal import Refusal

MAX_COPY_BYTES: Final = 1024**3
MAX_ENTRIES: Final = 500_000
_CHUNK_BYTES: Final = 256 * 1024
_TOO_LARGE: Final = "is writable and too large to copy"
#: Sockets and devices come and go in these.
_SYSTEM_FOLDERS: Final = ("/dev", "/proc", "/run", "/sys", "/var/run", "/var/lib/docker")


def source_of(mount: Model) -> Path:
    return Path(os.path.realpath(literal(mount["source"])))


def empty_folders(model: Model, home: Path, names: Collection[str]) -> list[Path]:
    """Resolves the plan's `empty`. Errors: ValueError."""
    folders = [Path(os.path.realpath(home / os.path.expanduser(name))) for name in names]
    replaced = replaced_folders(model, folders)
    for folder in folders:
        if folder not in replaced and not (os.path.isdir(folder) and any(one in folder.parents for one in replaced)):
            raise ValueError(f"empty: {folder} is neither a mounted folder nor a folder within a writable one")
    return folders


def replaced_folders(model: Model, empty: Collection[Path]) -> list[Path]:
    """The sources that become volumes. A missing one is among them, since Docker would create it."""
    found = [
        source
        for _, mount in _mounts(model)
        if mount["type"] == "bind"
        if not os.path.exists(source := source_of(mount))
        or (os.path.isdir(source) and (source in empty or not mount.get("read_only")))
    ]
    return list(dict.fromkeys(found))


def refusals(model: Model, home: Path, empty: Collection[Path]) -> Iterator[Refusal]:
    replaced, places = replaced_folders(model, empty), {}
    for service, mount in _mounts(model):
        at = f"services.{service}.volumes"
        if mount["type"] == "bind":
            places[source_of(mount), source_of(mount) in replaced] = at, service
        elif mount["type"] not in ("image", "tmpfs", "volume"):
            yield Refusal(f"{at} (type {mount['type']}) is not supported", service)
    for section in ("configs", "secrets"):
        for name, entry in model.get(section, {}).items():
            if entry.get("file"):
                places[source_of({"source": entry["file"]}), False] = f"{section}.{name}.file", ""
    for (source, is_copied), (at, service) in places.items():
        try:
            problem = _problem(source, is_copied, empty if is_copied else ())
            folder = source if problem == _TOO_LARGE else None
        except OSError as error:
            problem = f"cannot be read: {error.filename}: {error.strerror}"
            folder = _data_folder(source, Path(error.filename or source)) if is_copied else None
        to_empty = os.path.relpath(folder, os.path.realpath(home)) if folder else ""
        if to_empty:
            problem += f' (to start without its contents, add empty = ["{to_empty}"] to the plan\'s [[target]])'
        if problem:
            yield Refusal(f"{at} ({source}) {problem}", service, to_empty)


def _data_folder(source: Path, unreadable: Path) -> Path:
    """The outermost folder around it that another user owns, as after a container created it; or else the nearest."""
    around = [one for one in (unreadable, *unreadable.parents) if one.is_relative_to(source) and os.path.isdir(one)]
    foreign = [one for one in reversed(around) if one.stat().st_uid != os.geteuid()]
    return (foreign or around or [source])[0]


def _mounts(model: Model) -> Iterator[tuple[str, Model]]:
    for name, service in model.get("services", {}).items():
        for mount in service.get("volumes", ()):
            yield name, mount


def _problem(source: Path, is_copied: bool, empty: Collection[Path]) -> str:
    if source == Path(os.devnull):
        return ""
    is_system = any(source.is_relative_to(one) or Path(one).is_relative_to(source) for one in _SYSTEM_FOLDERS)
    if is_system and not source.is_file():
        return "gives access to this machine, even if read-only"
    if is_copied and (source in empty or not source.exists()):
        return ""
    size = 0
    for count, (path, status) in enumerate(_walk(source, empty)):
        size += status.st_size if is_copied else 0
        if count > MAX_ENTRIES or size > MAX_COPY_BYTES:
            return _TOO_LARGE if is_copied else "has too many files"
        if is_copied and stat.S_ISREG(status.st_mode) and status.st_size:
            with suppress(FileNotFoundError):
                path.open("rb").close()  # fail now, not after the build
        if not is_copied and not _is_data(status):
            what = "is" if path == source else f"contains {path.name},"
            return f"{what} a socket, pipe or device, which is usable even if read-only"
        if not is_copied and path != source and stat.S_ISDIR(status.st_mode) and os.path.ismount(path):
            return f"contains the mount point {path.name}, which would stay writable"
    return ""


def _is_data(status: os.stat_result) -> bool:
    return stat.S_IFMT(status.st_mode) in (stat.S_IFREG, stat.S_IFDIR, stat.S_IFLNK)


def _walk(root: Path, empty: Collection[Path]) -> Iterator[tuple[Path, os.stat_result]]:
    """Parents first. Links are not followed, and what vanishes meanwhile is skipped."""
    paths = [root]
    while paths:
        path = paths.pop()
        try:
            status = path.lstat()
            paths.extend(path.iterdir() if stat.S_ISDIR(status.st_mode) and path not in empty else ())
        except FileNotFoundError:
            if path == root:
                raise
        else:
            yield path, status


def archive(folder: Path, name: str, empty: Collection[Path] = ()) -> Iterator[bytes]:
    """A tar stream of the folder under this name, with owners and modes, without sockets. Errors: OSError."""
    for path, status in _walk(folder, empty):
        if not _is_data(status):
            continue
        entry = tarfile.TarInfo(str(name / path.relative_to(folder)))
        entry.mode, entry.mtime = stat.S_IMODE(status.st_mode), status.st_mtime
        entry.uid, entry.gid = status.st_uid, status.st_gid
        if stat.S_ISLNK(status.st_mode):
            entry.type, entry.linkname = tarfile.SYMTYPE, os.readlink(path)
        elif stat.S_ISDIR(status.st_mode):
            entry.type = tarfile.DIRTYPE
        else:
            entry.size = status.st_size
        yield entry.tobuf()
        if entry.size:
            with path.open("rb") as file:
                for offset in range(0, entry.size, _CHUNK_BYTES):
                    wanted = min(_CHUNK_BYTES, entry.size - offset)
                    yield file.read(wanted).ljust(wanted, b"\0")
            yield bytes(-entry.size % tarfile.BLOCKSIZE)
    yield bytes(2 * tarfile.BLOCKSIZE)
