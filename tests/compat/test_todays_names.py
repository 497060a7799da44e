"""Only the tests of compatibility use old names. A search of the source cannot find what such a name stands for."""

import pytest

from tests.compat.old_names import old_names_in
from tests.support.processes import ROOT

OF_COMPATIBILITY = ("tests/compat/", "tests/documents/test_import_paths.py", "tests/project/test_installed.py")
CHECKS = "swarmproof.judge.checks.availability"


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        (f"from {CHECKS} import liveness as rule\nrule.check(case)", [f"{CHECKS}.liveness.check"]),
        (f"from {CHECKS} import liveness\nliveness.assess(case)", []),
        ("from swarmproof.targets.base import Context, Surroundings", ["swarmproof.targets.base.Surroundings"]),
        ("import swarmproof.records.latency", ["swarmproof.records.latency"]),
        ("from swarmproof.running.plan import load_plan", ["swarmproof.running.plan.load_plan"]),
        ("from swarmproof.compat.aliases import judge", ["swarmproof.compat.aliases.judge"]),
        ("PROGRAM = 'from users.framed import FramedUser'", ["users"]),
        ("COMMAND = ['-m', 'swarmproof.cli']", ["swarmproof.cli"]),
        ("from swarmproof import Feed\nfrom users.mine import Mine", []),
    ],
)
def test_old_names_are_found(source: str, expected: list[str]) -> None:
    assert [use.name for use in old_names_in(source)] == expected


@pytest.mark.further
@pytest.mark.parametrize("folder", ["tests", "benchmarks", "scripts"])
def test_no_other_file_uses_an_old_name(folder: str) -> None:
    paths = (file.relative_to(ROOT).as_posix() for file in (ROOT / folder).rglob("*.py"))
    checked = [path for path in paths if not path.startswith(OF_COMPATIBILITY)]
    uses = {path: found for path in checked if (found := old_names_in((ROOT / path).read_text("utf-8")))}
    assert checked
    assert uses == {}
