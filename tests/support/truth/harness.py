"""Writes the tables of plans, and reads the files of test servers."""

import contextlib
import json
import os
from pathlib import Path
from typing import Any

DEADLINE_S = 120.0


def json_lines(path: Path) -> list[dict[str, Any]]:
    return [json.loads(line) for line in path.read_text().split("\n")[:-1]] if path.exists() else []


def table(header: str, **keys: Any) -> str:
    return "\n".join(
        [header, *(f"{key.rstrip('_')} = {json.dumps(value)}" for key, value in keys.items() if value), ""]
    )


def signal_server(folder: Path, number: int) -> None:
    """Signal the server that has written its pid into `folder`, unless it has ended."""
    with contextlib.suppress(ProcessLookupError):
        os.kill(int((folder / "pid").read_text()), number)
