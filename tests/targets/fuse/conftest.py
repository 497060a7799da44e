"""A disk for each test, on a machine that can have one; none is left afterwards."""

import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Literal

import pytest

from swarmproof.targets.fuse.disk import Disk
from swarmproof.targets.runtime.guard import Guard
from tests.support.components import require_disks


@pytest.fixture
def guard() -> Iterator[Guard]:
    with Guard() as guard:
        yield guard


@pytest.fixture
def new_disk(guard: Guard, tmp_path: Path) -> Iterator[Callable[..., Disk]]:
    """Mounts one over `data`, or another directory of the test."""
    require_disks()
    disks: list[Disk] = []

    def mount(name: str = "data", names: Literal["journal", "strict"] = "journal") -> Disk:
        (tmp_path / name).mkdir(exist_ok=True)
        disks.append(Disk(tmp_path / name, guard=guard, names=names))
        disks[-1].mount()
        return disks[-1]

    yield mount
    for disk in disks:
        disk.close()


@pytest.fixture
def disk(new_disk: Callable[..., Disk]) -> Disk:
    return new_disk()


@pytest.fixture
def tmp_path():
    """A folder that other users can enter. Every pytest process that starts closes the parent of its own."""
    with tempfile.TemporaryDirectory() as name:
        Path(name).chmod(0o755)
        yield Path(name)
