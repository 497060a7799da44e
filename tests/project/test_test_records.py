"""What the suite records about itself: the files that each result depends on, and the CPU time of each case."""

import os
import subprocess
import sys

import pytest

from tests.support import cpu_times
from tests.support.components import require
from tests.support.dependencies import Sources
from tests.support.processes import ROOT

FILES = {
    "tests/conftest.py": "from tests import everywhere",
    "tests/test_a.py": 'Path(__file__).with_name("one_server.py")',
    "tests/test_b.py": "from tests.test_a import PLAN\nimport tests.field",
    "tests/test_c.py": "from tests import (\n    test_b,\n)",
    "tests/test_d.py": "import tests.pages  \n# unlike one_server.py",
    "tests/pages.py": "open('README.md')",
    "tests/one_server.py": "import its_tables",
    "tests/shop/conftest.py": 'start("-m", "tests.program")',
    "tests/shop/test_e.py": 'Path(__file__).parent / f"{name}.py"',
    "tests/shop/test_f.py": 'ROOT / "tests" / "data" / "rows.json"',
}
OUTDATED = {
    "a.py": "abcdef",
    "tests/everywhere.py": "abcdef",
    "tests/never_named.py": "abcdef",
    "tests/test_a.py": "abc",
    "tests/test_c.py": "c",
    "tests/one_server.py": "abc",
    "tests/its_tables.py": "abc",
    "tests/pages.py": "d",
    "A.md": "d",
    "tests/field/data.txt": "bc",
    "tests/shop/conftest.py": "ef",
    "tests/program/__main__.py": "ef",
    "tests/shop/one_server.py": "e",
    "tests/data/rows.json": "f",
}


@pytest.mark.parametrize("changed", OUTDATED)
def test_a_change_outdates_the_tests_that_depend_on_it(tmp_path, changed):
    for name in {*FILES, *OUTDATED}:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(FILES.get(name, ""))
    for command in (["init", "-q"], ["add", "."]):
        subprocess.run([require("git"), *command], cwd=tmp_path, check=True)
    before = Sources(tmp_path)
    (tmp_path / changed).write_text(FILES.get(changed, "") + "\n")
    after, modules = Sources(tmp_path), [name for name in FILES if "/test_" in name]
    assert "".join(name[-4] for name in modules if before.key_of(name) != after.key_of(name)) == OUTDATED[changed]


CASES = """
import subprocess, sys, time

def test_grandchild():
    work = "import time\\nwhile time.process_time() < 0.5: pass"
    subprocess.run(["sh", "-c", '"$0" -c "$1"; true', sys.executable, work])

def test_sleep():
    time.sleep(0.5)

def test_failure():
    assert False
"""


@pytest.mark.further
def test_the_cpu_time_of_a_case_includes_its_descendants_and_no_waiting(tmp_path):
    (tmp_path / "conftest.py").write_text("from tests.support.cpu_times import begin as pytest_configure")
    (tmp_path / "test_it.py").write_text(CASES)
    command = [sys.executable, "-m", "pytest", "-p", "no:locust", "-n", "1"]
    subprocess.run(command, cwd=tmp_path, env=os.environ | {"PYTHONPATH": str(ROOT)}, check=False)
    times_s = cpu_times.read_times([tmp_path / cpu_times.DEFAULT_FILE])
    assert times_s.keys() == {"test_it.py::test_grandchild", "test_it.py::test_sleep"}
    assert times_s["test_it.py::test_sleep"] < 0.5 <= times_s["test_it.py::test_grandchild"]
