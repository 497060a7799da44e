"""The opening plan of docs/guides/kubernetes.md, in the tests' context."""

import json

import pytest

from tests.documents.commands import files_of
from tests.judge.outages.truth.restarting import write_plan
from tests.support.console import assert_exit
from tests.support.real_runs import count_in, real_run
from tests.systems.kubernetes.cluster import CONTEXT
from tests.systems.kubernetes.target_manifests import listed, service, workload
from tests.systems.kubernetes.target_runs import faults_of


@pytest.mark.kubernetes
@pytest.mark.usefixtures("python_image")
def test_the_deleted_pod_is_replaced(tmp_path):
    for name, text in files_of("docs/guides/kubernetes.md").items():
        (tmp_path / name).write_text(text.replace('"staging"', f'"{CONTEXT}"'))
    web = workload("web", pod={"terminationGracePeriodSeconds": 2})
    (tmp_path / "k8s").mkdir()
    (tmp_path / "k8s/web.json").write_text(json.dumps(listed(web, service("web"))))
    assert_exit(real_run(tmp_path, "plan.toml", rate=None), 0)
    assert [fault["took_effect"] for fault in faults_of(tmp_path)] == [True]


@pytest.mark.extended
@pytest.mark.parametrize(("after_restart", "code"), [("ignores-ten", 0), ("ignores-all", 1)])
def test_its_script_gets_past_a_request_without_a_reply(tmp_path, after_restart, code):
    write_plan(tmp_path, files_of("docs/guides/kubernetes.md")["locustfile.py"], after_restart)
    result = real_run(tmp_path, "plan.toml", users=10, rate=None)
    assert count_in(tmp_path / "served", "ignored")() >= 10
    assert (result.returncode, result.check("liveness")["verdict"]) == (code, "invalid" if code else "valid")
