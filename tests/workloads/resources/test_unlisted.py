"""With `id="list:..."`, a list that fails after each create neither spoils a healthy run nor hides a loss."""

import json
from pathlib import Path

import pytest

from tests.support.real_runs import real_run
from tests.support.truth.locust_runs import post
from tests.workloads.ledger.values.verdict_counts import counts
from tests.workloads.resources.styled_runs import application

pytestmark = pytest.mark.extended

SCRIPT = Path(__file__).with_name("unlisted_users.py")
#: The script finds its objects in the list, in a way that swarmproof cannot see, or not at all.
WAYS = ("plain-shy", "plain-shy-unseen", "plain-shy-many")


def run(folder, names, workers=0):
    options = {"command": "locust", "users": 1, "rate": None, "workers": workers, "env": {"NAMES": " ".join(names)}}
    with application() as url:
        result = real_run(folder, SCRIPT, "-H", url, until=(folder / "done").exists, **options)
        truth = json.loads(post(f"{url}/_truth"))
    assert truth["refused"].keys() == set(names)
    return result, truth


def test_every_object_is_found(tmp_path):
    result, _ = run(tmp_path, WAYS)
    checks = [result.check(f"ledger {name}") for name in WAYS]
    assert [check["verdict"] for check in checks] == ["valid"] * len(WAYS)
    assert [check["evidence"]["found"] for check in checks] == [6, 6, 210]
    assert result.returncode == 0


def test_no_loss_is_hidden(tmp_path):
    lossy, forgetful = ["plain-shy-lossy", "plain-shy-unseen-lossy"], "plain-shy-forgets"
    result, truth = run(tmp_path, [*lossy, forgetful], workers=1)
    assert [counts(result.check(f"ledger {name}")) for name in lossy] == [truth["damage"][name] for name in lossy]
    assert (result.returncode, result.check(f"ledger {forgetful}")["verdict"]) == (1, "unknown")
