"""The CI job that runs a test. `pytest --job NAME` selects its tests, and every test belongs to exactly one."""

from collections.abc import Collection

import pytest

#: Markers that take a test out of the main suite, into the job of that name. The first that a test has decides.
MARKERS = ("kubernetes", "containers", "soak", "stores", "truth", "extended", "root")
MAIN = "main"
JOBS = (MAIN, *MARKERS)

#: For a test of code that takes another path as root: CI runs the main suite as an ordinary user.
also_as_root = pytest.mark.parametrize(
    (), [pytest.param(id="anybody"), pytest.param(id="root", marks=pytest.mark.root)]
)


def job_of(markers: Collection[str]) -> str:
    return next((marker for marker in MARKERS if marker in markers), MAIN)


def select(config: pytest.Config, items: list[pytest.Item]) -> None:
    if wanted := config.getoption("job"):
        is_wanted = [job_of({marker.name for marker in item.iter_markers()}) == wanted for item in items]
        config.hook.pytest_deselected(items=[item for item, keep in zip(items, is_wanted, strict=True) if not keep])
        items[:] = [item for item, keep in zip(items, is_wanted, strict=True) if keep]
