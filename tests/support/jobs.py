"""The CI job that runs a test. `pytest --job NAME` selects its tests, and every test belongs to exactly one."""

import os
from collections.abc import Collection
from fnmatch import fnmatchcase
from random import Random

import pytest

from scripts.release_check import SKIP_EXHAUSTIVE

#: Markers that take a test out of the main suite, into the job of that name. The first that a test has decides.
MARKERS = ("kubernetes", "containers", "soak", "stores", "truth", "extended", "root", "further")
MAIN = "main"
JOBS = (MAIN, *MARKERS)
#: The jobs of .ci/run. None of their tests is `exhaustive`.
ON_EACH_PUSH = (MAIN, "further", "root", "truth")

#: For a test of code that takes another path as root: CI runs the main suite as an ordinary user.
also_as_root = pytest.mark.parametrize(
    (), [pytest.param(id="anybody"), pytest.param(id="root", marks=pytest.mark.root)]
)


def job_of(markers: Collection[str]) -> str:
    return next((marker for marker in MARKERS if marker in markers), MAIN)


def _job_of_item(item: pytest.Item) -> str:
    return job_of({marker.name for marker in item.iter_markers()})


def divide_cases(cases: list[pytest.Function]) -> None:
    """Apply `extended_except`, `sample` and `exhaustive_except` to the cases of one parametrized test."""
    if marker := cases[0].get_closest_marker("extended_except"):
        # Otherwise, renaming a case would remove it from `make test`.
        if unknown := set(marker.args) - {case.callspec.id for case in cases}:
            raise pytest.Collector.CollectError(f"{cases[0].originalname} has no cases {sorted(unknown)}")
        for case in cases:
            if case.callspec.id not in marker.args:
                case.add_marker(pytest.mark.extended)
    if marker := cases[0].get_closest_marker("sample"):
        # The first case is usually the plainest. Evenly spaced others could all share one parameter of a product.
        others = [case for case in cases if _job_of_item(case) == MAIN][1:]
        Random(cases[0].originalname).shuffle(others)
        for case in others[marker.args[0] - 1 :]:
            case.add_marker(pytest.mark.further)
    if marker := cases[0].get_closest_marker("exhaustive_except"):
        for case in _without(marker.args, cases):
            if _job_of_item(case) not in ON_EACH_PUSH:
                case.add_marker(pytest.mark.exhaustive)


def _without(patterns: Collection[str], cases: list[pytest.Function]) -> list[pytest.Function]:
    matched = set()
    for pattern in patterns:
        if not (matching := {case for case in cases if fnmatchcase(case.callspec.id, pattern)}):
            raise pytest.Collector.CollectError(f"{cases[0].originalname} has no case {pattern!r}")
        matched |= matching
    return [case for case in cases if case not in matched]


def _is_wanted(item: pytest.Item, job: str | None) -> bool:
    if os.environ.get(SKIP_EXHAUSTIVE) and item.get_closest_marker("exhaustive"):
        return False
    return job is None or job == _job_of_item(item)


def select(config: pytest.Config, items: list[pytest.Item]) -> None:
    is_wanted = [_is_wanted(item, config.getoption("job")) for item in items]
    config.hook.pytest_deselected(items=[item for item, keep in zip(items, is_wanted, strict=True) if not keep])
    items[:] = [item for item, keep in zip(items, is_wanted, strict=True) if keep]
