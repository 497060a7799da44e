"""Removing a run's data may take any time, as long as it makes progress."""

import time
from contextlib import nullcontext

import pytest

from swarmproof.records.steps import advance
from swarmproof.targets.stores import housekeeping
from swarmproof.targets.stores.store import Node, Store


@pytest.mark.extended
@pytest.mark.parametrize("makes_progress", [True, False])
def test_only_a_removal_without_progress_is_given_up(makes_progress: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(housekeeping, "STEP_WITHIN_S", 0.5)

    class Slow(Store):
        def connect(self, node):
            return object()

        def remove_run(self, mark):
            for _ in range(30):
                time.sleep(0.05)
                if makes_progress:
                    advance("removing")
            return ["30 keys"]

    keeper = housekeeping.Housekeeper(Slow, Slow, [Node(1, "127.0.0.1", 9)], "0123abcd")
    keeper.connect_within_s = 0.5
    with nullcontext() if makes_progress else pytest.raises(housekeeping.ClusterError):
        assert keeper.remove() == ["30 keys"]
