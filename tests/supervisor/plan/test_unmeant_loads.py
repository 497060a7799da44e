"""A `Load` that is invalid, or that no user class has, is refused before any load."""

import gc
from collections import deque

import pytest
from locust import TaskSet, User

from swarmproof.load.process.preparation import unused_loads
from swarmproof.records.loads import load as load_module
from swarmproof.records.loads.load import Load, overridden
from tests.support.real_runs import RealRun

SCRIPT = """
from locust import TaskSet, User, task
from swarmproof import Load

class Steps(TaskSet):
    {in_task_set}
    @task
    def step(self):
        open("ran", "w").close()

class Buyer(User):
    {in_user}
    tasks = [Steps]
"""


@pytest.mark.parametrize(
    ("script", "is_refused"),
    [
        ("class A(User): load = Load(users=1)", False),
        ("ONE = Load(users=1)\nclass A(User): load = ONE\nclass B(User): pass", False),
        ("class Base(User): abstract, load = True, Load(users=1)\nclass A(User): pass", False),
        ("class Mixin: load = Load(users=1)\nclass A(Mixin, User): pass\nclass B(User): pass", False),
        ("class A(User): pass\nclass B(User): pass\nA.load = Load(users=1)", False),
        ("class A(User): load = Load(users=1)\nclass A(User): load = Load(users=1)\nclass B(User): pass", False),
        ("ALL = [Load(users=1), Load(users=9)]\nclass A(User): load = ALL[0]\nclass B(User): load = None", False),
        ("overridden(None, {'users': 1})\nclass A(User): pass", False),
        ("ONE = Load(users=1)\nclass A(User): pass", True),
        ("ALL = [Load(users=1), Load(users=9)]\nclass A(User): load = ALL[0]\nclass B(User): pass", True),
        ("class A(User): loads = Load(users=1)", True),
        ("class A(User): load = Load(users=1),", True),
        ("class A(User): Load(users=1)", True),
        ("class A(User):\n load = Load(users=1)\n def load(self): pass", True),
        ("class Steps(TaskSet): load = Load(users=1)\nclass A(User): load = Load(users=1)", True),
    ],
)
def test_a_load_needs_a_user_class(monkeypatch, script, is_refused):
    created = deque()
    for module in (load_module, unused_loads):
        monkeypatch.setattr(module, "CREATED_LOADS", created)
    names = {"User": User, "TaskSet": TaskSet, "Load": Load, "overridden": overridden}
    exec(script, names)  # noqa: S102
    gc.collect(1)
    assert bool(unused_loads.why_load_is_unused([names[name] for name in "AB" if name in names])) == is_refused


@pytest.mark.extended(keep=["invalid"])
@pytest.mark.parametrize(
    ("in_user", "arguments", "exit_code", "text"),
    [
        pytest.param("load = Load(rate='10 rps')", ["shop.py"], 3, "line 12 of shop.py", id="invalid"),
        ("load = Load(user=10)", ["shop.py"], 3, "line 12 of shop.py"),
        ("loads = Load(users=10)", ["shop.py"], 3, "Load(users=10)"),
        ("load = None\n    tasks = [Steps]\nload = Load(users=10)\nclass Other:", ["shop.py"], 3, "Load(users=10)"),
        ("open('written by a service')", ["shop.py"], 0, "warning: "),
        ("load = Load(iterations=1)", ["shop.py", "-u", "1"], 0, "warning: -u"),
        ("load = Load(iterations=1)", ["-f", "shop.py", "-u", "1"], 0, "warning: -u"),
        ("load = Load(iterations=1)", ["-f", "shop.py"], 0, ""),
    ],
)
def test_a_dry_run_reports_the_load(tmp_path, in_user, arguments, exit_code, text):
    (tmp_path / "shop.py").write_text(SCRIPT.format(in_task_set="", in_user=in_user))
    with RealRun(tmp_path) as run:
        run.start(None, *arguments, "--dry-run", rate=None)
        result = run.finish()
    assert result.returncode == exit_code
    assert text in result.stderr if text else not result.stderr


@pytest.mark.extended
@pytest.mark.parametrize("command", ["run", "locust"])
def test_a_load_on_a_task_set_starts_no_user(tmp_path, command):
    (tmp_path / "shop.py").write_text(SCRIPT.format(in_task_set="load = Load(rate=2)", in_user=""))
    with RealRun(tmp_path) as run:
        run.start("shop.py", "-t", "1s", command=command, rate=None)
        result = run.finish()
    assert result.returncode
    assert "Steps" in result.stderr
    assert not (tmp_path / "ran").exists()
