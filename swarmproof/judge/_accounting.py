"""Accounts for every observation of a run: a fault or a tolerance explains it, or it decides, or it is noted."""

import contextlib
import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Final

from swarmproof.judge._rules import DEFAULT_RULE, NOTED, RULES, Tolerance, parse_tolerance
from swarmproof.judge.case import NS_PER_S, Case
from swarmproof.judge.verdict import _SEVERITY, INVALID, UNKNOWN, Check, _Ruling
from swarmproof.records._observations import Observation
from swarmproof.records._service_kinds import RESTART, UNHEALTHY
from swarmproof.records.faults import FaultPeriod

EXPLAINED: Final = "explained"

_WORST_FIRST: Final = (INVALID, UNKNOWN, NOTED, EXPLAINED)
#: A reason names so many observations; verdict.json has so many of each check.
_NAMED: Final = 3
_KEPT: Final = 100


class Accounting:
    """The faults and tolerances of one run, by which its observations are ruled on."""

    def __init__(self, case: Case) -> None:
        self._case = case
        self.tolerances: list[Tolerance] = []
        for text in case.info.tolerate:
            with contextlib.suppress(ValueError):  # that of a later release explains nothing here
                self.tolerances.append(parse_tolerance(text))
        #: The periods that faults explain, merged and in order: begin, end and the first fault's title.
        self.windows = self._windows_of(case.fault_periods)

    def _windows_of(self, faults: Iterable[FaultPeriod]) -> list[tuple[float, float, str]]:
        windows: list[tuple[float, float, str]] = []
        deadline_ns = self._case._recovery_bound_s * NS_PER_S
        for fault in sorted(faults, key=lambda fault: fault.requested_ns):
            begin = fault.requested_ns // NS_PER_S * NS_PER_S  # many observations are only known by their second
            end = float("inf") if fault.healed_ns is None else fault.healed_ns + deadline_ns
            if windows and begin <= windows[-1][1]:
                first, last, title = windows[-1]
                windows[-1] = first, max(last, end), title
            else:
                windows.append((begin, end, fault.title))
        return windows

    def _windows_for(self, observation: Observation, at_ns: int) -> list[tuple[float, float, str]]:
        """A deploy does not explain the failure of a version that it has started. Another fault may."""
        if observation.kind not in (RESTART, UNHEALTHY):
            return self.windows
        case, subject = self._case, observation.subject
        services = {subject, *(one.name for one in case.info.targets if subject in (m.name for m in one.members))}
        deploys = {one.id: one.deploy for one in case.faults if one.deploy and one.deploy.service in services}
        names = {subject, *re.findall(r"[\w.-]+", observation.text)}  # only the text names a pod
        if not any(deploy.leaves_new_running(names, at_ns) for deploy in deploys.values()):
            return self.windows
        return self._windows_of(FaultPeriod.of(one) for one in case.faults if one.took_effect and one.id not in deploys)

    def explanation(self, observation: Observation) -> str:
        """Return what explains an observation, such as "the fault kill db"; "" if nothing does."""
        rule = RULES.get(observation.kind, DEFAULT_RULE)
        if rule.by_fault and observation.from_ns is not None:
            to_ns = observation.from_ns if observation.to_ns is None else observation.to_ns
            for begin, end, title in self._windows_for(observation, observation.from_ns):
                if begin <= observation.from_ns and to_ns <= end:
                    return f"the fault {title}"
        for tolerance in self.tolerances:
            if tolerance.name in rule.tolerances and tolerance.subject in (None, observation.subject):
                return f"the tolerance {tolerance}"
        return ""

    def rule_on(self, observations: Iterable[Observation]) -> list[_Ruling]:
        """Return the rulings, the most severe first. Like observations with the same explanation are merged."""
        groups: dict[tuple[str, str, str, str], list[Observation]] = {}
        for one in observations:
            groups.setdefault((one.kind, one.subject, one.text, self.explanation(one)), []).append(one)
        rulings = [self._ruling(group, key[-1]) for key, group in groups.items()]
        return sorted(rulings, key=lambda ruling: _WORST_FIRST.index(ruling.effect))

    def _ruling(self, group: Sequence[Observation], explanation: str) -> _Ruling:
        first, rule = group[0], RULES.get(group[0].kind, DEFAULT_RULE)
        times = [at for one in group for at in (one.from_ns, one.to_ns) if at is not None]
        return _Ruling(
            first.kind,
            first.subject,
            first.text,
            EXPLAINED if explanation else rule.effect,
            explained_by=explanation,
            count=sum(one.count for one in group),
            from_s=round(max(0.0, self._case.seconds(min(times))), 1) if times else None,
            to_s=round(max(0.0, self._case.seconds(max(times))), 1) if times else None,
            is_listed=not explanation or rule.is_always_listed,
        )

    def apply(self, check: Check) -> Check:
        """Rule on a check's observations. One that is more severe than the check's verdict replaces that."""
        if not check.observations:
            return check
        rulings = self.rule_on(check.observations)
        check = replace(check, observations=(), rulings=(*check.rulings, *rulings[:_KEPT]))
        worst = rulings[0].effect
        if worst not in (INVALID, UNKNOWN):
            return check
        if _SEVERITY[worst] <= _SEVERITY[check.verdict]:
            return check
        return replace(check, verdict=worst, reason=describe([one for one in rulings if one.effect == worst]))


def describe(rulings: Sequence[_Ruling]) -> str:
    """Return the first few rulings as the reason of a check."""
    more = [f"and {len(rulings) - _NAMED} more"] if len(rulings) > _NAMED else []
    return "; ".join([*(one.sentence for one in rulings[:_NAMED]), *more])
