"""Whether a web UI answers, and whether its run has finished."""

import socket
from pathlib import Path

from swarmproof.records.run_directory import RunDirectory


def answers(port: int) -> bool:
    with socket.socket() as sock:
        return sock.connect_ex(("127.0.0.1", port)) == 0


def finished(root: Path) -> list[RunDirectory]:
    """The runs that have been written to their end."""
    runs = [RunDirectory(entry) for entry in root.iterdir() if entry.is_dir() and not entry.is_symlink()]
    return [run for run in runs if "end_ns" in (run.read_json("run.json") or {}).get("load", {})]
