"""What a run's deploys have changed in an existing namespace. It is undone when the run ends, however that happens."""

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from swarmproof.systems.kubernetes.deploys import templates
from swarmproof.systems.kubernetes.workload import Workload
from swarmproof.targets.kubernetes_api import Cluster, Namespace
from swarmproof.targets.kubernetes_api.registration import Registration
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.guard import Guard

_IMPORT_ROOT: Final = Path(__file__).parents[4]


class Changes:
    """`is_fresh`: the namespace is removed as a whole, so nothing needs to be undone."""

    def __init__(self, cluster: Cluster, namespace: Namespace, run: str, guard: Guard, *, is_fresh: bool) -> None:
        self._cluster, self._namespace, self._run, self._guard, self._is_fresh = (
            cluster,
            namespace,
            run,
            guard,
            is_fresh,
        )
        self._workloads: dict[tuple[str, str], Workload] = {}
        self._registration: Registration | None = None
        self._command = ""
        self._lock = threading.Lock()
        self._is_closed = False
        #: What `undo` could not restore.
        self.problem = ""

    @contextmanager
    def changing(self, workload: Workload) -> Iterator[None]:
        """Wraps each request that changes it, which `undo` must not overtake. Errors: TargetError."""
        key = workload.spec.resource, workload.name
        with self._lock:
            if self._is_closed:
                raise TargetError("the run is ending")
            if not self._is_fresh and key not in self._workloads:
                self._registration = self._registration or Registration(self._namespace, self._run)
                self._workloads[key] = workload
                lease, name = self._registration.name, self._namespace.name
                self._when_killed(templates.command_for(self._cluster, name, self._run, lease, list(self._workloads)))
            yield

    def undo(self, say: Callable[[str], None]) -> None:
        """Idempotent. Errors: TargetError."""
        with self._lock:
            self._is_closed = True
            registration, self._registration = self._registration, None
            if registration is None:
                return
            say(f"restoring the original pod template of {', '.join(name for _, name in self._workloads)}")
            within_s = max(one.ready_within_s for one in self._workloads.values())
            try:
                templates.undo_run(self._namespace, self._run, list(self._workloads), within_s)
            except TargetError as error:
                registration.end(is_clean=False)
                clean = f"swarmproof clean --context {self._cluster.context} --namespace {self._namespace.name}"
                self.problem = f"{error}; `{clean}` removes what else is left"
                raise TargetError(self.problem) from error
            finally:
                self._when_killed("")
            registration.end()

    def _when_killed(self, command: str) -> None:
        if command:
            self._guard.run_when_killed(command, _IMPORT_ROOT)
        if self._command:
            self._guard.run_when_killed(self._command, _IMPORT_ROOT, wanted=False)
        self._command = command
