"""A real database on a disk that loses its power: SQLite keeps what its settings promise."""

import sqlite3
import subprocess
import sys
from pathlib import Path

import pytest

from swarmproof.targets.fuse.disk import Disk
from tests.support.processes import wait_until

ROWS = 30
# Adds a row in each transaction, and says its number when that is committed.
WRITER = """
import itertools, sqlite3, sys
database = sqlite3.connect(sys.argv[1], isolation_level=None)
database.execute(f"PRAGMA journal_mode={sys.argv[2]}")
database.execute(f"PRAGMA synchronous={sys.argv[3]}")
database.execute("CREATE TABLE rows (number INTEGER PRIMARY KEY, content BLOB)")
for number in itertools.count(1):
    database.execute("INSERT INTO rows VALUES (?, ?)", (number, bytes(700)))
    print(number, flush=True)
"""


@pytest.mark.further(keep=1)
@pytest.mark.parametrize(
    ("journal", "synchronous", "keeps"),
    [("WAL", "FULL", True), ("DELETE", "EXTRA", True), ("WAL", "NORMAL", False)],
)
def test_a_database_keeps_what_it_has_synced(
    journal: str, synchronous: str, keeps: bool, disk: Disk, tmp_path: Path
) -> None:
    path, said = disk.mount_point / "database", tmp_path / "said"
    with said.open("wb") as output:
        command = [sys.executable, "-c", WRITER, str(path), journal, synchronous]
        writer = subprocess.Popen(command, stdout=output)
    wait_until(lambda: len(said.read_text().split()) > ROWS, "some rows")
    writer.kill()
    writer.wait()
    disk.cut(seed=1, torn=keeps)
    committed = len(said.read_text().splitlines())
    database = sqlite3.connect(path)
    try:
        assert database.execute("PRAGMA integrity_check").fetchone() == ("ok",)
        tables = database.execute("SELECT count(*) FROM sqlite_master").fetchone()[0]
        left = database.execute("SELECT count(*) FROM rows").fetchone()[0] if tables else 0
    finally:
        database.close()
    assert (left >= committed) == keeps, f"{left} of {committed} rows are left"
