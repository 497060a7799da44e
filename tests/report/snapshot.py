"""Compares wording with a file in `snapshots/`. UPDATE_SNAPSHOTS=1 rewrites the files; review their diff."""

import os
from collections.abc import Iterable
from pathlib import Path


def assert_snapshot(name: str, lines: Iterable[str]) -> None:
    path = Path(__file__).with_name("snapshots") / f"{name}.txt"
    text = "".join(f"{line}\n" for line in lines)
    if os.environ.get("UPDATE_SNAPSHOTS") == "1":
        path.write_text(text, encoding="utf-8")
    assert text == path.read_text(encoding="utf-8"), "if the change is intended, rerun with UPDATE_SNAPSHOTS=1"
