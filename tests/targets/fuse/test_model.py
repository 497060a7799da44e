"""Random steps on a disk, with power cuts, against the model (model.py); `make soak TRIAL=disk` plays many more."""

from collections.abc import Callable

import pytest

from swarmproof.targets.fuse.disk import Disk
from tests.targets.fuse.model import play


@pytest.mark.extended
@pytest.mark.parametrize("names", ["journal", "strict"])
def test_a_disk_does_what_the_model_says(new_disk: Callable[..., Disk], names: str) -> None:
    play(new_disk(names=names), strict=names == "strict", examples=60, number=1)
