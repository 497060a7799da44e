"""Which objects of a mixed load must stay for a leftover. Without its filter, a rule may apply to everything.

Objects refer only to the shared objects of other resources, of which each process has one. The final reads also find
objects whose process is unknown, so a leftover keeps the shared objects of all processes.
"""

from collections.abc import Collection, Iterable
from dataclasses import dataclass, field


@dataclass
class Holdings:
    """What one process has created."""

    #: The paths that may exist, oldest first, with the names of their resources.
    existing: dict[str, str] = field(default_factory=dict)
    #: The paths of the objects that others lie in or refer to.
    shared: list[str] = field(default_factory=list)
    #: The resources of which a create returned no id.
    unlocated: list[str] = field(default_factory=list)


class Dependencies:
    """Between resources, by their names. Each is added after those that it needs."""

    def __init__(self) -> None:
        self._ancestors: dict[str, set[str]] = {}
        #: The targets of each resource's references, and their ancestors.
        self._referred: dict[str, set[str]] = {}

    def add(self, name: str, parent: str | None, referred: Iterable[str]) -> None:
        self._ancestors[name] = self._lineage(parent) if parent else set()
        self._referred[name] = {needed for target in referred for needed in self._lineage(target)}

    def _lineage(self, name: str) -> set[str]:
        return {name, *self._ancestors.get(name, ())}

    def dependent(self, name: str, remaining: Collection[str], undeleted: Collection[str]) -> str | None:
        """Return a resource for which the shared objects of `name` must stay.

        `remaining` are the resources that still have objects, and `undeleted` those of them whose DELETE has failed.
        Other descendants are expected to go with their ancestor.
        """
        for other, ancestors in self._ancestors.items():
            if name in ancestors:
                if other in undeleted:
                    return other
            elif other in remaining and name in self._referred[other]:
                return other
        return None
