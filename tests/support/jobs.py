"""The job that runs a test. `pytest --job NAME` selects its tests, and every test belongs to exactly one."""

import re
from collections.abc import Collection
from random import Random

import pytest

from tests.support import features

MAIN = "main"
#: The jobs that each of the three levels adds to the one before: `make test`, .ci/run and the release check.
SUITE = (MAIN,)
LANDING = ("site", "root", "further")
RELEASE = ("kubernetes", "containers", "stores", "extended")
#: The jobs of the real runs that `make test-changed` chooses from.
LONG = (*RELEASE, "further")
#: A marker takes a test into the job of its name. The first of these that a test has decides.
MARKERS = (*RELEASE, *LANDING)
JOBS = (*SUITE, *MARKERS)
#: These jobs collect only the files in which `grep -E` finds the pattern, because collecting all takes long.
FILE_PATTERNS = {job: rf"mark\.{job}" for job in ("kubernetes", "containers", "stores", "site")}
FILE_PATTERNS["root"] = r"mark\.root|also_as_root"

#: For a test of code that takes another path as root: CI runs the main suite as an ordinary user.
also_as_root = pytest.mark.parametrize(
    (), [pytest.param(id="anybody"), pytest.param(id="root", marks=pytest.mark.root)]
)


def job_of(markers: Collection[str]) -> str:
    return next((marker for marker in MARKERS if marker in markers), MAIN)


def job_of_item(item: pytest.Item) -> str:
    return job_of({marker.name for marker in item.iter_markers()})


def divide_cases(cases: list[pytest.Function]) -> None:
    """Apply `extended(keep=IDS)` and `further(keep=COUNT)` to the cases of one parametrized test."""
    kept = {marker.name: marker.kwargs["keep"] for marker in cases[0].own_markers if "keep" in marker.kwargs}
    for case in cases:
        case.own_markers[:] = [marker for marker in case.own_markers if "keep" not in marker.kwargs]
    if "extended" in kept:
        # Otherwise, renaming a case would remove it from `make test`.
        if unknown := set(kept["extended"]) - {case.callspec.id for case in cases}:
            raise pytest.Collector.CollectError(f"{cases[0].originalname} has no cases {sorted(unknown)}")
        for case in cases:
            if case.callspec.id not in kept["extended"]:
                case.add_marker(pytest.mark.extended)
    if "further" in kept:
        # The first case is usually the plainest. Evenly spaced others could all share one parameter of a product.
        others = [case for case in cases if job_of_item(case) == MAIN][1:]
        Random(cases[0].originalname).shuffle(others)
        for case in others[kept["further"] - 1 :]:
            case.add_marker(pytest.mark.further)


def check_cases(cases: list[pytest.Function]) -> None:
    """Refuse a test that its job would not find, and one that .ci/run would leave out although a feature names it."""
    jobs = {case.nodeid: job_of_item(case) for case in cases}
    for job in FILE_PATTERNS.keys() & jobs.values():
        if not re.search(FILE_PATTERNS[job], cases[0].path.read_text()):
            raise pytest.Collector.CollectError(f"the job {job} only finds files that contain `mark.{job}`")
    for name in features.cases_of(cases[0].nodeid):
        found = {job for case, job in jobs.items() if features.includes(name, case)}
        if not found or not found.isdisjoint(RELEASE):
            raise pytest.Collector.CollectError(f"tests/support/features.py names {name}, which .ci/run does not run")


def select(config: pytest.Config, items: list[pytest.Item]) -> None:
    wanted = config.getoption("job") or JOBS
    is_wanted = [job_of_item(item) in wanted for item in items]
    config.hook.pytest_deselected(items=[item for item, keep in zip(items, is_wanted, strict=True) if not keep])
    items[:] = [item for item, keep in zip(items, is_wanted, strict=True) if keep]
