"""The sidecars' program, and an image for it made of this machine's Python, so that nothing has to be pulled."""

import io
import json
import os
import re
import subprocess
import sys
import tarfile
from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from swarmproof.systems.compose.engine import Engine
from swarmproof.targets.network.remote_program import LOADER, PYTHON_FLAGS, sources_of
from swarmproof.targets.runtime.errors import TargetError

IMAGE_VARIABLE: Final = "SWARMPROOF_SIDECAR_IMAGE"
ADVICE: Final = f"set {IMAGE_VARIABLE} to a local image with Python 3.11 or later, such as python:3-slim"
_WITHIN_S: Final = 60.0
MODULES: Final = (
    "swarmproof.targets.network.packets",
    "swarmproof.targets.network.impairing",
    "swarmproof.targets.network.interception",
    "swarmproof.systems.compose.network.filters",
    "swarmproof.systems.compose.network.tap",
    "swarmproof.systems.compose.network.agent",
)
_LIST_FILES: Final = """\
import encodings.ascii, encodings.idna
specs = [module.__spec__ for module in list(sys.modules.values())]
print(json.dumps([getattr(spec, key, None) for spec in specs for key in ("origin", "cached")]))
"""
ARGUMENTS: Final = (*PYTHON_FLAGS, LOADER + "module.main()")


class Interpreter(NamedTuple):
    """A root file system as a tar archive, and how to run the Python in it."""

    archive: bytes
    program: str
    library_path: str


def provide(engine: Engine, labels: Mapping[str, str]) -> dict[str, Any]:
    """The options that create a container with Python as its entry point. Errors: TargetError."""
    if name := os.environ.get(IMAGE_VARIABLE):
        if not engine.has_image(name):
            raise TargetError(f"{IMAGE_VARIABLE} names the image {name}, which the engine does not have; pull it")
        return {"Image": name, "Entrypoint": ["python3"], "Labels": dict(labels)}
    python = pack_interpreter()
    changes = "LABEL " + " ".join(f"{key}={json.dumps(value)}" for key, value in labels.items())
    with engine.open("POST", "/images/create", python.archive, fromSrc="-", changes=changes) as response:
        result = json.loads(response.read().splitlines()[-1])
    if "error" in result:
        raise TargetError(f"cannot import the sidecar image for network faults: {result['error']}; {ADVICE}")
    environment = [f"LD_LIBRARY_PATH={python.library_path}"]
    return {"Image": result["status"], "Entrypoint": [python.program], "Env": environment, "Labels": dict(labels)}


def sources() -> list[tuple[str, str]]:
    return sources_of(MODULES)


def pack_interpreter() -> Interpreter:
    """The interpreter with only the modules and libraries that the sidecar loads. Errors: TargetError."""
    if not sys.platform.startswith("linux"):
        raise TargetError(f"the sidecar image for network faults can only be built on Linux; {ADVICE}")
    program = os.path.realpath(getattr(sys, "_base_executable", sys.executable))
    archive = io.BytesIO()
    try:
        listed = json.loads(_output([program, *PYTHON_FLAGS, LOADER + _LIST_FILES], json.dumps(sources())))
        modules = {path for path in listed if path and os.path.isfile(path)}
        linked = _output(["ldd", program, *(path for path in modules if path.endswith(".so"))])
        libraries = {os.path.normpath(path) for path in re.findall(r"(?m)(?:=> |^\t)(/[^=\n]*) \(0x", linked)}
        with tarfile.open(fileobj=archive, mode="w", dereference=True) as tar:
            for path in sorted({program, *modules, *libraries}):
                tar.add(path, filter=_owned_by_root)
    except (OSError, ValueError, subprocess.TimeoutExpired) as error:
        raise TargetError(f"cannot build the sidecar image for network faults: {error}; {ADVICE}") from error
    return Interpreter(archive.getvalue(), program, ":".join(sorted({os.path.dirname(path) for path in libraries})))


def _output(command: list[str], text: str = "") -> str:
    return subprocess.run(command, input=text, capture_output=True, text=True, timeout=_WITHIN_S, check=False).stdout


def _owned_by_root(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    entry.uid, entry.gid, entry.mode = 0, 0, 0o755
    return entry
