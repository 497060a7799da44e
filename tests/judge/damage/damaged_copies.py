"""Damaged copies of a healthy run."""

import shutil
from collections.abc import Iterator
from pathlib import Path


def copies(run: Path) -> Iterator[Path]:
    """Yield a fresh copy of the run each time."""
    copy = run.with_name("damaged")
    while True:
        shutil.rmtree(copy, ignore_errors=True)
        yield shutil.copytree(run, copy, ignore=shutil.ignore_patterns("nodes", "report.html"))
