"""The opening plan of docs/guides/kubernetes.md, in the tests' context."""

import json

import pytest

from tests.documents.commands import files_of
from tests.support.console import assert_exit
from tests.systems.kubernetes.cluster import CONTEXT
from tests.systems.kubernetes.target_manifests import listed, service, workload
from tests.systems.kubernetes.target_runs import faults_of, run

pytestmark = [pytest.mark.kubernetes, pytest.mark.usefixtures("python_image")]


def test_the_deleted_pod_is_replaced(tmp_path):
    for name, text in (files_of("docs/guides/services.md") | files_of("docs/guides/kubernetes.md")).items():
        (tmp_path / name).write_text(text.replace('"staging"', f'"{CONTEXT}"'))
    # A connection to the deleted pod's address may get no answer. The run is then UNKNOWN, and asks for this timeout.
    script = tmp_path / "locustfile.py"
    script.write_text(script.read_text().replace('get("/")', 'get("/", timeout=3)'))
    web = workload("web", pod={"terminationGracePeriodSeconds": 2})
    (tmp_path / "k8s").mkdir()
    (tmp_path / "k8s/web.json").write_text(json.dumps(listed(web, service("web"))))
    assert_exit(run(tmp_path), 0)
    assert [fault["took_effect"] for fault in faults_of(tmp_path)] == [True]
