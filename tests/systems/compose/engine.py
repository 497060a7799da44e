"""The private Docker engine of .ci/with-engine. Tests never use any other."""

import os
import subprocess
from pathlib import Path

import pytest

#: Options of `wait_until`: a busy engine is slow, and each call of `docker` costs CPU time.
SLOWLY = {"deadline_s": 150, "poll_s": 0.3}


def require_engine() -> Path:
    """The engine's directory. Skips the test (fails it in CI) unless the wrapper started this process."""
    if "PRIVATE_ENGINE" not in os.environ or os.environ.get("DOCKER_HOST") != "unix:///run/engine.sock":
        refuse = pytest.fail if os.environ.get("CI") else pytest.skip
        refuse("container tests need a private engine: run .ci/containers")
    return Path(os.environ["PRIVATE_ENGINE"])


def docker(*arguments: str | Path, **options) -> str:
    """The output of a command that must succeed. ``options`` go to `subprocess.run`."""
    require_engine()
    done = subprocess.run(["docker", *arguments], capture_output=True, text=True, check=False, **options)
    assert done.returncode == 0, f"docker {arguments}:\n{done.stdout[-4000:]}{done.stderr[-4000:]}"
    return done.stdout.strip()


def inventory() -> dict[str, list[str]]:
    """The names of the engine's containers, networks and volumes."""
    return {
        "containers": sorted(docker("ps", "--all", "--format={{.Names}}").split()),
        "networks": sorted(docker("network", "ls", "--filter=type=custom", "--format={{.Name}}").split()),
        "volumes": sorted(docker("volume", "ls", "--quiet").split()),
    }
