"""The file systems of images, made from this machine's files, since the private engine and cluster cannot pull any."""

import hashlib
import io
import os
import re
import shutil
import subprocess
import sys
import sysconfig
import tarfile
from collections.abc import Iterable, Mapping
from pathlib import Path

from swarmproof.systems.postgres.programs import find_postgres

ACCOUNTS = {
    "/etc/passwd": "root:x:0:0::/root:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n",
    "/etc/group": "root:x:0:\nnogroup:x:65534:\n",
}


class Root:
    """Busybox (`shell`), `programs` (linked in /bin) and `files`, with their shared libraries.

    Files keep their paths. `texts` are further executable files.
    """

    def __init__(
        self,
        shell: Path,
        programs: Iterable[str | Path] = (),
        files: Iterable[Path] = (),
        texts: Mapping[str, str] | None = None,
    ) -> None:
        self.shell = shell
        self.links = {f"/bin/{Path(one).name}": Path(shutil.which(one) or one).resolve(strict=True) for one in programs}
        self.paths = {*self.links.values(), *files}
        self.texts = {**ACCOUNTS, **(texts or {})}

    def digest(self, settings: object) -> str:
        """Changes whenever a file or the image's `settings` do."""
        recipe = (self.links, self.texts, settings, sorted((str(path), path.stat().st_mtime) for path in self.paths))
        return hashlib.sha256(repr(recipe).encode()).hexdigest()

    def write(self, file: str | Path) -> None:
        """As a tar archive."""
        paths = self.paths | _libraries([*self.links.values(), *(path for path in self.paths if path.suffix == ".so")])
        applets = set(subprocess.check_output([self.shell, "--list"], text=True).split()) - {"busybox"}
        links = {f"/bin/{applet}": Path("busybox") for applet in applets} | self.links
        parents = {parent for path in (*paths, *links, *self.texts) for parent in Path(path).parents[:-1]}
        with tarfile.open(file, "w", dereference=True) as archive:
            for directory in sorted(parents):
                _add(archive, str(directory), type=tarfile.DIRTYPE)
            for directory in ("/tmp", "/data"):
                _add(archive, directory, type=tarfile.DIRTYPE, mode=0o1777)
            archive.add(self.shell, "bin/busybox")
            for path in sorted(paths):
                archive.add(path)
            for link, target in links.items():
                _add(archive, link, type=tarfile.SYMTYPE, linkname=str(target))
            for path, text in self.texts.items():
                _add(archive, path, text.encode())


def _add(archive: tarfile.TarFile, path: str, content: bytes = b"", **attributes) -> None:
    member = tarfile.TarInfo(path.lstrip("/"))
    for attribute, value in {"mode": 0o755, "size": len(content), **attributes}.items():
        setattr(member, attribute, value)
    archive.addfile(member, io.BytesIO(content))


def _libraries(binaries: list[Path]) -> set[Path]:
    listing = subprocess.run(["ldd", *binaries], capture_output=True, text=True, check=False).stdout
    return {Path(os.path.normpath(path)) for path in re.findall(r"(/\S+) \(0x", listing)}


def files_under(directory: Path, without: Iterable[str] = ()) -> list[Path]:
    """All files, except in entries whose names match a pattern of ``without``."""
    entries = [entry for entry in directory.iterdir() if entry.exists() and not any(map(entry.match, without))]
    return [file for entry in entries for file in (files_under(entry, without) if entry.is_dir() else [entry])]


def python_files() -> tuple[list[Path], list[Path]]:
    """The programs and files of this interpreter, with the libraries that manylinux wheels may assume."""
    unused = ("site-packages", "test", "idlelib", "*tkinter*", "lib2to3", "config-*", "*.opt-?.pyc")
    files = [*files_under(Path(sysconfig.get_path("stdlib")).resolve(), unused), Path("/usr/share/zoneinfo/UTC")]
    if wheels := sysconfig.get_config_var("WHEEL_PKG_DIR"):  # where Debian's Python keeps pip for new environments
        files += Path(wheels).glob("*.whl")
    system = Path("/lib", sysconfig.get_config_var("MULTIARCH"))
    for library in ("stdc++", "gcc_s", "pthread", "dl", "rt", "util", "resolv"):
        files += system.glob(f"lib{library}.so.?")
    return [Path(sys.executable).with_name(link) for link in ("python", "python3")], files


def postgres_files() -> tuple[list[Path], list[Path]]:
    """The programs and files of PostgreSQL."""
    folder = find_postgres()
    programs = [folder / name for name in ("postgres", "initdb", "psql", "pg_isready", "pg_basebackup")]
    files = [folder.parent / f"lib/{name}.so" for name in ("plpgsql", "dict_snowball", "libpqwalreceiver")]
    files += files_under(Path("/usr/share/postgresql", folder.parent.name), ["man"])
    files += files_under(Path("/usr/share/zoneinfo"), ["posix", "right"])
    return programs, files
