"""Run as a script: hold a pipe from the supervisor; when it closes, kill what the supervisor left behind.

    python -I -S watchdog.py < pipe

The supervisor writes JSON lines: ["+tree", [PID, STARTED]] and ["+path", PATH], and the same with "-" to take it back.
["+command", [COMMAND, FOLDER]] is for `sh` to do in the end.
End of file means that the supervisor is gone, however it went: a SIGKILL closes pipes too. Then every registered keeper
is told to end what is below it, and every registered path is removed. Where there are no keepers PID is a program, and
its process group is killed. A supervisor that ended well has taken everything back before; nothing is to do.
"""

import contextlib
import json
import os
import shutil
import signal
import sys
import time
from pathlib import Path

GONE_WITHIN_S = 2.0  # a group that forks while it is killed is killed again until this much has passed
AGAIN_AFTER_S = 0.02
COMMAND_WITHIN_S = 60.0
_CLOSED_WITHIN_S = 10.0
HAS_KEEPERS = sys.platform.startswith("linux")

Root = tuple[int, int]


def lives(root: Root) -> bool:
    """Whether the process is there, and not another one that was given its number."""
    pid, started = root
    try:
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        return False
    return fields[0] != "Z" and int(fields[19]) == started


def end(root: Root) -> bool:
    """Tell a keeper to end, or kill a group; whether there was one."""
    pid, _ = root
    try:
        if not HAS_KEEPERS:
            os.killpg(pid, signal.SIGKILL)
            return True
        if lives(root):
            os.kill(pid, signal.SIGCONT)
            os.kill(pid, signal.SIGTERM)
            return True
    except ProcessLookupError, PermissionError:
        pass
    return False


def end_trees(roots: set[Root]) -> None:
    """End every tree until the kernel knows none of them, or GONE_WITHIN_S has passed."""
    deadline = time.monotonic() + GONE_WITHIN_S
    while (roots := {root for root in roots if end(root)}) and time.monotonic() < deadline:
        time.sleep(AGAIN_AFTER_S)


def run(command: str, folder: str) -> None:
    """Heal what the plan's own commands did to a system that is not ours."""
    import subprocess

    with contextlib.suppress(OSError, subprocess.TimeoutExpired):
        subprocess.run(["sh", "-c", command], cwd=folder, timeout=COMMAND_WITHIN_S, check=False)


def remove_paths(paths: set[str]) -> None:
    for path in paths:
        if os.path.isdir(path) and not os.path.islink(path):
            shutil.rmtree(path, ignore_errors=True)
        else:
            with contextlib.suppress(OSError):
                os.unlink(path)


def _remove_when_closed(paths: set[str]) -> None:
    """Windows is ending the processes, and does not delete the files that they still have open."""
    deadline = time.monotonic() + _CLOSED_WITHIN_S
    while any(map(os.path.lexists, paths)) and time.monotonic() < deadline:
        remove_paths(paths)
        time.sleep(AGAIN_AFTER_S)


def main() -> None:
    for number in signal.Signals:
        if number.name in ("SIGINT", "SIGTERM", "SIGHUP"):
            signal.signal(number, signal.SIG_IGN)  # only the end of the pipe ends the watch
    trees: set[Root] = set()
    paths: set[str] = set()
    commands: list[list[str]] = []
    for line in sys.stdin:
        try:
            verb, subject = json.loads(line)
        except ValueError:
            continue  # half a line: the writer died inside it
        if verb == "+tree":
            trees.add(tuple(subject))
        elif verb == "-tree":
            trees.discard(tuple(subject))
        elif verb == "+command":
            commands.append(subject)
        elif verb == "-command" and subject in commands:
            commands.remove(subject)
        elif verb == "+path":
            paths.add(subject)
        elif verb == "-path":
            paths.discard(subject)
    if sys.platform == "win32":
        _remove_when_closed(paths)
        return
    end_trees(trees)
    for command, folder in commands:
        run(command, folder)
    remove_paths(paths)


if __name__ == "__main__":
    main()
