"""The lint for private names finds their uses in other modules, and nothing else."""

from pathlib import Path

import pytest

from scripts.privacy import EXCEPTIONS, check, violations

OWNER = "_LIMIT = 1\nclass Box:\n def __init__(self): self._size = _LIMIT\n def same(self, other): return other._size"


@pytest.mark.parametrize(
    ("source", "kinds"),
    [
        ("from swarmproof.box import _LIMIT as limit", ["imports"]),
        ("from swarmproof._lid import Lid", ["imports"]),
        ("import swarmproof._lid", ["imports"]),
        ("from swarmproof import box as module\nmodule._LIMIT", ["imports"]),
        ("import swarmproof.box\nswarmproof.box._LIMIT", ["imports"]),
        ("box._size = 2", ["uses"]),
        ("class Crate(Box):\n def size(self): return self._size", ["inherits"]),
        ("from swarmproof.box import Box as _Box\n_Box.__name__", []),
        ("import sys\nsys._getframe(); row._replace()", []),
    ],
)
def test_uses_in_another_module_are_found(source: str, kinds: list[str]) -> None:
    assert [use.kind for use in violations({"swarmproof/box.py": OWNER, "users/crate.py": source})] == kinds


@pytest.mark.parametrize("is_used", [False, True])
@pytest.mark.parametrize("is_listed", [False, True])
def test_the_exceptions_must_match_the_uses(tmp_path: Path, is_used: bool, is_listed: bool) -> None:
    (tmp_path / "scripts").mkdir()
    (tmp_path / "scripts/box.py").write_text(OWNER)
    (tmp_path / "scripts/crate.py").write_text(
        "class Crate(Box):\n def size(self): return self._size" if is_used else ""
    )
    (tmp_path / EXCEPTIONS).write_text("_size\n" if is_listed else "")
    assert len(check(tmp_path)) == (is_used != is_listed)
    (tmp_path / "scripts/outsider.py").write_text("box._size")  # no exception covers this
    assert len(check(tmp_path)) == (is_used != is_listed) + 1


def test_a_library_member_with_one_of_our_names_is_allowed_only_where_it_is_listed() -> None:
    sources = dict.fromkeys(("users/http/cookies.py", "users/crate.py"), "cookie._rest; row._replace()")
    sources["swarmproof/box.py"] = "class Box: _rest = _replace = None"
    assert violations(sources) == {("users/crate.py", "uses", "_rest")}
