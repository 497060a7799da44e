"""The lock files agree with pyproject.toml and with each other. .ci/wheels checks them against the index."""

import re
import tomllib

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from tests.support.processes import ROOT

PYPROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
GROUPS = PYPROJECT["project"]["optional-dependencies"] | {
    "required": PYPROJECT["project"]["dependencies"] + PYPROJECT["build-system"]["requires"]
}
ALL, DEMO, IMAGE, DOCS = (f"requirements{suffix}.lock" for suffix in ("", "-demo", "-image", "-docs"))
CLIENTS = ("grpc", "kubernetes", "stores")
CONTENTS = {
    ALL: ("required", *CLIENTS, "controls", "dev"),
    DEMO: ("required",),
    IMAGE: ("required", *CLIENTS),
    DOCS: ("docs",),
}
ENTRY = re.compile(r"([\w-]+)==([\w.]+)(?: ; [^\\/]+)?((?: \\\n    --hash=sha256:\w{64})+)\n")


def entries(lock: str) -> set[tuple[str, str, str]]:
    return set(ENTRY.findall((ROOT / lock).read_text(encoding="utf-8")))


def declared(*groups: str) -> list[Requirement]:
    return [Requirement(line) for group in groups for line in GROUPS[group]]


@pytest.mark.parametrize("lock", CONTENTS)
def test_a_lock_has_only_versions_with_hashes(lock: str) -> None:
    assert ENTRY.sub("", (ROOT / lock).read_text(encoding="utf-8")) == ""


@pytest.mark.parametrize("lock", CONTENTS)
def test_every_requirement_is_locked_within_its_bounds(lock: str) -> None:
    locked = entries(lock)
    for wanted in declared(*CONTENTS[lock]):
        versions = [version for name, version, _ in locked if name == canonicalize_name(wanted.name)]
        assert {version in wanted.specifier for version in versions} == {True}, wanted


def test_each_lock_is_a_part_of_the_next() -> None:
    assert entries(DEMO) < entries(IMAGE) < entries(ALL)


@pytest.mark.parametrize(
    ("lock", "groups", "kept"), [(DEMO, ("dev", *CLIENTS), set()), (IMAGE, ("dev",), {"grpcio", "pymongo"})]
)
def test_the_small_locks_leave_out_the_rest(lock: str, groups: tuple[str, ...], kept: set[str]) -> None:
    unwanted = {requirement.name for requirement in declared(*groups)} - {"pytest"}  # Locust requires it
    assert {name for name, _, _ in entries(lock)} & unwanted == kept
