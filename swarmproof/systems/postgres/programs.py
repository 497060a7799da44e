"""PostgreSQL's own programs: where they are, and how old."""

import functools
import re
import shutil
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

from swarmproof.targets.runtime.errors import TargetNotStarted
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.programs import ServerPrograms, user_of
from swarmproof.targets.runtime.versions import require_version

SERVER: Final = "postgres"
NEEDED: Final = (SERVER, "initdb", "pg_basebackup", "pg_rewind")
# Where distributions keep them, with the version in the path; they are not in PATH there.
FOLDERS: Final = ("/usr/lib/postgresql/*/bin", "/usr/pgsql-*/bin", "/opt/homebrew/opt/postgresql@*/bin")
OLDEST: Final = 13  # the first whose replicas take another primary without a restart
VERSION: Final = re.compile(r"\(PostgreSQL\) (\d+)(\S*)")


@functools.cache
def find_postgres() -> Path:
    """The folder of its programs. Errors: TargetNotStarted when they are missing or too old."""
    folder = _folder()
    if folder is None:
        raise TargetNotStarted(
            "cannot start postgres: its programs are not installed; install the package postgresql "
            "(Debian, Ubuntu: apt-get install postgresql)"
        )
    require_version("postgres", folder / SERVER, VERSION, "PostgreSQL", OLDEST)
    return folder


class Programs(ServerPrograms):
    """Those of PostgreSQL."""

    # `... LOG:  unrecognized configuration parameter "x" in file "..." line 9`, `pg_rewind: error: ...`
    said = re.compile(r"(?:LOG|FATAL|DETAIL|error): +(?! |configuration file)(.+?)(?: in file \".*\" line \d+)?$", re.M)

    def __init__(self, guard: Guard, env: Mapping[str, str], withheld: Sequence[str] = ()) -> None:
        super().__init__(guard, find_postgres(), user_of("postgres"), env, withheld)


def _folder() -> Path | None:
    """Of those in PATH, else of the newest version that is installed."""
    in_path = shutil.which(SERVER)
    candidates = [Path(in_path).resolve().parent] if in_path else []
    installed = [folder for pattern in FOLDERS for folder in Path("/").glob(pattern.lstrip("/"))]
    candidates += sorted(installed, key=lambda folder: [int(n) for n in re.findall(r"\d+", str(folder))], reverse=True)
    return next((folder for folder in candidates if all((folder / name).exists() for name in NEEDED)), None)
