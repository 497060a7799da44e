"""A failed assert is found, and a healthy script passes, whatever the script's objects do."""

import pytest

from swarmproof.records.run.observations import read_observations
from tests.support.real_runs import real_run

SCRIPT = """
import json
import os
import pickle
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from multiprocessing.pool import ThreadPool
import gevent
from locust import User, task
from swarmproof import Load

IS_WRONG = os.environ["IS_WRONG"] == "True"

class Strict:
    def __getattr__(self, name):
        raise KeyError(name)

def check():
    assert not IS_WRONG

class Base(User):
    abstract = True
    load = Load(users=1, iterations=2)
    client = pace = Strict()

    def call(self):
        self.environment.events.request.fire(
            request_type="SOAP", name="stock", response_time=1, response_length=0, response=Strict(), context=Strict()
        )

class StrictClient(Base):
    @task
    def read(self):
        self.call()
        assert not IS_WRONG

class Surrogate(Base):
    @task
    def read(self):
        self.call()
        assert not IS_WRONG, "got \\ud800"

class Pooled(Base):
    @task
    def read(self):
        self.call()
        with ThreadPool(1) as pool:
            pool.apply_async(check).wait()
            try:
                pool.map(int, ["a", "b"])
            except ValueError:
                pass

class StrictWait(Strict):
    def __call__(self):
        return 0.001

class StrictUser(Strict, User):
    load, call, wait_time = Base.load, Base.call, StrictWait()

    @task
    def read(self):
        self.call()
        assert not IS_WRONG

class StrictJob(Strict):
    def __call__(self):
        gevent.sleep(60)

class Visitor(Base):
    load = Load(users=1, iterations=2, fresh_session=True)

    @task
    def read(self):
        gevent.spawn(StrictJob())
        self.call()
        assert not IS_WRONG

@dataclass(frozen=True)
class Frozen(AssertionError):
    args: int = 0

class Locked(AssertionError):
    __slots__ = ()
    __hash__ = None

    def __getattr__(self, name):
        raise AttributeError(name) if name.startswith("__") else KeyError(name)

    def __setattr__(self, name, value):
        raise KeyError(name)

def throw(error):
    raise error

class OddErrors(Base):
    kinds = [Frozen, Locked]

    @task
    def read(self):
        self.call()
        with ThreadPoolExecutor(1) as pool:
            fetched = pool.submit(throw, Locked()).exception()
        assert json.dumps(vars(fetched)) == "{}" and type(pickle.loads(pickle.dumps(fetched))) is Locked
        if IS_WRONG:
            raise self.kinds.pop()()
"""
TASKS = ["StrictClient.read", "Surrogate.read", "check", "StrictUser.read", "Visitor.read", "OddErrors.read"]


@pytest.mark.further
@pytest.mark.parametrize("is_wrong", [True, False])
def test_every_failed_assert_is_counted(tmp_path, is_wrong):
    assert_counted(tmp_path, is_wrong, workers=0)


@pytest.mark.extended
def test_workers_report_every_failed_assert(tmp_path):
    assert_counted(tmp_path, True, workers=2)


def assert_counted(tmp_path, is_wrong, *, workers):
    (tmp_path / "script.py").write_text(SCRIPT)
    options = {"rate": None, "command": "locust", "workers": workers, "env": {"IS_WRONG": str(is_wrong)}}
    result = real_run(tmp_path, "script.py", "--tolerate", "lag", "--threshold", "fail_ratio < 1%", **options)
    assert "UnicodeEncodeError" not in result.console
    errors = result.directory.read_json("run.json")["load"].get("user_errors", [])
    counted = [(error["task"], error["is_check"]) for error in errors for _ in range(error["count"])]
    assert sorted(counted) == sorted((task, True) for task in 2 * TASKS if is_wrong)
    assert (result.returncode, result.fields.total.count, read_observations(result.directory)) == (is_wrong, 12, [])
