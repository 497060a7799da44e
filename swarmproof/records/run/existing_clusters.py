"""``clusters.json``: what the preflight found at each cluster that swarmproof did not start, and what was removed."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from swarmproof.records.histories.writers import Writer
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError
from swarmproof.records.storage.formats import CLUSTERS_FORMAT

CLUSTERS_JSON: Final = CLUSTERS_FORMAT.files
#: What happens to the run's data after the final reads.
REMOVE: Final = "remove"
KEEP: Final = "keep"
UNSUPPORTED: Final = "unsupported"
_AFTERWARDS: Final = {
    REMOVE: "it is removed after the final read",
    KEEP: "it is kept (--keep-data)",
    UNSUPPORTED: "it stays, because this store has no remove_run()",
}
_UNMARKED: Final = (
    "preflight: the script's tasks may also change keys that do not begin with self.keys.prefix; those are not restored"
)


@dataclass
class ExistingCluster:
    """`group`: the classes that share its keys. `removed` is None until the cleanup has succeeded."""

    writer: Writer
    group: str
    mark: str
    cleanup: str
    roles: dict[str, str] = field(default_factory=dict)
    creates: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    removed: list[str] | None = None
    problem: str = ""
    #: Whether the script has tasks of its own, which may write keys without the mark.
    has_script_tasks: bool = False
    #: The eviction count of each server process before the load, and by how much they grew until the cleanup.
    evictions_before: dict[str, int] = field(default_factory=dict)
    evicted: int = 0

    @property
    def is_pending(self) -> bool:
        """Whether the cleanup has yet to be attempted."""
        return self.cleanup != UNSUPPORTED and self.removed is None and not self.problem

    def preflight_lines(self) -> list[str]:
        """Without the warnings."""
        creates = ", ".join(self.creates) or f"keys that begin with {self.mark}/"
        roles = ", ".join(f"{address} {role}" for address, role in self.roles.items())
        return [
            *([f"preflight: {roles}"] if roles else []),
            f"preflight: run {self.mark} creates {creates}; {_AFTERWARDS[self.cleanup]}",
            *([_UNMARKED] if self.has_script_tasks else []),
        ]

    def count_evictions(self, now: dict[str, int]) -> None:
        """Only at the servers that led at both moments, so it is a lower bound."""
        self.evicted = sum(max(now.get(server, 0) - before, 0) for server, before in self.evictions_before.items())

    def eviction_line(self) -> str:
        """Empty if none is known."""
        keys = f"{self.evicted:,} key{'s' * (self.evicted != 1)}"
        return f"{self.writer.host.url} evicted {keys} during the run, which may include yours" if self.evicted else ""

    def cleanup_line(self) -> str:
        command = f"`swarmproof clean --host ... --run {self.mark}`"
        if self.cleanup == KEEP:
            return f"cleanup: the data is kept in {self.writer.host.url}; {command} removes it"
        if self.removed is None:
            why = self.problem or "the final reads did not finish"
            return f"cleanup: data may be left in {self.writer.host.url}: {why}; {command} removes it"
        return f"cleanup: removed {', '.join(self.removed) or 'nothing'}"


def write_clusters(run: RunDirectory, clusters: Sequence[ExistingCluster]) -> None:
    """Errors: OSError."""
    entries = [CLUSTERS_FORMAT.stamp({**vars(one), "writer": one.writer.to_json()}) for one in clusters]
    run.write_json(CLUSTERS_JSON, entries)


def read_clusters(run: RunDirectory) -> list[ExistingCluster]:
    """Errors: RunDirectoryError."""
    stored = run.read_json(CLUSTERS_JSON) or []
    CLUSTERS_FORMAT.check(stored, run.file(CLUSTERS_JSON))
    try:
        return [_from_json(one) for one in stored]
    except (KeyError, TypeError, ValueError, AttributeError) as error:
        raise RunDirectoryError(f"{run.file(CLUSTERS_JSON)} is damaged: {error!r}") from error


def _from_json(entry: dict[str, Any]) -> ExistingCluster:
    known = {name: value for name, value in entry.items() if name in ExistingCluster.__annotations__}
    known["writer"] = Writer.from_json(entry["writer"])
    return ExistingCluster(**known)
