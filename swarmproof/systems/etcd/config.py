"""Its [[target]] table."""

from collections.abc import Mapping
from typing import Literal

from swarmproof.systems.etcd.target import STALE_AFTER_PAUSE_PAGE, fixed_for_pauses, installed
from swarmproof.targets.runtime.errors import TargetNotStarted
from swarmproof.targets.tables import (
    ClusterTable,
    OneThreeOrFive,
)


class EtcdTable(ClusterTable):
    """An etcd cluster; the program comes with the distribution."""

    kind: Literal["etcd"]
    nodes: OneThreeOrFive = 3

    def warnings(self, faults: Mapping[str, str]) -> list[str]:
        if "pause" not in faults:
            return []
        try:
            _, version = installed()
        except TargetNotStarted:
            return []  # starting it reports that
        fixed = fixed_for_pauses(version)
        if fixed is None:
            return []
        return [
            f"{faults['pause']}: etcd {'.'.join(map(str, version))} can answer reads with old values when a "
            f"process is paused; {fixed} does not ({STALE_AFTER_PAUSE_PAGE})"
        ]
