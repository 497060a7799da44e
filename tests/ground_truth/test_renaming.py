"""With random words for paths, labels and members, and another page size, the cases have the same verdicts.

Seed 0 runs cases in which a word could plausibly matter, and seed 1 runs all. `RENAMING_SEED` replaces both.
"""

import json
import os
import sys
from contextlib import closing
from pathlib import Path

import pytest

from tests.ground_truth.expected import check_named
from tests.ground_truth.ledgers import cases as ledgers
from tests.ground_truth.ledgers.live import HEADLESS, LedgerRun
from tests.ground_truth.locust_runs import load
from tests.ground_truth.renaming import SEED_VARIABLE
from tests.ground_truth.resources import cases as resources
from tests.ground_truth.values import cases as values
from tests.support.processes import Process

pytestmark = pytest.mark.extended


@pytest.fixture(params=[pytest.param(0, id="some"), pytest.param(1, id="all")])
def choose(request, monkeypatch):
    monkeypatch.setenv(SEED_VARIABLE, os.environ.get(SEED_VARIABLE, str(request.param)))
    return lambda cases, *some: tuple(cases) if request.param else some


def assert_same_verdicts(verdict, cases, names):
    checks = {name: check_named(verdict, f"ledger {name}") for name in names}
    wrong = [check for name, check in checks.items() if check["verdict"] != cases[name].verdict]
    assert not wrong, "\n".join(f"{check['verdict']}: {check['reason']}" for check in wrong)


def run(module, names, folder, *arguments):
    here = Path(module.__file__).parent
    with closing(Process([sys.executable, str(here / "application.py"), *arguments])) as server:
        host = f"http://127.0.0.1:{int(server.read_line())}"
        load(here / "users.py", folder, "one", host, users=module.USERS, env={"CASES": ",".join(names)})
    return json.loads((folder / "runs/latest/verdict.json").read_text())


def test_ledgers(choose, tmp_path):
    pages = "reader-first-page", "reader-newest-page", "pages-healthy", "pages-loses", "wiped"
    names = choose(ledgers.CASES, *pages, *(f"{client}-loses" for client in ledgers.CLIENTS), "http-redirect-to-login")
    with LedgerRun(HEADLESS, names, tmp_path) as live:
        assert_same_verdicts(live.outcome().verdict, ledgers.CASES, names)


def test_values(choose, tmp_path):
    names = choose(
        values.CASES,
        "plain-fields",
        "forgets-fields",
        "keeps-read",
        "drops-read",
        "untracked-delete",
        "untracked-patch",
    )
    assert_same_verdicts(run(values, names, tmp_path, str(tmp_path)), values.CASES, names)


def test_resources(choose, tmp_path):
    cascades = (
        "cascade-grandparent",
        "cascade-moved",
        "cascade-purge",
        "cascade-single",
        "actions-undeclared",
        "quantities",
        "trees",
        "documents",
    )
    names = choose(resources.CASES, *cascades, "soft", "shown", "hidden", "comment", "comments", "searches")
    assert_same_verdicts(run(resources, names, tmp_path), resources.CASES, names)
