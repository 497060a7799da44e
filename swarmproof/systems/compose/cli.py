"""Finds Docker Compose, and has it resolve the user's files."""

import json
import os
import re
import subprocess
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Any, Final

from swarmproof.redaction import redact

USUAL_NAMES: Final = ("compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml")
MIN_VERSION: Final = (2, 24)
_WITHIN_S: Final = 60.0

#: A compose file or a part of one, as `docker compose config` prints it. It holds secrets.
Model = dict[str, Any]


def find_compose() -> tuple[str, ...]:
    """Its command. Errors: ValueError."""
    return _find(os.environ.get("PATH", ""))


@cache
def _find(_path: str) -> tuple[str, ...]:
    problem = "neither `docker compose` nor `docker-compose` was found"
    for command in (("docker", "compose"), ("docker-compose",)):
        with suppress(OSError, subprocess.SubprocessError):
            done = _run([*command, "version", "--short"])
            if done.returncode == 0:
                found = re.match(r"v?(\d+)\.(\d+)\S*", done.stdout)  # some distributions' builds say "dev"
                if not found or (int(found[1]), int(found[2])) >= MIN_VERSION:
                    return command
                problem = f"`{' '.join(command)}` has version {found[0]}"
    raise ValueError(f"{problem}; install Docker Compose {MIN_VERSION[0]}.{MIN_VERSION[1]} or later")


def read_model(
    folder: Path,
    files: Sequence[str] = (),
    profiles: Sequence[str] = (),
    env: Mapping[str, str] | None = None,
    services: Sequence[str] = (),
) -> Model:
    """With overrides, `include`, `extends` and variables resolved. It needs no engine. Errors: ValueError."""
    for file in files:
        if not (folder / file).is_file():
            raise ValueError(f"there is no compose file {folder / file}")
    if not files and not any((folder / name).is_file() for name in USUAL_NAMES):  # Compose would search the parents
        raise ValueError(f"there is no compose.yaml or docker-compose.yml in {folder.absolute()}; name one as `file`")
    options = [*(f"--file={(folder / file).absolute()}" for file in files), *(f"--profile={one}" for one in profiles)]
    command = [*find_compose(), "--project-name=swarmproof", *options, "config", "--format=json", "--", *services]
    try:
        done = _run(command, cwd=folder, env={**os.environ, **(env or {})})
    except (OSError, subprocess.SubprocessError) as error:
        raise ValueError(f"cannot run Docker Compose: {error}") from error
    if done.returncode != 0:
        lines = [line for line in redact(done.stderr).splitlines() if line.strip() and "level=warning" not in line]
        raise ValueError(f"Docker Compose rejects the file: {' '.join(lines[-5:])[:600]}")
    return dict(json.loads(done.stdout))


def read_variables(folder: Path, env: Mapping[str, str], model: Model) -> dict[str, str]:
    """The variables from which `secrets` take their values. Compose is asked, since it also reads `.env`."""
    names = [entry["environment"] for entry in model.get("secrets", {}).values() if entry.get("environment")]
    if not names:
        return {}
    probe = json.dumps({"services": {"probe": {"image": "unused", "environment": dict.fromkeys(names)}}})
    options = ["--project-name=swarmproof", f"--project-directory={folder}", "--file=-", "config", "--format=json"]
    done = _run([*find_compose(), *options], probe, cwd=folder, env={**os.environ, **env})
    values = json.loads(done.stdout)["services"]["probe"].get("environment", {})
    return {name: literal(value) for name, value in values.items() if value}


def literal(text: str) -> str:
    """A text of the model, in which each `$` is doubled."""
    return text.replace("$$", "$")


def _run(command: Sequence[str], text: str = "", **more: Any) -> "subprocess.CompletedProcess[str]":
    return subprocess.run(
        command, input=text, capture_output=True, errors="replace", timeout=_WITHIN_S, check=False, **more
    )
