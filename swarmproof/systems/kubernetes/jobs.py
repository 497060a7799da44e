"""The Jobs of the manifests, such as migrations, which must complete before the load starts."""

from collections.abc import Collection
from pathlib import Path

from swarmproof.systems.kubernetes.monitoring.events import Events
from swarmproof.systems.kubernetes.monitoring.logs import Logs
from swarmproof.systems.kubernetes.pod import Pod
from swarmproof.targets.kubernetes_api import Namespace, Object
from swarmproof.targets.runtime.errors import TargetNotStarted
from swarmproof.targets.runtime.process import describe_log


class Jobs:
    """It also copies the logs of all pods that belong to no workload."""

    def __init__(self, names: Collection[str], namespace: Namespace, logs: Logs, events: Events, log: Path) -> None:
        self._unfinished = set(names)
        self._namespace, self._logs, self._events, self._log_path = namespace, logs, events, log
        self._pods: dict[str, Pod] = {}

    def note_pod(self, body: Object, *, is_gone: bool) -> None:
        pod = self._pods.setdefault(body["metadata"]["uid"], Pod(body))
        pod.update(body, is_gone=is_gone)
        self._logs.follow(pod, self._log_path)
        if is_gone:
            del self._pods[pod.uid]

    def are_complete(self, timeout: str) -> bool:
        """`timeout`: the words for the error once the time is up. Errors: TargetError."""
        jobs = self._namespace.list("jobs") if self._unfinished else ()
        # One that is no longer there has finished, and its time to live is over.
        reached = {job["metadata"]["name"]: _conditions(job) for job in jobs}
        self._unfinished = {name for name in self._unfinished & reached.keys() if not reached[name] & _DONE}
        for name in sorted(self._unfinished):
            pods = [pod for pod in self._pods.copy().values() if pod.labels.get("job-name") == name]
            has_failed = "Failed" in reached[name] or any(pod.is_stuck() for pod in pods)
            if has_failed or timeout:
                what = "failed" if has_failed else f"did not complete {timeout}"
                lines = [f"the Job {name} {what}" + "".join(f": {pod.why_not_ready()}" for pod in pods[-1:])]
                lines += self._events.warnings_about("", pods[-1:])
                lines += [describe_log(self._log_path, self._logs.last_output(pod)) for pod in pods[-1:]]
                raise TargetNotStarted("\n    ".join(lines))
        return not self._unfinished


_DONE = frozenset({"Complete", "Suspended"})


def _conditions(job: Object) -> set[str]:
    return {one["type"] for one in job["status"].get("conditions", ()) if one["status"] == "True"}
