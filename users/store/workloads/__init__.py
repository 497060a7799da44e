"""The task classes of the installed workloads, which `--workload` selects."""

from collections import ChainMap
from collections.abc import Iterator, Mapping
from typing import Any, Final, cast

from swarmproof.core.registry import PluginError, check_items, load_class
from swarmproof.records.workloads import KEYS, SPECS, is_declared, needed_methods
from swarmproof.targets.stores.store import FURTHER_METHODS, Store
from swarmproof.users.store.workloads.base import Workload


def _check(workload: type[Workload]) -> None:
    """Errors: PluginError."""
    check_items(workload, "needs", str)
    tasks = getattr(workload, "tasks", None)
    if not (isinstance(tasks, Mapping) and tasks and all(isinstance(weight, int) for weight in tasks.values())):
        raise PluginError(f'`tasks` of {workload.__name__} must give its methods with weights, as in {{"write": 1}}')
    for name in tasks:
        if not callable(getattr(workload, name, None)):
            raise PluginError(f"{workload.__name__} must define {name}(self, client), which `tasks` names")


class _Installed(Mapping[str, type[Workload]]):
    def __getitem__(self, name: str) -> type[Workload]:
        """Errors: KeyError, PluginError."""
        if (tasks := SPECS[name].tasks) is None:
            raise KeyError(name)
        with SPECS.blaming(name):
            workload: type[Workload] = load_class(tasks, Workload)
            _check(workload)
        return workload

    def __iter__(self) -> Iterator[str]:
        return (name for name in SPECS if name != KEYS and not is_declared(name))

    def __len__(self) -> int:
        return sum(1 for _ in self)


#: By name. A locustfile may replace the tasks of a workload here.
WORKLOADS: Final[ChainMap[str, type[Workload]]] = ChainMap({}, cast(Any, _Installed()))


def workload_methods(store: type[Store]) -> tuple[str, ...]:
    """The methods of a store that workloads use, including those that only a plugin defines."""
    return store.having({*FURTHER_METHODS}.union(*needed_methods().values()))
