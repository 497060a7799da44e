"""Images for the private cluster. `local/busybox:1` is always there.

`python -m tests.systems.kubernetes.images python swarmproof` makes them outside pytest.
"""

import fcntl
import hashlib
import importlib.resources
import json
import platform
import subprocess
import sys
import sysconfig
import tarfile
import tempfile
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path

from swarmproof.systems.kubernetes.agent.container import DEFAULT_IMAGE
from tests.support.image_files import Root, python_files
from tests.systems.kubernetes.cluster import require_cluster

BUSYBOX = "local/busybox:1"
REPOSITORY = Path(__file__).parents[3]
_PACKAGES = Path(sysconfig.get_path("purelib"))
_SITE = f"/usr/local/lib/python{sysconfig.get_python_version()}/site-packages"
_UNUSED = (
    "mypy*",
    "*__mypyc*",
    "playwright*",
    "grpc_tools",
    "hypothesis*",
    "kubernetes*",
    "pip*",
    "__editable__*",
    "ruff*",
)
_SCRIPT = "#!/bin/python3\nimport sys\nfrom {} import {}\nsys.exit({}())\n"
_PROGRAMS = {
    "swarmproof": ("swarmproof.__main__", "main"),
    "locust": ("locust.main", "main"),
    "gunicorn": ("gunicorn.app.wsgiapp", "run"),
}


def _cached(digest: str, write: Callable[[Path], None]) -> Path:
    """A layer's archive, whose checksum lies beside it."""
    file = require_cluster() / "layers" / f"{digest}.tar"
    file.parent.mkdir(exist_ok=True)
    with file.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not file.with_suffix(".sha256").exists():
            write(file)
            with file.open("rb") as content:
                file.with_suffix(".sha256").write_text(hashlib.file_digest(content, "sha256").hexdigest())
    return file


def root_layer(programs: Iterable[str | Path] = (), files: Iterable[Path] = (), texts: Mapping | None = None) -> Path:
    root = Root(require_cluster() / "bin/busybox", programs, files, texts)
    return _cached(root.digest(None), root.write)


def copy_layer(copies: Mapping[str, Path]) -> Path:
    """Files and folders by their paths in the image. Bytecode is included, which shortens each pod's start."""
    files = sorted(file for source in copies.values() for file in (source, *source.rglob("*")) if file.is_file())
    recipe = (copies, [(str(file), file.stat().st_mtime) for file in files if file.suffix != ".pyc"])

    def write(file: Path) -> None:
        with tarfile.open(file, "w", dereference=True) as archive:
            for path, source in copies.items():
                archive.add(source, path.lstrip("/"))

    return _cached(hashlib.sha256(repr(recipe).encode()).hexdigest(), write)


def make_image(name: str, layers: Iterable[Path], env: Iterable[str] = (), **settings) -> str:
    """Import an image, unless it is up to date. `settings` are configuration keys such as Cmd or User."""
    layers = list(layers)
    config = {
        "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()],
        "os": "linux",
        "config": {"Env": ["PATH=/usr/local/bin:/bin", "LANG=C.UTF-8", *env], "Cmd": ["sh"], **settings},
        "rootfs": {
            "type": "layers",
            "diff_ids": [f"sha256:{one.with_suffix('.sha256').read_text()}" for one in layers],
        },
    }
    imported = Path("/run/k/images", hashlib.sha256(name.encode()).hexdigest())
    if imported.exists() and json.loads(imported.read_text()) == config:
        return name
    manifest = [{"Config": "config.json", "RepoTags": [name], "Layers": [layer.name for layer in layers]}]
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "config.json").write_text(json.dumps(config))
        Path(folder, "manifest.json").write_text(json.dumps(manifest))
        pack = [
            "tar",
            "c",
            "-C",
            folder,
            "manifest.json",
            "config.json",
            "-C",
            layers[0].parent,
            *manifest[0]["Layers"],
        ]
        with subprocess.Popen(pack, stdout=subprocess.PIPE) as archive:
            command = ["ctr", "--namespace=k8s.io", "images", "import", "-"]
            subprocess.run(command, stdin=archive.stdout, stdout=subprocess.DEVNULL, check=True)
    imported.parent.mkdir(exist_ok=True)
    imported.write_text(json.dumps(config))
    return name


def python_layer() -> Path:
    scripts = {
        f"/usr/local/bin/{name}": _SCRIPT.format(module, call, call) for name, (module, call) in _PROGRAMS.items()
    }
    return root_layer(*python_files(), scripts)


def packages_layer(*patterns: str) -> Path:
    """The installed packages that match, for an image with the variable `PYTHONPATH`."""
    entries = {entry for pattern in patterns for entry in _PACKAGES.glob(pattern) if not any(map(entry.match, _UNUSED))}
    return copy_layer({f"{_SITE}/{entry.name}": entry for entry in sorted(entries)})


PYTHONPATH = f"PYTHONPATH={_SITE}"


def python() -> str:
    """It also stands in for the image that a cluster would pull for agents and relays."""
    make_image(DEFAULT_IMAGE, [python_layer()])
    return make_image("local/python:1", [python_layer()])


def swarmproof(name: str = "local/swarmproof:1") -> str:
    """The swarmproof under test and its environment's packages."""
    source = copy_layer({f"{_SITE}/swarmproof": Path(str(importlib.resources.files("swarmproof")))})
    return make_image(name, [python_layer(), packages_layer("*"), source], [PYTHONPATH], User="65534")


if __name__ == "__main__":
    for wanted in sys.argv[1:]:
        print({"python": python, "swarmproof": swarmproof}[wanted]())
