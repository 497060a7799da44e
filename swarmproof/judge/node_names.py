"""The plan's names for the nodes of a history. Each store numbers its own nodes from 1."""

from collections.abc import Mapping
from functools import cached_property
from typing import Any

from swarmproof.records.histories.writers import written_in
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.workloads import KEYS


class NodeNames:
    """False if the history's numbers are those of the only cluster that the users addressed."""

    def __init__(self, facts: Mapping[str, Any], run: RunDirectory | None) -> None:
        self._run = run
        info = RunInfo.from_json(facts)
        stores = {name: dict(one.node_names) for name, one in info.final_reads.items()}
        clusters = [one for one in info.targets if one.name in stores]
        for cluster in clusters if len(clusters) > 1 else ():
            names = {str(number): member.name for number, member in enumerate(cluster.members, 1)}
            stores[cluster.name] = stores[cluster.name] or names
        self._stores: list[dict[str, str]] = list(stores.values())

    def __bool__(self) -> bool:
        return any(self._stores)

    def of(self, node: int, key: str) -> str:
        """The plain number if the key may belong to several stores that name this node differently."""
        names = [str(store.get(str(node), f"n{node}")) for store in self._stores]
        if len(set(names)) > 1:
            names = [name for name, keys in zip(names, self._keys, strict=False) if key in keys]
        return names[0] if len(set(names)) == 1 else f"n{node}"

    @cached_property
    def _keys(self) -> list[set[str]]:
        """The keys of each store. run.json lists the stores in the order of `written_in`."""
        written = written_in(self._run) if self._run else []
        return [set(one.names.get(KEYS, ())) for one in written] if len(written) == len(self._stores) else []
