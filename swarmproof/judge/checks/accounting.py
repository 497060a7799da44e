"""Accounts for every observation of a run: a fault or a tolerance explains it, or it decides, or it is noted."""

import contextlib
from collections.abc import Iterable, Sequence
from typing import Final

from swarmproof.core.intervals import joined
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.case import Case
from swarmproof.judge.kinds import FAILED_CLASS, FAILED_NAME, OVERLOAD
from swarmproof.judge.kinds.row import Kind
from swarmproof.judge.kinds.table import kind_of_observation
from swarmproof.judge.observations.rulings import Ruling
from swarmproof.judge.observations.tolerances import Tolerance, parse_tolerance
from swarmproof.judge.outages.decision.background_errors import were_rejected
from swarmproof.judge.questions import EXPLAINED, NOTED
from swarmproof.judge.verdict import INVALID, UNKNOWN
from swarmproof.records.measurements.request_names import covers
from swarmproof.records.run.faults import FaultPeriod
from swarmproof.records.run.observations import Observation
from swarmproof.records.run.service_kinds import REMOVED_POD, RESTART, UNHEALTHY, UNRECOVERED
from swarmproof.records.service.routes import ANY_ID

_WORST_FIRST: Final = (INVALID, UNKNOWN, NOTED, EXPLAINED)


class Accounting:
    """The faults and tolerances of one run, by which its observations are ruled on."""

    def __init__(self, case: Case) -> None:
        self._case = case
        self.tolerances: list[Tolerance] = []
        for text in case.info.tolerate:
            with contextlib.suppress(ValueError):  # that of a later release explains nothing here
                self.tolerances.append(parse_tolerance(text))
        self.tolerances += [
            Tolerance(name, operation)
            for name, route in self.tolerances
            if route and ANY_ID in route and case.latency
            for operation in case.latency.operations()
            if covers(route, operation)
        ]
        #: The periods that faults explain, merged and in order: begin, end and the first fault's title.
        self.windows = self._windows_of(case.fault_periods)

    def windows_for(self, subject: str) -> list[tuple[float, float, str]]:
        """Return the `windows` of the faults that can reach a request name, a user class or a service."""
        return self._windows_of_causes(self._within_reach(self._case.fault_periods, subject))

    def _windows_of_causes(self, faults: Sequence[FaultPeriod]) -> list[tuple[float, float, str]]:
        return self.windows if faults is self._case.fault_periods else self._windows_of(faults)

    def _within_reach(self, periods: Sequence[FaultPeriod], subject: str) -> Sequence[FaultPeriod]:
        reach, faults = self._case.reach, self._case.faults
        if reach.senders_of(subject):
            reaching = reach.faults_of_name(faults, subject)
        elif reach.server_of_class(subject):
            reaching = reach.faults_of_class(faults, subject)
        else:
            reaching = reach.faults_of_service(faults, subject)
        if len(reaching) == len(faults):  # an export has only the periods
            return periods
        within = set(map(FaultPeriod.of, reaching))
        return [period for period in periods if period in within]

    def _windows_of(self, faults: Iterable[FaultPeriod]) -> list[tuple[float, float, str]]:
        ordered = sorted(faults, key=lambda fault: fault.requested_ns)
        titles = {self._window_of(fault)[0]: fault.title for fault in reversed(ordered)}  # the earliest wins
        return [(begin, end, titles[begin]) for begin, end in joined(map(self._window_of, ordered))]

    def _window_of(self, fault: FaultPeriod) -> tuple[float, float]:
        begin = fault.requested_ns // NS_PER_S * NS_PER_S  # many observations are only known by their second
        return begin, self._case.deadlines[fault].at_ns

    def _possible_causes(self, observation: Observation, kind: Kind, at_ns: int) -> Sequence[FaultPeriod]:
        """A deploy does not explain the failure of a version that it has started. Another fault may."""
        case, subject = self._case, observation.subject
        if kind.by_command_only:
            return [FaultPeriod.of(fault) for fault in case.faults if fault.took_effect and fault.traits.runs_command]
        if observation.kind not in (RESTART, UNHEALTHY):
            return case.fault_periods
        services = self.services_of(subject)
        deploys = {one.id: one.deploy for one in case.faults if one.deploy and one.deploy.service in services}
        names = {observation.pod or subject}
        if not any(deploy.leaves_new_running(names, at_ns) for deploy in deploys.values()):
            return case.fault_periods
        return [FaultPeriod.of(one) for one in case.faults if one.took_effect and one.id not in deploys]

    def services_of(self, subject: str) -> set[str]:
        targets = self._case.info.targets
        return {subject, *(one.name for one in targets if subject in (member.name for member in one.members))}

    def _likeliest(self, faults: Sequence[FaultPeriod], subject: str, at_ns: int) -> FaultPeriod:
        """Of the faults whose window has that time: the latest that began before it, preferably on that service."""
        members = (member.name for one in self._case.info.targets if one.name == subject for member in one.members)
        names = {*self.services_of(subject), *members}
        on_subject = {FaultPeriod.of(fault) for fault in self._case.faults if names & {*fault.members, fault.target}}

        def rank(fault: FaultPeriod) -> tuple[bool, bool, int]:
            has_begun = fault.requested_ns <= at_ns or at_ns % NS_PER_S == 0  # only its second is known
            return has_begun, fault in on_subject, fault.requested_ns

        return max((one for one in faults if (window := self._window_of(one))[0] <= at_ns <= window[1]), key=rank)

    def fault_behind(self, observation: Observation) -> FaultPeriod | None:
        """Return the fault that explains an observation, if one does."""
        kind, from_ns = kind_of_observation(observation.kind), observation.from_ns
        if kind.by_fault and from_ns is not None:
            to_ns = from_ns if observation.to_ns is None else observation.to_ns
            faults = self._within_reach(self._possible_causes(observation, kind, from_ns), observation.subject)
            if any(begin <= from_ns <= end and to_ns <= end for begin, end, _ in self._windows_of_causes(faults)):
                return self._likeliest(faults, observation.subject, from_ns)
        return None

    def explanation(self, observation: Observation) -> str:
        """Return what explains an observation, such as "the fault kill db"; "" if nothing does."""
        if fault := self.fault_behind(observation):
            return f"the fault {fault.title}"
        kind = kind_of_observation(observation.kind)
        if kind.timing_subjects and observation.subject not in kind.timing_subjects:
            return ""
        for tolerance in self.tolerances:
            if tolerance.name in kind.tolerances and tolerance.subject in (None, observation.subject):
                if tolerance.name == OVERLOAD and tolerance.subject is None and self._was_always_rejected(observation):
                    continue
                return f"the tolerance {tolerance}"
        return ""

    def _was_always_rejected(self, observation: Observation) -> bool:
        """Whether a request or class never worked, and was rejected with a 4xx status that is no sign of overload."""
        latency, subject = self._case.latency, observation.subject
        if latency is None or observation.kind not in (FAILED_NAME, FAILED_CLASS):
            return False
        evidence = latency.evidence
        if subject in evidence.load.classes:
            names = list(evidence.load.classes[subject].requests)
        else:
            names = [name for name in latency.operations() if covers(subject, name)]
        return were_rejected(latency, names, less=evidence.overloads_of(names).total())

    def rule_on(self, observations: Iterable[Observation]) -> list[Ruling]:
        """Return the rulings, the most severe first. Like observations with the same explanation are merged."""
        groups: dict[tuple[str, str, str, str], list[Observation]] = {}
        for one in observations:
            groups.setdefault((one.kind, one.subject, one.full_text, self.explanation(one)), []).append(one)
        rulings = [self._ruling(group, key[-1]) for key, group in groups.items()]
        return sorted(rulings, key=lambda ruling: _WORST_FIRST.index(ruling.effect))

    def _ruling(self, group: Sequence[Observation], explanation: str) -> Ruling:
        first, kind = group[0], kind_of_observation(group[0].kind)
        times = [at for one in group for at in (one.from_ns, one.to_ns) if at is not None]
        if first.kind in (REMOVED_POD, UNRECOVERED) and (end_ns := self._case.info.load.end_ns):
            # Services are watched and probed after the load, which would give one outage several ends.
            until_ns = max(end_ns, *(found.from_ns or 0 for found in group))
            times = [min(at_ns, until_ns) for at_ns in times]
        return Ruling(
            first.kind,
            first.subject,
            first.full_text,
            EXPLAINED if explanation else kind.effect or UNKNOWN,
            explained_by=explanation,
            count=sum(one.count for one in group),
            from_s=round(max(0.0, self._case.seconds(min(times))), 1) if times else None,
            to_s=round(max(0.0, self._case.seconds(max(times))), 1) if times else None,
            is_listed=not explanation or kind.is_always_listed,
            next_step=first.next_step,
            brief=first.text,
        )
