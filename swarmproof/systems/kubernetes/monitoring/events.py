"""Kubernetes events about the workloads. All go to the logs, and warnings also into messages and the report."""

import math
import time
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from swarmproof.core.redaction import redact
from swarmproof.core.redaction.logs import quote_output
from swarmproof.records.run.observations import Observation
from swarmproof.records.run.service_kinds import KUBERNETES_WARNING
from swarmproof.systems.kubernetes.pod import FAILED_EVENT, Pod
from swarmproof.targets.kubernetes_api import Object

_MAX_WARNINGS: Final = 500
#: The cause of a failed pull or mount comes at the end of a long message.
_MAX_CHARS: Final = 1024
_SHOWN: Final = 5


def describe(event: Object) -> str:
    """One line. The message of a failed probe quotes the container's output."""
    about, message = event.get("involvedObject", {}), str(event.get("message", ""))
    message = quote_output(message) if event.get("reason") in ("Unhealthy", "ProbeWarning") else redact(message)
    text = " ".join(message.split())[:_MAX_CHARS]
    return f"{event.get('type')} {event.get('reason')} on {about.get('kind')} {about.get('name')}: {text}"


def is_failed_liveness(event: Object) -> bool:
    """The kubelet names the kind of probe only in its message."""
    return event.get("reason") == "Unhealthy" and str(event.get("message")).startswith("Liveness probe failed")


class Events:
    """The latest warnings, each with the workload or other object that it concerns."""

    def __init__(self) -> None:
        self._warnings: dict[str, Observation] = {}
        #: For the warnings about a pod, its uid. The pods of a StatefulSet reuse their names.
        self._pods: dict[str, str] = {}
        self._reasons: dict[str, str] = {}

    def note_warning(self, event: Object, subject: str) -> None:
        """A repeated event is an update of the same object."""
        key, now_ns = event["metadata"]["uid"], time.monotonic_ns()
        if known := self._warnings.get(key):
            self._warnings[key] = replace(known, text=describe(event), to_ns=now_ns, count=known.count + 1)
            return
        if len(self._warnings) >= _MAX_WARNINGS:
            del self._warnings[oldest := next(iter(self._warnings))]
            self._pods.pop(oldest, None)
            del self._reasons[oldest]
        if (about := event.get("involvedObject", {})).get("kind") == "Pod" and subject:
            self._pods[key] = about.get("uid", "")
        self._reasons[key] = str(event.get("reason"))
        self._warnings[key] = Observation(KUBERNETES_WARNING, subject, describe(event), now_ns, now_ns)

    def warnings_about(self, subject: str, pods: Sequence[Pod] = (), since_ns: int = 0) -> list[str]:
        """One for each reason, the latest last. A subject of "" is the rest of the namespace, such as a volume.

        Of a workload's pods only these count, each since it last became ready.
        """
        from_ns = {"": since_ns} | {pod.uid: max(pod.ready_ns, since_ns) for pod in pods}
        found = [
            (self._reasons.get(key), one)
            for key, one in self._warnings.copy().items()
            if one.subject in (subject, "") and (one.to_ns or 0) >= from_ns.get(self._pods.get(key, ""), math.inf)
        ]
        found.sort(key=lambda pair: pair[1].to_ns or 0)
        texts = {reason: warning.text for reason, warning in found}
        if any(pod.cannot_pull for pod in pods):
            texts.pop(FAILED_EVENT, None)
        return list(texts.values())[-_SHOWN:]

    def observations(self, from_ns: int, to_ns: int) -> list[Observation]:
        return [
            one if (one.from_ns or 0) >= from_ns else replace(one, from_ns=one.to_ns, count=1)
            for one in self._warnings.copy().values()
            if one.subject and (one.to_ns or 0) >= from_ns and (one.from_ns or 0) <= to_ns
        ]
