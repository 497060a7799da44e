"""Images made from this machine's files, since the private engine cannot pull any.

``python -m tests.containers.images busybox redis python`` makes them outside pytest.
"""

import hashlib
import io
import re
import shutil
import subprocess
import sys
import sysconfig
import tarfile
import tempfile
from collections.abc import Iterable, Mapping
from pathlib import Path

from tests.containers.engine import docker, require_engine

ACCOUNTS = {
    "/etc/passwd": "root:x:0:0::/root:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n",
    "/etc/group": "root:x:0:\nnogroup:x:65534:\n",
}


def make_image(
    name: str,
    programs: Iterable[str | Path] = (),
    files: Iterable[Path] = (),
    texts: Mapping[str, str] | None = None,
    changes: Iterable[str] = (),
) -> str:
    """Import an image of busybox, ``programs`` (linked in /bin) and ``files``, with their shared libraries.

    Files keep their paths. ``texts`` are further executable files, and ``changes`` are Dockerfile instructions.
    The image is reused while none of these changes.
    """
    shell = require_engine() / "bin/busybox"
    links = {f"/bin/{Path(each).name}": Path(shutil.which(each) or each).resolve(strict=True) for each in programs}
    paths = {*links.values(), *files}
    texts = {**ACCOUNTS, **(texts or {})}
    changes = ["ENV PATH=/usr/local/bin:/bin", *changes]
    recipe = (links, texts, changes, sorted((str(path), path.stat().st_mtime) for path in paths))
    label = f"recipe={hashlib.sha256(repr(recipe).encode()).hexdigest()}"
    if docker("images", "--quiet", f"--filter=label={label}", name):
        return name

    paths |= _libraries([*links.values(), *(path for path in paths if path.suffix == ".so")])
    applets = set(subprocess.check_output([shell, "--list"], text=True).split()) - {"busybox"}
    links = {f"/bin/{applet}": Path("busybox") for applet in applets} | links
    with tempfile.NamedTemporaryFile() as file:
        with tarfile.open(file.name, "w", dereference=True) as archive:
            for directory in sorted(
                {parent for path in (*paths, *links, *texts) for parent in Path(path).parents[:-1]}
            ):
                _add(archive, str(directory), type=tarfile.DIRTYPE)
            for directory in ("/tmp", "/data"):
                _add(archive, directory, type=tarfile.DIRTYPE, mode=0o1777)
            archive.add(shell, "bin/busybox")
            for path in sorted(paths):
                archive.add(path)
            for link, target in links.items():
                _add(archive, link, type=tarfile.SYMTYPE, linkname=str(target))
            for path, text in texts.items():
                _add(archive, path, text.encode())
        docker("import", *(f"--change={change}" for change in (*changes, f"LABEL {label}")), file.name, name)
    return name


def _add(archive: tarfile.TarFile, path: str, content: bytes = b"", **attributes) -> None:
    member = tarfile.TarInfo(path.lstrip("/"))
    for attribute, value in {"mode": 0o755, "size": len(content), **attributes}.items():
        setattr(member, attribute, value)
    archive.addfile(member, io.BytesIO(content))


def _libraries(binaries: list[Path]) -> set[Path]:
    listing = subprocess.run(["ldd", *binaries], capture_output=True, text=True, check=False).stdout
    return {Path(path) for path in re.findall(r"(/\S+) \(0x", listing)}


def files_under(directory: Path, without: Iterable[str] = ()) -> list[Path]:
    """All files, except in entries whose names match a pattern of ``without``."""
    entries = [entry for entry in directory.iterdir() if entry.exists() and not any(map(entry.match, without))]
    return [file for entry in entries for file in (files_under(entry, without) if entry.is_dir() else [entry])]


def busybox() -> str:
    return make_image("local/busybox", changes=['CMD ["sh"]'])


def redis() -> str:
    command = 'CMD ["redis-server", "--protected-mode", "no"]'
    return make_image("local/redis", ["redis-server", "redis-cli"], changes=["WORKDIR /data", command])


def python(*others: str, name: str = "local/python") -> str:
    """This interpreter with its standard library, and the libraries that manylinux wheels may assume."""
    unused = ("site-packages", "test", "idlelib", "*tkinter*", "lib2to3", "config-*", "*.opt-?.pyc")
    files = [*files_under(Path(sysconfig.get_path("stdlib")), unused), Path("/usr/share/zoneinfo/UTC")]
    system = Path("/lib", sysconfig.get_config_var("MULTIARCH"))
    for library in ("stdc++", "gcc_s", "pthread", "dl", "rt", "util", "resolv"):
        files += system.glob(f"lib{library}.so.?")
    programs = [Path(sys.executable).with_name(link) for link in ("python", "python3")]
    return make_image(name, [*programs, *others], files, changes=["ENV LANG=C.UTF-8"])


if __name__ == "__main__":
    for wanted in sys.argv[1:]:
        print({"busybox": busybox, "redis": redis, "python": python}[wanted]())
