"""A script of its level runs every job, and .ci/run has the cases of every feature.

`jobs.check_cases` does the rest whenever a test is collected.
"""

import re
import tomllib
from pathlib import Path
from types import SimpleNamespace

import pytest

from scripts import release_check
from tests.support import features, jobs
from tests.support.processes import ROOT

RECIPES = dict(re.findall(r"^([\w-]+):.*\n((?:\t.*\n)+)", (ROOT / "Makefile").read_text(), re.MULTILINE))


def commands_of(*scripts: str) -> list[str]:
    """Return the text of these scripts and of the test targets that they make, without comments."""
    texts = [re.sub(r"(?m)(^| )# .*", "", (ROOT / ".ci" / name).read_text()) for name in scripts]
    return texts + [RECIPES[name] for name in re.findall(r"\bmake (test[\w-]*)", "".join(texts))]


def jobs_in(*commands: str) -> set[str]:
    return set(re.findall(r"--job (\w+)", "".join(commands)))


def test_each_level_runs_its_jobs_and_those_of_the_levels_before() -> None:
    assert len(set(jobs.JOBS)) == len(jobs.JOBS)
    assert jobs_in(RECIPES["test"]) == set(jobs.SUITE)
    assert jobs_in(*commands_of("run")) == {*jobs.SUITE, *jobs.LANDING}
    assert jobs_in(*commands_of(*release_check.JOBS)) == set(jobs.JOBS)


def test_a_script_narrows_its_job_only_by_the_pattern_for_its_files() -> None:
    for text in commands_of(*release_check.JOBS):
        for job in jobs_in(text):
            patterns = re.findall(r"grep -rlE? --include='test_\*\.py' '(.*)' tests ", text)
            assert patterns == ([jobs.FILE_PATTERNS[job]] if job in jobs.FILE_PATTERNS else []), job
            assert not re.search(r"pytest.* (-[km] |--deselect|--ignore|tests/)", text.replace("\\\n", "")), job


def test_the_tests_of_every_feature_exist() -> None:
    for name in features.CASES:
        path, _, function = name.partition("[")[0].partition("::")
        assert f"\ndef {function}(" in (ROOT / path).read_text(), name


@pytest.mark.parametrize("group", ["faults", "workloads"])
def test_every_built_in_kind_is_a_feature(group: str) -> None:
    points = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["entry-points"]
    named = {name for row in features.FEATURES for name in row.split(", ")}
    assert set(points[f"swarmproof.{group}"]) - named - features.ONLY_IN_THE_RELEASE_CHECK == set()


def collected(nodeid: str, marker: str) -> list:
    return [SimpleNamespace(nodeid=nodeid, path=Path(__file__), iter_markers=lambda: [SimpleNamespace(name=marker)])]


def test_a_case_that_its_job_would_not_find_is_refused() -> None:
    jobs.check_cases(collected("tests/test_a.py::test_a", "extended"))
    with pytest.raises(pytest.Collector.CollectError):
        jobs.check_cases(collected("tests/test_a.py::test_a", "stores"))


def test_a_case_of_a_feature_can_be_neither_demoted_nor_renamed() -> None:
    case = f"tests/{features.FEATURES['GrpcUser'][0]}"
    dishonest = f"{features.DISHONEST_SERVERS}test_new.py::test_new"
    jobs.check_cases(collected(case, "further"))
    for nodeid, marker in ((case, "extended"), (case.replace("[", "[other-"), "further"), (dishonest, "extended")):
        with pytest.raises(pytest.Collector.CollectError):
            jobs.check_cases(collected(nodeid, marker))
