"""The built-in plans for ZooKeeper, shortened: a server that stood still answers with old values, unless it syncs."""

from pathlib import Path

import pytest

from tests.end_to_end.shorter import run_shorter
from tests.support.components import require_zookeeper

# With a count, the last pause ends well before the load does, and its recovery can be seen.
SHORTER = {'run_time = "25s"': "", 'at = "5s"': 'at = "4s"', 'every = "3s"': 'every = "2s"\ncount = 4'}


@pytest.mark.slow
@pytest.mark.stores
@pytest.mark.timeout(300)
def test_only_reads_that_follow_a_sync_are_linearizable(tmp_path: Path) -> None:
    require_zookeeper()
    plain, synced = run_shorter(("zookeeper-reads", "zookeeper-sync-reads"), SHORTER, tmp_path).values()
    assert (plain.returncode, synced.returncode) == (1, 0), plain.stdout + synced.stdout
    assert "`sync before each read` is best effort" in plain.stdout
    assert "verdict VALID   the store behaved like a single copy" in synced.stdout
