"""The built-in plans for Galera, shortened: updates undo each other without any fault, unless a setting prevents it."""

from pathlib import Path

import pytest

from tests.end_to_end.shorter import run_shorter
from tests.support.components import require_galera

pytestmark = pytest.mark.stores


@pytest.mark.slow
@pytest.mark.timeout(300)
def test_updates_undo_each_other_without_any_fault(tmp_path: Path) -> None:
    require_galera()
    shorter = {'run_time = "20s"': 'run_time = "8s"'}
    usual, safe = run_shorter(("galera-updates", "galera-safe"), shorter, tmp_path).values()
    assert (usual.returncode, safe.returncode) == (1, 0), usual.stdout + safe.stdout
    assert "(lost update). `innodb_snapshot_isolation = ON` is best effort" in usual.stdout
    assert "verdict VALID   the store behaved like a single copy" in safe.stdout
