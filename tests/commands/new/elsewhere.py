"""What `swarmproof new` writes, in a folder that knows nothing of this repository."""

import os
import subprocess
from pathlib import Path
from typing import NamedTuple

from tests.support.programs import module

DEADLINE_S = 200.0


class Written(NamedTuple):
    """`main`: a file, and a line that it has."""

    kind: str
    folder: Path
    files: set[str]
    main: tuple[str, str]


_EXPECTED = {
    "protocol": (
        "device_lines",
        {
            *("device_lines_codec.py", "device_lines_user.py", "device_lines_server.py", "locustfile.py", "plan.toml"),
            *("test_device_lines_codec.py", "test_device_lines_server.py", "test_device_lines_plan.py", "pytest.ini"),
        },
        ("device_lines_codec.py", "class DeviceLinesCodec:"),
    ),
    "store": (
        "session_cache",
        {
            *("locustfile.py", "session_cache_client.py", "session_cache_server.py", "plan.toml", "pytest.ini"),
            *("test_session_cache_store.py", "test_session_cache_plan.py"),
        },
        ("locustfile.py", "class SessionCache(StoreUser):"),
    ),
}


def write_new(kind: str, parent: Path) -> Written:
    name, files, main = _EXPECTED[kind]
    done = run("swarmproof.commands.cli", "new", kind, name, directory=parent)
    assert (done.returncode, done.stderr) == (0, "")
    assert all(file in done.stdout for file in files)
    return Written(kind, parent / name, files, main)


def run(name: str, *arguments: str, directory: Path) -> subprocess.CompletedProcess[str]:
    """With the installed packages only: without this repository on the path."""
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    return module(name).run(*arguments, cwd=directory, env=environment, timeout=DEADLINE_S)
