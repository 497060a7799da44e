"""Describes the running installation so that pip can repeat it in an image, without a checkout or a published wheel."""

import base64
import csv
import hashlib
import io
import os
import re
import zipfile
from collections.abc import Collection, Iterator
from importlib import metadata, resources
from pathlib import Path
from typing import Final

_NAME: Final = "swarmproof"
_WHEEL: Final = "Wheel-Version: 1.0\nGenerator: swarmproof\nRoot-Is-Purelib: true\nTag: py3-none-any\n"
#: A requirement of an extra that workers may need, and its name.
_OPTIONAL: Final = re.compile(r"""(([\w.-]+)(?:\[\w+\])?).*extra == ["'](?:stores|grpc|controls)["']""")
#: Without the local part, such as +ubuntu1, which no index has.
_PUBLIC_VERSION: Final = re.compile(r"((?:\d+!)?\d+(?:\.\d+)*(?:(?:a|b|rc)\d+)?(?:\.post\d+)?(?:\.dev\d+)?)(?:\+.*)?")


def pack_wheel() -> tuple[str, bytes]:
    """Return the name and contents of a wheel with the code that is running. The same code gives the same bytes."""
    installed, root = metadata.distribution(_NAME), Path(str(resources.files(_NAME)))
    files = {f"{_NAME}/{file.relative_to(root).as_posix()}": file.read_bytes() for file in sorted(_files_in(root))}
    info = f"{_NAME}-{installed.version}.dist-info"
    texts = {
        "METADATA": installed.read_text("METADATA") or installed.read_text("PKG-INFO"),
        "WHEEL": _WHEEL,
        **{name: installed.read_text(name) for name in ("entry_points.txt", "licenses/LICENSE")},
    }
    files |= {f"{info}/{name}": text.encode() for name, text in texts.items() if text}
    record = io.StringIO()
    rows = [(name, _checksum(data), len(data)) for name, data in files.items()]
    csv.writer(record).writerows([*rows, (f"{info}/RECORD", "", "")])
    files[f"{info}/RECORD"] = record.getvalue().encode()
    wheel = io.BytesIO()
    with zipfile.ZipFile(wheel, "w") as archive:
        for name, data in files.items():
            archive.writestr(zipfile.ZipInfo(name), data, zipfile.ZIP_DEFLATED)
    return f"{_NAME}-{installed.version}-py3-none-any.whl", wheel.getvalue()


def installed_versions() -> dict[str, str]:
    """Return the versions of the other packages. Of two with one name, Python imports the first."""
    versions: dict[str, str] = {}
    for package in metadata.distributions():
        fields = package.metadata
        if fields and "Name" in fields and (version := _PUBLIC_VERSION.fullmatch(fields["Version"] or "")):
            versions.setdefault(_normalized(fields["Name"]), version[1])
    return {name: versions[name] for name in sorted(versions) if name != _NAME}


def further_packages(modules: Collection[str], installed: Collection[str]) -> list[str]:
    """Return the requirements that provide these top-level modules, our installed extras, and the plugins."""
    providers = metadata.packages_distributions() if modules else {}
    names = {name for module in modules for name in providers.get(module, ())}
    for package in metadata.distributions():
        if any(point.group.startswith(f"{_NAME}.") for point in package.entry_points):
            names.add(package.name)
    optional = filter(None, map(_OPTIONAL.match, metadata.requires(_NAME) or ()))
    extras = {found[1] for found in optional if _normalized(found[2]) in installed}
    return sorted({*map(_normalized, names), *extras} - {_NAME})


def is_from_index(requirement: str) -> bool:
    """If it was installed from a folder or a URL, a package of the same name on PyPI may be anybody's."""
    package = metadata.distribution(requirement.partition("[")[0])
    installer = (package.read_text("INSTALLER") or "").strip()
    return installer == "conda" or (bool(installer) and not package.read_text("direct_url.json"))


def _files_in(root: Path) -> Iterator[Path]:
    for folder, subfolders, names in os.walk(root, followlinks=True):  # a checkout links three of its packages
        subfolders[:] = [name for name in subfolders if name != "__pycache__"]
        yield from (Path(folder, name) for name in names if name.endswith(".py") or not name.startswith("."))


def _checksum(data: bytes) -> str:
    return "sha256=" + base64.urlsafe_b64encode(hashlib.sha256(data).digest()).decode().rstrip("=")


def _normalized(name: str) -> str:
    return re.sub(r"[-_.]+", "-", name).lower()
