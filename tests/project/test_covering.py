"""`make test-changed` finds the long tests of a change, and passes only if they have executed it."""

import gzip
import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from scripts import release_check
from scripts.release_check import FUNCTION_RECORD, RECORD_FUNCTIONS
from tests.support.covering.__main__ import FAILED, INCOMPLETE, PASSED, conclude
from tests.support.covering.changes import Change, Kind, Product, find_changes, git
from tests.support.covering.record import Record, Result, merge, read_results
from tests.support.covering.selection import Selection, candidates_for
from tests.support.dependencies import Sources
from tests.support.processes import ROOT

CART, TESTS = "users/shop/cart.py", "tests/users/shop/test_cart.py"
FILES = {
    ".gitignore": "build/\n__pycache__/\n.*_cache/\n",
    "pytest.ini": "[pytest]\nmarkers =\n  extended\n  containers\n",
    CART: '''
import math
RATE = 2
DOUBLE = RATE * 2

def price():
    """In cents."""
    return DOUBLE

def unused():
    return math.pi

class Cart:
    def total(self):
        return price()
''',
    "conftest.py": """
import sys
sys.path.insert(0, "users/shop")
import cart
from tests.support.covering import recorder

def pytest_addoption(parser):
    parser.addoption("--job", action="append")
    parser.addoption("--variant")
    parser.addoption("--unrecorded", action="store_true")

pytest_configure = recorder.begin
""",
    TESTS: """
import subprocess, sys, pytest, cart
pytestmark = pytest.mark.extended

@pytest.fixture(scope="module")
def price():
    return cart.price()

@pytest.mark.parametrize("case", "ab")
def test_price(price, case):
    assert (price, cart.price.__doc__, cart.price.__code__.co_names) == (4, "In cents.", ("DOUBLE",))

def test_killed():
    code = "import cart, os; assert cart.Cart().total() == 4; os.kill(os.getpid(), 9)"
    assert subprocess.call([sys.executable, "-E", "-c", code], cwd="users/shop") == -9

@pytest.mark.containers
def test_engine():
    cart.unused()
""",
}
PRICE = Change(Kind.FUNCTION, f"{CART}:price", frozenset([f"{CART}:price"]), frozenset([f"{CART}:Cart.total"]))


def commit(root: Path) -> None:
    git(root, "add", ".")
    git(root, "-c", "user.name=a", "-c", "user.email=a@b", "commit", "-qm", "all")


@pytest.fixture
def root(tmp_path: Path) -> Path:
    for name, text in FILES.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    (tmp_path / FUNCTION_RECORD).parent.mkdir(parents=True)
    git(tmp_path, "init", "-qb", "main")
    commit(tmp_path)
    return tmp_path


def result(test: str, *functions: str, seconds: float = 2, outcome: str = "passed") -> Result:
    return Result(test=test, outcome=outcome, seconds=seconds, functions=[f"{CART}:{name}" for name in functions])


def recording(folder: Path, *results: Result) -> Path:
    folder.mkdir(parents=True)
    for number, content in enumerate(results):
        (folder / f"{number}.json.gz").write_bytes(gzip.compress(json.dumps(content).encode()))
    return folder


def no_users(_file: str) -> set[str]:
    return set()


def short(names) -> set[str]:
    return {name.rpartition(":")[2] for name in names}


@pytest.mark.parametrize(
    ("file", "old", "new", "expected"),
    [
        (CART, 'In cents."""', 'In euros."""  # why', []),
        (CART, "return price()", "return 1", [(Kind.FUNCTION, "Cart.total", {"Cart.total"})]),
        (CART, "RATE = 2", "RATE = 3", [(Kind.MODULE_LEVEL, "RATE", {"price"})]),
        (CART, "import math", "", [(Kind.MODULE_LEVEL, "math", {"unused"})]),
        (CART, "import math\nRATE = 2", "RATE = 2\nimport math", [(Kind.MODULE_LEVEL, "<module>", {"<module>"})]),
        (CART, "class Cart", "class Cart(dict)", [(Kind.MODULE_LEVEL, "Cart", {"Cart.total"})]),
        (CART, "def unused", "def new", [(Kind.NEW, "new", {"new"}), (Kind.DELETED, "unused", {"unused"})]),
        ("users/untracked.py", "", "def new(): pass", [(Kind.NEW, "new", {"new"})]),
        ("users/page.js", "", "1", [(Kind.OTHER, "users/page.js", set())]),
        (TESTS, '"ab"', '"abc"', [(Kind.TEST, "test_price", set())]),
        (TESTS, "return cart.price()", "return 4", [(Kind.SUPPORT, TESTS, set())]),
    ],
)
def test_an_edit_is_mapped_to_functions(root, file, old, new, expected):
    (root / file).write_text(FILES.get(file, "").replace(old, new))
    changes = find_changes(root, "HEAD", Product(root))
    assert [(change.kind, *short([change.name]), short(change.functions)) for change in changes] == expected


def test_a_moved_function_is_one_change(root):
    (root / CART).write_text(FILES[CART].replace("def unused():\n    return math.pi", ""))
    (root / "users/new.py").write_text("import math\ndef unused():\n    return math.pi")
    assert [change.name for change in find_changes(root, "HEAD", Product(root))] == ["users/new.py:unused"]


def test_without_a_record_the_tests_of_the_module_precede_those_of_its_folder(root):
    (root / "tests/test_far.py").write_text("from swarmproof.users.shop.cart import price")
    tests = [f"{TESTS}::a", "tests/test_far.py::a", "tests/users/shop/test_a.py::a", "tests/users/test_other.py::a"]
    candidates = candidates_for(PRICE, Record(), set(tests), Sources(root, with_untracked=True).modules_using)
    assert list(Selection(Record(), set(tests), 100).choose([candidates])) == tests[:3]


def test_callers_are_found_only_where_the_module_is_imported(root):
    (root / "users/a.py").write_text("from swarmproof.users.shop.cart import price\ndef direct(): price()")
    (root / "users/b.py").write_text("from swarmproof.users.shop import cart\ndef dotted(): cart.price()")
    (root / "users/c.py").write_text("def namesake(price): price()")
    assert short(Product(root).users_of(CART, "price")) == {"Cart.total", "direct", "dotted"}


def test_an_untracked_test_uses_its_support(root):
    (root / "tests/users/test_new.py").write_text("SERVER = 'till.py'")
    (root / "tests/users/till.py").touch()
    assert Sources(root, with_untracked=True).modules_using("tests/users/till.py") == {"tests/users/test_new.py"}


def test_recordings_merge_in_any_order_and_follow_the_source(root):
    killed, priced = f"{TESTS}::test_killed", f"{TESTS}::test_price[a]"
    first = recording(root / "1", result(killed, "price"), result(f"{TESTS}::test_removed", "price"))
    second = recording(root / "2", result(priced, "price", "removed"))
    merge(root, [first, second])
    stored = (root / FUNCTION_RECORD).read_bytes()
    (root / FUNCTION_RECORD).unlink()
    merge(root, [second])
    merge(root, [first])
    assert (root / FUNCTION_RECORD).read_bytes() == stored

    (root / CART).rename(root / "users/moved.py")
    record = merge(root, [recording(root / "3", result(killed, "unused"), result(priced, outcome="failed"))])
    found = {name: record.tests_of([name]) for name in record.masks}
    assert found == {"users/moved.py:price": {priced}, "users/moved.py:unused": {killed}}


def test_the_release_check_renews_the_record_and_keeps_its_results(root, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    made = recording(root / "build/made", result(f"{TESTS}::test_killed", "price"))
    (root / ".ci").mkdir()
    (root / ".ci/soak").write_text(f'#!/bin/sh\nmv {made} "${RECORD_FUNCTIONS}"\n')  # it would fail a second time
    (root / ".ci/soak").chmod(0o755)
    for _ in range(2):
        commit(root)
        assert [release_check.check(root, ["soak"], [[["soak"]]]) for _ in range(2)] == [0, 0]
    assert short(Record.read(root / FUNCTION_RECORD).tests_of(PRICE.functions)) == {"test_killed"}


@pytest.mark.parametrize(
    ("budget_s", "expected"), [(0, []), (10, ["1", "rare"]), (100, ["1", "rare", "2", "3", "caller", f"{TESTS}::new"])]
)
def test_each_change_gets_a_test_before_any_gets_a_second(budget_s, expected):
    record = Record()
    record.add(result(str(cost), "price", seconds=cost) for cost in (4, 3, 2, 1))
    record.add([result("caller", "price", "Cart.total", seconds=20), result("rare", "unused", seconds=9)])
    tests = {*record.seconds, f"{TESTS}::new", "tests/judge/test_far.py::new"}
    other = Change(Kind.FUNCTION, "servers/other.py:unused", frozenset([f"{CART}:unused"]))
    changes = [candidates_for(change, record, tests, no_users) for change in (PRICE, other)]
    assert list(Selection(record, tests, budget_s).choose(changes)) == expected


def test_a_caller_gets_several_tests_because_one_may_not_notice_the_fault():
    record = Record()
    record.add(result(test, "price", seconds=1) for test in "abcd")
    record.add(result(test, "price", "Cart.total") for test in "wxyz")
    tests = set(record.seconds)
    assert "".join(Selection(record, tests, 100).choose([candidates_for(PRICE, record, tests, no_users)])) == "abcwxy"


@pytest.mark.parametrize(
    ("results", "pytest_code", "expected"),
    [
        ([result("a", "price"), result("b")], 0, PASSED),
        ([result("a", "price"), result("b")], 3, FAILED),
        ([result("a", "price"), result("b", outcome="failed")], 1, FAILED),
        ([result("a", "price"), result("b", outcome="skipped")], 0, INCOMPLETE),
        ([result("a", "price")], 0, INCOMPLETE),
        ([result("a", "unused"), result("b")], 0, INCOMPLETE),
    ],
)
def test_only_what_was_executed_just_now_passes(tmp_path, results, pytest_code, expected):
    record = Record()
    record.add([result("a", "price")])
    changes = [candidates_for(PRICE, record, {"a", "b"}, no_users)]
    assert conclude(changes, ["a", "b"], recording(tmp_path / "now", *results), pytest_code) == expected


def python(root: Path, *arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
    env = os.environ | {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"} | variables
    command = [sys.executable, "-Pm", *arguments]
    return subprocess.run(command, cwd=root, env=env, capture_output=True, text=True, check=False)


def record_all(root: Path) -> int:
    return python(root, "pytest", "--job=extended", "--unrecorded", RECORD_FUNCTIONS="build/all").returncode


@pytest.mark.further
def test_killed_processes_and_shared_fixtures_are_recorded_once(root):
    assert [record_all(root), record_all(root)] == [0, pytest.ExitCode.NO_TESTS_COLLECTED]
    assert {found["test"]: short(found["functions"]) for found in read_results(root / "build/all")} == {
        f"{TESTS}::test_price[a]": {"price"},
        f"{TESTS}::test_price[b]": {"price"},
        f"{TESTS}::test_killed": {"<module>", "Cart.total", "price"},
        f"{TESTS}::test_engine": {"unused"},
    }


@pytest.mark.extended
@pytest.mark.parametrize(
    ("old", "new", "code", "shown"),
    [
        ("return price()", "return +price()", PASSED, "test_killed"),
        ("return price()", "return -price()", FAILED, "test_killed"),
        ("math.pi", "math.e", INCOMPLETE, ".ci/containers"),
        ("math.pi", "math.", FAILED, CART),
    ],
    ids=["healthy", "broken", "other-job", "syntax"],
)
def test_the_command_runs_the_covering_tests(root, old, new, code, shown):
    assert record_all(root) == 0
    merge(root, [root / "build/all"])
    (root / CART).write_text(FILES[CART].replace(old, new))
    done = python(root, "tests.support.covering", "--workers=1")
    output = done.stdout + done.stderr
    assert (done.returncode, shown in output, "test_price" in output) == (code, True, False), output
