"""Reads the rows of a file with given contents."""

from pathlib import Path
from typing import Any

from swarmproof import Feed


def rows(folder: Path, data: str | bytes, name: str = "accounts.csv", **said: Any) -> list[dict[str, Any]]:
    path = folder / name
    path.write_bytes(data if isinstance(data, bytes) else data.encode())
    return list(Feed(path, **said))
