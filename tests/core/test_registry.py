"""Where the built-in entry points come from."""

from swarmproof.core.registry import Registry
from swarmproof.records.workloads import WorkloadSpec


def test_stale_metadata_of_a_checkout_hides_no_workload(tmp_path, monkeypatch):
    stale = tmp_path / "swarmproof.egg-info"
    stale.mkdir()
    (stale / "PKG-INFO").write_text("Name: swarmproof\nVersion: 0.1.0\n")
    (stale / "entry_points.txt").write_text("[swarmproof.workloads]\nremoved = swarmproof.removed:SPEC\n")
    monkeypatch.syspath_prepend(tmp_path)
    workloads = Registry("swarmproof.workloads", WorkloadSpec)
    assert "keys" in workloads
    assert "removed" not in workloads
