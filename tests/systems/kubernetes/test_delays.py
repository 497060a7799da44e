"""The deadline allows for the kubelet's probes."""

import pytest

from swarmproof.core.exit_codes import EXIT_VALID
from tests.systems.kubernetes.target_manifests import service, workload
from tests.systems.kubernetes.target_runs import checks_of, lines_of, run, write_plan

pytestmark = [pytest.mark.kubernetes, pytest.mark.usefixtures("python_image")]

BREAK = """
[[fault]]
kind = "command"
target = "web"
at = "3s"
for = "0.1s"
command = "python3 -c 'import sys, urllib.request as r; r.urlopen(sys.argv[1])' http://{web:80}/unready?999"
"""


def test_a_liveness_probe_may_take_longer_than_the_plain_deadline(tmp_path):
    probe = {"httpGet": {"path": "/ready", "port": 8000}, "periodSeconds": 6, "failureThreshold": 4}
    write_plan(tmp_path, workload("web", livenessProbe=probe), service("web"), seconds=60, more=BREAK)
    done = run(tmp_path)
    assert any(line["kind"] == "restarted service" for line in lines_of(tmp_path, "observations.jsonl"))
    assert done.returncode == EXIT_VALID
    assert checks_of(tmp_path)["faults"]["evidence"]["faults"][0]["deadline_s"] > 25
