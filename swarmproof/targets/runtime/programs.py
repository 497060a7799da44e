"""The programs of a database that refuses to run as root: each becomes a user of its own, who must get at the data."""

import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import ClassVar, Final

from swarmproof.core.redaction.logs import quote_output
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.process import TAIL_LINES, ChildProcess
from swarmproof.targets.runtime.sockets.unix_sockets import refuses_sockets

# Of what one of them says.
LINES: Final = 40


def user_of(package: str) -> str | None:
    """Whom the distribution's package has made for its server, or `nobody`; None for ourselves, unless we are root."""
    import pwd

    if os.geteuid() != 0:
        return None
    try:
        return pwd.getpwnam(package).pw_name
    except KeyError:
        return "nobody"


def can_enter(folder: Path, user: str | None) -> bool:
    """Whether that user gets into `folder`: the home of root is closed to all others."""
    import pwd

    if user is None:
        return True
    account = pwd.getpwnam(user)
    found = subprocess.run(
        ["/bin/sh", "-c", 'test -x "$0"', folder],
        user=account.pw_uid,
        group=account.pw_gid,
        extra_groups=[],
        cwd="/",
        check=False,
    )
    return found.returncode == 0


class ServerPrograms:
    """Runs them for the nodes of one cluster, each into that node's log. What we die of ends them, too."""

    #: What is worth telling of their output, if one of them fails; else it is the last line.
    said: ClassVar[re.Pattern[str]]
    #: How far from the end that may stand.
    lines_of_error: ClassVar[int] = TAIL_LINES

    def __init__(
        self, guard: Guard, folder: Path, user: str | None, env: Mapping[str, str], withheld: Sequence[str] = ()
    ) -> None:
        self.folder = folder
        self.user = user
        self.env = {"LC_ALL": "C", **env}
        self._withheld = withheld
        self._guard = guard
        self._running: set[ChildProcess] = set()
        self._ends = 0

    def run(self, directory: Path, command: Sequence[str | Path], within_s: float) -> str:
        """What one of them, or another program, says as the server's user. Errors: TargetError with that."""
        name = Path(command[0]).name
        program = shutil.which(name, path=f"{self.folder}:{os.environ.get('PATH', os.defpath)}") or name
        words = [program, *map(str, command[1:])]
        process = ChildProcess(
            name, words, directory=directory, guard=self._guard, env=self.env, withheld=self._withheld, user=self.user
        )
        ends = self._ends
        process.start()
        self._running.add(process)
        if self._ends != ends:  # while it was being started
            process.kill()
        try:
            has_ended = process.wait_for_exit(within_s)
        finally:  # also after Ctrl-C: it would go on writing while its files are removed
            process.kill()
            self._running.discard(process)
        if not has_ended:
            raise TargetError(f"{name} did not end within {within_s:g} s ({process.log_path})")
        if process.exit_code:
            lines = process.last_lines(self.lines_of_error)
            said = self.said.findall("\n".join(lines)) or lines[-1:]
            raise TargetError(f"{name} {process.describe_end()}: {quote_output('; '.join(said)) or 'no output'}")
        return "\n".join(process.last_lines(LINES))

    def end(self) -> None:
        """Kill what runs at the moment."""
        self._ends += 1
        for process in list(self._running):
            process.kill()

    def give(self, path: Path) -> None:
        """Make the server's user the owner of `path`."""
        import pwd

        if self.user is not None:
            shutil.chown(path, self.user, pwd.getpwnam(self.user).pw_gid)

    def write(self, path: Path, text: str) -> None:
        path.write_text(text)
        self.give(path)

    def folder_for_data(self, nodes_dir: Path, kind: str) -> Path:
        """The run directory, or a temporary one if the server's user cannot enter it or create a socket there."""
        nodes_dir = nodes_dir.resolve()
        nodes_dir.mkdir(parents=True, exist_ok=True)
        if can_enter(nodes_dir, self.user) and not refuses_sockets(nodes_dir):
            return nodes_dir
        folder = Path(tempfile.mkdtemp(prefix=f"swarmproof-{kind}-"))
        self._guard.protect(folder)
        self.give(folder)
        return folder

    def make_data_dir(self, data_dir: Path) -> None:
        """For that user alone."""
        self._guard.protect(data_dir)
        home = data_dir.parent
        home.mkdir(parents=True, exist_ok=True)
        if self.user is not None:  # who could not pass it after a strict umask
            home.chmod(home.stat().st_mode | 0o111)
        data_dir.mkdir(mode=0o700)
        self.give(data_dir)
