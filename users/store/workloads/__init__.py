"""The task classes of the installed workloads, which `--workload` selects."""

from collections import ChainMap
from collections.abc import Iterator, Mapping
from typing import Any, Final, cast

from swarmproof.records.workloads import KEYS, SPECS, is_declared, needed_methods
from swarmproof.registry import load_class
from swarmproof.stores.store import FURTHER_METHODS, Store
from swarmproof.users.store.workloads.base import Workload


class _Installed(Mapping[str, type[Workload]]):
    def __getitem__(self, name: str) -> type[Workload]:
        """Errors: KeyError, PluginError."""
        if (tasks := SPECS[name].tasks) is None:
            raise KeyError(name)
        return cast(type[Workload], load_class(tasks, Workload))

    def __iter__(self) -> Iterator[str]:
        return (name for name in SPECS if name != KEYS and not is_declared(name))

    def __len__(self) -> int:
        return sum(1 for _ in self)


#: By name. A locustfile may replace the tasks of a workload here.
WORKLOADS: Final[ChainMap[str, type[Workload]]] = ChainMap({}, cast(Any, _Installed()))


def workload_methods(store: type[Store]) -> tuple[str, ...]:
    """The methods of a store that workloads use, including those that only a plugin defines."""
    return store.having({*FURTHER_METHODS}.union(*needed_methods().values()))
