"""`--stop-timeout` is advised only for tasks that are known to complete."""

from types import SimpleNamespace

import pytest

from swarmproof.report.topics.load_account import often_cut_tasks
from tests.judge.outages.cases.sessions import CALL, Session


@pytest.mark.parametrize(("completed", "failed", "expected"), [(20, 0, ["Reader.read"]), (0, 0, []), (0, 4, [])])
def test_an_endless_task_is_not_named(completed, failed, expected):
    case = Session(faults=()).at(CALL, range(25)).case()
    account = case.latency.evidence.load.classes["Reader"]
    account.started, account.has_service = 4, True
    account.tasks["Reader.read"] = completed + failed + 4
    account.task_ends["Reader.read"] = [completed, failed, 0, 4]
    assert often_cut_tasks(SimpleNamespace(with_warm_up=case.latency, info=case.info)) == expected
