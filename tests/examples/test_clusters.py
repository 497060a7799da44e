"""etcd and the Raft node pass as ordinary programs, and their own logs confirm that each fault hit a leader."""

from pathlib import Path

import pytest

from tests.examples.cluster_runs import EXAMPLES, assert_survives_all_three_faults, run_example
from tests.support.components import require, require_namespaces


@pytest.mark.extended
def test_the_raft_node_survives_kill_pause_and_partition(tmp_path: Path) -> None:
    require_namespaces()
    assert_survives_all_three_faults(run_example(EXAMPLES / "raft/plan.toml", tmp_path), "role=leader term={term}\n")


@pytest.mark.extended
def test_etcd_survives_kill_pause_and_partition(tmp_path: Path) -> None:
    require("etcd")
    require_namespaces()
    assert_survives_all_three_faults(run_example(EXAMPLES / "etcd/plan.toml", tmp_path), "became leader at term {term}")
