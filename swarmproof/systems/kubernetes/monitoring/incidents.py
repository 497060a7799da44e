"""What happens to a workload that no fault asked for.

`judge.checks.availability.services` applies the recovery deadline.

Health is followed by pod and judged by workload, which also covers the pods of a surge or an autoscaler.
"""

import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Final

from swarmproof.records.run.observations import Observation
from swarmproof.records.run.run_info import Absence
from swarmproof.records.run.service_kinds import (
    CHANGED_WORKLOAD,
    FAILED_HARNESS,
    REMOVED_POD,
    RESTART,
    SCALED_WORKLOAD,
    UNHEALTHY,
)
from swarmproof.systems.kubernetes.monitoring import delays
from swarmproof.systems.kubernetes.pod import Exit, Pod

#: For each workload.
_MAX_INCIDENTS: Final = 1000
_EXIT_NOTICED_NS: Final = 3_000_000_000


@dataclass(slots=True)
class _Incident:
    observation: Observation
    #: The pod whose recovery or replacement ends it. Without one, the workload must become available.
    pod: Pod | None
    is_open: bool
    absence: Absence | None = None
    awaits_restart: bool = False


class Incidents:
    """Its workload's lock protects it."""

    def __init__(self, name: str, say: Callable[[str], None]) -> None:
        self._name, self._say = name, say
        self._incidents: list[_Incident] = []
        self._dropped_ns = 0
        #: While a workload starts, restarts are normal. Afterwards each incident is printed.
        self.is_started = False
        #: The longest start of a pod before the load.
        self.start_s = 0.0
        self._failing: dict[Pod, tuple[str, delays.FailingLiveness]] = {}

    def note_exit(self, subject: str, pod: Pod, end: Exit) -> None:
        where = f"pod {pod.name}" + (f", container {end.container}" if len(pod.statuses) > 1 else "")
        # A probe may notice a crash before the kubelet does.
        early = [one for one in self._incidents if one.pod is pod and one.observation.kind == UNHEALTHY]
        early = [one for one in early if end.at_ns - (one.observation.from_ns or 0) < _EXIT_NOTICED_NS]
        self._incidents = [one for one in self._incidents if one not in early]
        absence = self._restart_of(subject, pod, end.at_ns)
        _, failing = self._failing.pop(pod, ("", None))
        if failing and failing.may_end_it(end.at_ns):
            absence |= Absence(unnoticed_s=(end.at_ns - failing.first_ns) / 1e9 + failing.interval_s)
        self._add(RESTART, subject, f"{subject} {end} and was restarted ({where})", pod, absence)

    def note_failed_liveness(self, subject: str, pod: Pod) -> None:
        now_ns = time.monotonic_ns()
        self._failing = {other: entry for other, entry in self._failing.items() if entry[1].may_end_it(now_ns)}
        if pod in self._failing:
            self._failing[pod][1].add(now_ns)
        elif pod.has_started:
            self._failing[pod] = subject, delays.FailingLiveness(pod, now_ns)

    def note_loss(self, subject: str, pod: Pod) -> None:
        kind = REMOVED_POD if pod.is_terminating else RESTART
        absence = self._restart_of(subject, pod, time.monotonic_ns()) | Absence(back_off_s=0.0)
        self._add(kind, subject, f"{subject} lost its pod {pod.name}, which {pod.why_lost()}", pod, absence)

    def note_unready(self, subject: str, pod: Pod) -> None:
        probes_s = delays.readiness_s(pod, after_start=False)
        absence = Absence(service=subject, down_ns=time.monotonic_ns(), probes_s=probes_s)
        self._add(UNHEALTHY, subject, f"{subject} was not ready (pod {pod.name})", pod, absence)

    def note_scaling(self, before: int, after: int, *, is_planned: bool) -> None:
        text = f"{self._name} was scaled from {before} to {after} replicas"
        if not is_planned:
            self._add(SCALED_WORKLOAD, self._name, text)
        elif self.is_started:
            self._say(f"{text}, within the limits of its autoscaler")
        if not after:
            self._add(REMOVED_POD, self._name, f"{self._name} was unavailable, having been scaled to 0")

    def note_new_template(self) -> None:
        self._add(CHANGED_WORKLOAD, self._name, f"the pod template of {self._name} was changed")

    def note_recovery(self, *, is_available: bool) -> None:
        for one in self._incidents:
            if one.awaits_restart and one.absence and one.pod and one.pod.started_ns >= one.absence.down_ns:
                one.absence |= Absence(back_off_s=(one.pod.started_ns - one.absence.down_ns) / 1e9)
                one.awaits_restart = False
            if one.is_open and (one.pod.is_ready if one.pod and one.pod.is_live else is_available):
                one.observation = replace(one.observation, to_ns=time.monotonic_ns())
                one.pod, one.is_open = None, False
                if one.absence:
                    one.absence |= Absence(ready_ns=one.observation.to_ns)

    def absences(self) -> list[Absence]:
        """Including the restarts that failing liveness probes are about to cause. It needs no lock."""
        found = [incident.absence for incident in self._incidents if incident.absence]
        for pod, (subject, failing) in self._failing.copy().items():
            if pod.is_live and failing.may_end_it(time.monotonic_ns()):
                restart = self._restart_of(subject, pod, failing.first_ns)
                probes_s = restart.probes_s + failing.exit_within_s
                found.append(restart | Absence(has_exited=False, unnoticed_s=failing.interval_s, probes_s=probes_s))
        return found

    def _restart_of(self, subject: str, pod: Pod, down_ns: int) -> Absence:
        return Absence(
            service=subject,
            down_ns=down_ns,
            has_exited=True,
            back_off_s=delays.back_off_s(pod),
            start_s=self.start_s,
            probes_s=delays.readiness_s(pod, after_start=True),
        )

    def observations(self, load_start_ns: int, load_end_ns: int) -> list[Observation]:
        """Those of one load. Readiness that is lost after it does not count: some probes need load."""
        now_ns = time.monotonic_ns()
        found = [replace(one.observation, to_ns=now_ns) if one.is_open else one.observation for one in self._incidents]
        found = [
            one
            for one in found
            if (one.to_ns or one.from_ns or 0) >= load_start_ns
            if one.kind in (RESTART, REMOVED_POD) or (one.from_ns or 0) <= load_end_ns
        ]
        if self._dropped_ns > load_start_ns:
            text = f"{self._name} had more than {_MAX_INCIDENTS} incidents, and the later ones were not recorded"
            found.append(Observation(FAILED_HARNESS, self._name, text))
        return found

    def _add(self, kind: str, subject: str, text: str, pod: Pod | None = None, absence: Absence | None = None) -> None:
        if not self.is_started:
            return
        if len(self._incidents) >= _MAX_INCIDENTS:
            self._dropped_ns = time.monotonic_ns()
            return
        observation = Observation(kind, subject, text, time.monotonic_ns(), pod=pod.name if pod else "")
        is_open = kind in (RESTART, REMOVED_POD, UNHEALTHY)
        self._incidents.append(_Incident(observation, pod, is_open, absence, awaits_restart=kind == RESTART))
        self._say(text)
