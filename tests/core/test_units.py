"""The factors between units of time agree with numpy's."""

import numpy as np
import pytest

from swarmproof.core import units


@pytest.mark.parametrize("name", [name for name in vars(units) if name.isupper()])
def test_a_factor_is_the_integer_that_its_name_says(name: str) -> None:
    small, large = name.lower().split("_per_")
    assert type(getattr(units, name)) is int
    assert np.timedelta64(getattr(units, name), small) == np.timedelta64(1, large)
