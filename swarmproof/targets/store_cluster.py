"""The base of clusters that are probed through a client library, and whose replicas may lag behind the leader."""

import importlib.util
import shutil
import time
from abc import abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, Final

from swarmproof.targets.base import Context
from swarmproof.targets.cluster import ClusterTarget
from swarmproof.targets.leader_watch import LEADER
from swarmproof.targets.runtime.errors import TargetNotStarted
from swarmproof.targets.runtime.process import State
from swarmproof.targets.stores.store import Node, Store

LOOK_AGAIN_S: Final = 0.02

#: What a plan may say in `settings`.
Setting = str | int | float | bool


class StoreTarget(ClusterTarget):
    """A cluster that is probed through its client library. `settings` are the store's own, for each node."""

    def __init__(self, nodes: int, around: Context, *, settings: Mapping[str, Setting] | None = None, **more: Any):
        self.around = around  # settings may depend on it
        self._take_settings(settings or {})
        super().__init__(nodes, around, **more)

    @abstractmethod
    def _take_settings(self, settings: Mapping[str, Setting]) -> None:
        """Called once, before there are nodes. Errors: TargetNotStarted for settings that a plan may not change."""

    def wait_until_all_answer(self, timeout_s: float, *, skip_the_dead: bool = False) -> list[str]:
        """Wait until every node answers and has the leader's writes. Return the names of those that did not in time.

        A former leader that still claims its role counts as lagging.
        """
        began_ns = time.monotonic_ns()  # what the leader said before lacks the last writes
        deadline = time.monotonic() + timeout_s
        silent = super().wait_until_all_answer(timeout_s, skip_the_dead=skip_the_dead)
        if not self.has_leader:
            return silent
        watch = self.start_watching()
        leads: int | None = None
        wanted = 0
        with watch.urgently():
            while True:
                leader = self.leader()
                if leader is not None and leader.node != leads:
                    status = watch.status(leader.node, began_ns)
                    if status is not None:
                        leads, wanted = leader.node, status.position
                behind = []
                for member in self.members:
                    status = watch.status(member.node_id)
                    follows = status is not None and (status.role != LEADER or member.node_id == leads)
                    if member.name in silent or (skip_the_dead and member.process.state is State.EXITED):
                        continue
                    if status is None or not follows or status.position < wanted:
                        behind.append(member.name)
                if not behind or time.monotonic() > deadline:
                    return [*silent, *behind]
                time.sleep(LOOK_AGAIN_S)

    def outdated_readers(self, late: Sequence[str]) -> list[int]:
        """Return the numbers of the nodes named in `late`: a lagging replica serves stale reads."""
        return [member.node_id for member in self.members if member.name in late]


def require_library(module: str, kind: str, extra: str = "stores") -> None:
    """Errors: TargetNotStarted when the client library that the supervisor speaks to `kind` with is missing."""
    if importlib.util.find_spec(module) is None:
        raise TargetNotStarted(
            f"cannot start {kind}: the library {module} is not installed; install the extra with "
            f"pip install 'swarmproof[{extra}]'"
        )


def require_program(kind: str, package: str, *names: str) -> str:
    """The path of the first of these programs that is installed. Errors: TargetNotStarted."""
    for path in filter(None, map(shutil.which, names)):
        return path
    raise TargetNotStarted(
        f"cannot start {kind}: there is no program {names[0]!r}; install the package {package} "
        f"(Debian, Ubuntu: apt-get install {package})"
    )


def check_setting(kind: str, name: str, *, reserved: object, valid: object = True) -> None:
    """Errors: TargetNotStarted for a setting that a plan may not change, or that its file cannot hold."""
    if reserved or not valid:
        why = "is managed by swarmproof; remove it" if reserved else "contains an invalid character"
        raise TargetNotStarted(f"cannot start {kind}: its setting {name!r} {why}")


@contextmanager
def connected(store: Store, node: Node) -> Iterator[Store]:
    """Raises what the client library raises."""
    store.connection = store.connect(node)
    try:
        yield store
    finally:
        store.disconnect()
