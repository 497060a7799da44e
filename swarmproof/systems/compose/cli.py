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

from swarmproof.core.redaction import redact, remember

USUAL_NAMES: Final = ("compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml")
MIN_VERSION: Final = (2, 24)
_WITHIN_S: Final = 60.0
_ASSIGNED: Final = re.compile(r"^[ \t]*(?:export +)?(\w+) *[=:]", re.MULTILINE)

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
    arguments = [*(f"--profile={one}" for one in profiles), "config", "--format=json", "--", *services]
    try:
        return _config(folder, files, env or {}, arguments)
    except ValueError as error:
        if "project name" not in str(error):
            raise
    return _config(folder, files, env or {}, ["--project-name=swarmproof", *arguments])  # its folder gives no name


def read_whole_model(folder: Path, files: Sequence[str], env: Mapping[str, str]) -> Model:
    """With all profiles, and under the project's real name. Errors: ValueError."""
    arguments = ["--profile=*", "config", "--format=json"]
    with suppress(ValueError):  # an unused service may lack its `env_file`, but older versions lack this option
        return _config(folder, files, env, [*arguments, "--no-consistency", "--no-env-resolution"])
    return _config(folder, files, env, arguments)


def _config(folder: Path, files: Sequence[str], env: Mapping[str, str], arguments: Sequence[str]) -> Model:
    for file in files:
        if not (folder / file).is_file():
            raise ValueError(f"there is no compose file {folder / file}")
    if not files and not any((folder / name).is_file() for name in USUAL_NAMES):  # Compose would search the parents
        raise ValueError(f"there is no compose.yaml or docker-compose.yml in {folder.absolute()}; name one as `file`")
    command = [*find_compose(), *(f"--file={(folder / file).absolute()}" for file in files), *arguments]
    try:
        done = _run(command, cwd=folder, env={**os.environ, **env})
    except (OSError, subprocess.SubprocessError) as error:
        raise ValueError(f"cannot run Docker Compose: {error}") from error
    return _parsed(done)


def _parsed(done: subprocess.CompletedProcess[str]) -> Model:
    if done.returncode != 0:
        lines = [line for line in redact(done.stderr).splitlines() if line.strip() and "level=warning" not in line]
        raise ValueError(f"Docker Compose rejects the file: {' '.join(lines[-5:])[:600]}")
    return dict(json.loads(done.stdout))


def read_variables(folder: Path, env: Mapping[str, str], model: Model) -> dict[str, str]:
    """The variables from which `secrets` and `configs` take their values. Compose is asked, since it reads `.env`.

    The credentials in `.env` are remembered too: the model has their values, but no longer their names.
    """
    entries = [entry for section in ("configs", "secrets") for entry in model.get(section, {}).values()]
    names = wanted = [entry["environment"] for entry in entries if entry.get("environment")]
    with suppress(OSError):
        names = wanted + _ASSIGNED.findall((folder / ".env").read_text("utf-8-sig", "replace"))
    if not names:
        return {}
    probe = json.dumps({"services": {"probe": {"image": "unused", "environment": dict.fromkeys(names)}}})
    options = ["--project-name=swarmproof", f"--project-directory={folder}", "--file=-", "config", "--format=json"]
    done = _run([*find_compose(), *options], probe, cwd=folder, env={**os.environ, **env})
    found = _parsed(done)["services"]["probe"].get("environment", {})
    values = {name: literal(value) for name, value in found.items() if value}
    remember({"env": values})
    return {name: values[name] for name in wanted if name in values}


def literal(text: str) -> str:
    """A text of the model, in which each `$` is doubled."""
    return text.replace("$$", "$")


def _run(command: Sequence[str], text: str = "", **more: Any) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        command, input=text, capture_output=True, errors="replace", timeout=_WITHIN_S, check=False, **more
    )
