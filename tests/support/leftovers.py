"""Finds every process that a command under test started, whatever it is called and whoever adopted it.

The command gets a mark in its environment, which all its descendants inherit; /proc shows the environment of each.
"""

from pathlib import Path

from tests.support.processes import wait_until

MARK = "SWARMPROOF_TEST_MARK"


def processes_with(mark: str) -> list[str]:
    """`pid state command` of every living process with the mark (zombies have ended)."""
    found = []
    for folder in Path("/proc").glob("[0-9]*"):
        try:
            if f"{MARK}={mark}".encode() not in (folder / "environ").read_bytes().split(b"\0"):
                continue
            state = (folder / "stat").read_text().rpartition(")")[2].split()[0]
            command = (folder / "cmdline").read_bytes().replace(b"\0", b" ").decode()
        except OSError:
            continue
        if state != "Z":
            found.append(f"{folder.name} {state} {command}")
    return found


def await_nothing_left(mark: str, deadline_s: float = 20.0) -> None:
    wait_until(lambda: not processes_with(mark), f"no process left, but: {processes_with(mark)}", deadline_s)
