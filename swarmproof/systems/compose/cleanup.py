"""Removes what a run has created, and nothing else. After a SIGKILL the guard runs it as a program."""

import os
import re
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import Final

import psutil

from swarmproof.systems.compose.engine import Engine, EngineError

RUN_LABEL: Final = "swarmproof.run"
OWNER_LABEL: Final = "swarmproof.owner"
#: The engine completes requests whose client was killed, so objects can appear after the first pass.
QUIET_S: Final = 2.0
_WITHIN_S: Final = 50.0
_AGAIN_S: Final = 0.1
_BUILD_STEP: Final = re.compile(r"^ ---> (Running in )?([0-9a-f]{12})\s*$", re.MULTILINE)


def labels_for(project: str) -> dict[str, str]:
    return {RUN_LABEL: project, OWNER_LABEL: f"{_pid_scope()} {os.getpid()}"}


def remove_project(engine: Engine, project: str, quiet_s: float = 0.0) -> None:
    """Errors: EngineError if something remains."""
    seen_at = began = time.monotonic()
    while (paths := list(_labelled(engine, f"{RUN_LABEL}={project}"))) or time.monotonic() - seen_at < quiet_s:
        containers = [path for path in paths if path.startswith("/containers/")]
        with ThreadPoolExecutor(8) as pool:
            problems = [text for text in pool.map(lambda path: _remove(engine, path), containers or paths) if text]
        if paths:
            seen_at = time.monotonic()
        if seen_at - began > _WITHIN_S:
            raise EngineError(f"cannot remove all that has the label {RUN_LABEL}={project}: {[*problems, *paths][0]}")
        if problems or not paths:
            time.sleep(_AGAIN_S)


def remove_build_steps(engine: Engine, log: Path, since: float) -> None:
    """Without BuildKit, each step of a build leaves an unlabelled image, and a failed one also a container."""
    steps = _BUILD_STEP.findall(log.read_text("utf-8", "replace")) if log.exists() else []
    for is_container, name in reversed(dict.fromkeys(steps)):
        path = f"/{'containers' if is_container else 'images'}/{name}"
        with suppress(EngineError, ValueError):
            found = engine.call("GET", f"{path}/json")
            is_named = found.get("RepoTags") or found.get("RepoDigests")
            if not is_named and datetime.fromisoformat(found["Created"]).timestamp() >= since:  # else it is cached
                engine.call("DELETE", path, force=bool(is_container), v=True, noprune=True)


def remove_abandoned(engine: Engine) -> None:
    """Remove the projects of runs that died together with their guard, as in a power failure."""
    owners = {labels[RUN_LABEL]: labels.get(OWNER_LABEL, "") for labels in _labelled(engine, RUN_LABEL).values()}
    for project, owner in owners.items():
        scope, _, pid = owner.rpartition(" ")
        if scope == _pid_scope() and pid.isdecimal() and not psutil.pid_exists(int(pid)):
            with suppress(EngineError):
                remove_project(engine, project)


def _pid_scope() -> str:
    """Runs in other containers may share the engine, and their process ids mean nothing here."""
    namespace = ""
    with suppress(OSError):
        namespace = os.readlink("/proc/self/ns/pid")
    return f"{socket.gethostname()} {os.getuid()} {namespace}"


def _labelled(engine: Engine, label: str) -> dict[str, dict[str, str]]:
    """API path -> labels."""
    wanted = {"label": [label]}
    found = {
        f"/containers/{one['Id']}": one for one in engine.call("GET", "/containers/json", all=True, filters=wanted)
    }
    found |= {f"/networks/{one['Id']}": one for one in engine.call("GET", "/networks", filters=wanted)}
    found |= {f"/volumes/{one['Name']}": one for one in engine.call("GET", "/volumes", filters=wanted)["Volumes"] or ()}
    found |= {f"/images/{one['Id']}": one for one in engine.call("GET", "/images/json", filters=wanted)}
    return {path: one["Labels"] for path, one in found.items()}


def _remove(engine: Engine, path: str) -> str:
    if path.startswith("/containers/"):
        with suppress(EngineError):  # with cgroups v1, a frozen process cannot die
            engine.call("POST", f"{path}/unpause")
    try:
        engine.call("DELETE", path, force=True, v=True, noprune=True)  # an image's parent may be the user's
    except EngineError as error:
        return str(error)
    return ""


if __name__ == "__main__":
    remove_project(Engine(sys.argv[1]), sys.argv[2], QUIET_S)
    remove_build_steps(Engine(sys.argv[1]), Path(sys.argv[3]), float(sys.argv[4]))
