"""With random words for paths, labels and members, and another page size, the cases have the same verdicts.

`RENAMING_SEED` chooses other words.
"""

import json
import os
import sys
from contextlib import closing
from pathlib import Path

import pytest

from tests.support.processes import Process
from tests.support.truth.expected import check_named
from tests.support.truth.locust_runs import load
from tests.support.truth.renaming import SEED_VARIABLE
from tests.workloads.ledger.truth import cases as ledgers
from tests.workloads.ledger.truth.live import HEADLESS, LedgerRun
from tests.workloads.ledger.values import cases as values
from tests.workloads.resources import cases as resources

pytestmark = pytest.mark.extended


@pytest.fixture(autouse=True)
def renamed(monkeypatch):
    monkeypatch.setenv(SEED_VARIABLE, os.environ.get(SEED_VARIABLE, "1"))


def assert_same_verdicts(verdict, cases):
    checks = {name: check_named(verdict, f"ledger {name}") for name in cases}
    wrong = [check for name, check in checks.items() if check["verdict"] != cases[name].verdict]
    assert not wrong, "\n".join(f"{check['verdict']}: {check['reason']}" for check in wrong)


def run(module, folder, *arguments):
    here = Path(module.__file__).parent
    with closing(Process([sys.executable, str(here / "application.py"), *arguments])) as server:
        host = f"http://127.0.0.1:{int(server.read_line())}"
        load(here / "users.py", folder, "one", host, users=module.USERS, env={"CASES": ",".join(module.CASES)})
    return json.loads((folder / "runs/latest/verdict.json").read_text())


def test_ledgers(tmp_path):
    with LedgerRun(HEADLESS, tuple(ledgers.CASES), tmp_path) as live:
        assert_same_verdicts(live.outcome().verdict, ledgers.CASES)


def test_values(tmp_path):
    assert_same_verdicts(run(values, tmp_path, str(tmp_path)), values.CASES)


@pytest.mark.timeout(600)
def test_resources(tmp_path):
    assert_same_verdicts(run(resources, tmp_path), resources.CASES)
