"""The built-in plans for PostgreSQL, with their first fault: what the usual setting loses, the safe one keeps."""

import json
import re
from pathlib import Path

import pytest

from swarmproof.records.run.faults import read_faults
from swarmproof.records.run_directory import RunDirectory
from tests.end_to_end.shorter import run_shorter
from tests.support.components import require_postgres
from tests.support.console import assert_exit

pytestmark = pytest.mark.further

#: Without a run time, the load outlasts the failover and pg_rewind, however long they take.
#: The plan's rate would overload a slow machine that runs other tests too.
SHORTER = {
    'run_time = "40s"': "",
    'rate = "200/s"': 'rate = "60/s"',
    "[load]": "[evidence]\nrecovery_within_s = 5\n[load]",
    'at = "6s"': "after_operations = 200",
}
#: A load that the machine stalls must still write while the primary is cut off.
CERTAIN_LOSS = {
    'run_time = "40s"': 'run_time = "14s"',
    'rate = "200/s"': 'rate = "60/s"',
    'at = "6s"': "after_operations = 60",
    'cut_links = "300ms"': 'cut_links = "2.5s"',
}
SETTING = "synchronous_standby_names = 'ANY 1 (n1,n2,n3)'"


@pytest.mark.timeout(300)
@pytest.mark.parametrize(("name", "verdict"), [("postgres-async", "invalid"), ("postgres-sync", "valid")])
def test_a_failover_loses_writes_unless_a_replica_has_to_have_them(name: str, verdict: str, tmp_path: Path) -> None:
    require_postgres()
    changes = CERTAIN_LOSS if verdict == "invalid" else SHORTER
    done = run_shorter([name], changes, tmp_path, until="# Users without a timeout")[name]
    run = RunDirectory.open(tmp_path / name / "runs" / "latest")
    assert_exit(done, 1 if verdict == "invalid" else 0)
    (fault,) = read_faults(run)
    assert fault.took_effect
    assert fault.after["term"] == fault.before["term"] + 1
    promoted, rejoined = [action["what"] for action in json.loads(run.file("run.json").read_text())["actions"]]
    assert "was promoted, by swarmproof's failover script" in promoted
    assert "by pg_rewind" in rejoined
    lost = re.search(r"acknowledged (UPDATE|INSERT).* gone: .* committed on n1 and never reached n", done.stdout)
    assert (lost is not None) == (verdict == "invalid"), done.stdout
    assert (SETTING in done.stdout) == (verdict == "invalid")
