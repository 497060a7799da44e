"""The table of disks compares neighbours, and its clients really write."""

import os
from contextlib import ExitStack
from pathlib import Path

import pytest

from benchmarks.disks import Slice, file_clients, load, row
from swarmproof.targets.base import Context
from swarmproof.targets.runtime.guard import Guard
from tests.support.components import require_disks


def test_neighbours_are_compared() -> None:
    found = [
        (Slice(100, 1000), Slice(200, 500)),
        (Slice(1000, 100), Slice(2000, 50)),
        (Slice(10, 9000), Slice(10, 9000)),
    ]
    assert row("a store", found) == "| a store | 100 | 200 | x 2.00 | x 0.50 |"


@pytest.mark.parametrize("on_ours", [False, True])
def test_a_file_is_written_on_either_disk(tmp_path: Path, on_ours: bool) -> None:
    require_disks()
    folder = tmp_path / "data"
    with Guard() as guard, ExitStack() as end:
        clients = file_clients(folder, Context(guard, tmp_path), on_ours=on_ours, end=end)
        assert (os.stat(folder).st_dev != os.stat(tmp_path).st_dev) == on_ours
        assert load(clients, 0.1).rate > 0
    assert (folder / "file").stat().st_size > 0
