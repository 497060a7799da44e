"""The check `services`: by each recovery deadline every service is running and healthy, and stays so.

The supervisor records exits, restarts and failed health checks. Those that outlast a deadline become violations here.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import asdict, replace
from itertools import pairwise
from typing import Final, NamedTuple

from swarmproof.core.message import Message
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.availability.fault_words import end_of
from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds.table import kind_of_observation
from swarmproof.judge.questions import NOTED
from swarmproof.judge.verdict import VALID
from swarmproof.records.run import old_texts
from swarmproof.records.run.faults import FaultPeriod
from swarmproof.records.run.observations import Observation, tolerate_options
from swarmproof.records.run.service_kinds import (
    CHANGED_WORKLOAD,
    EXIT,
    FAILED_HARNESS,
    KUBERNETES_WARNING,
    LATE_SERVICE,
    LEADER_CHANGE,
    OF_CHILDREN,
    REMOVED_POD,
    RESTART,
    SCALED_WORKLOAD,
    UNHEALTHY,
    UNHEALTHY_AT_END,
    UNRECOVERED,
    UNREPLACED_CHILD,
    in_one_line,
)

NAME: Final = "services"

#: A suggested deadline is so many times the recovery, which varies between runs.
_MARGIN: Final = 1.5
#: These do not show that a service was down, so no deadline applies.
_WITHOUT_DEADLINE: Final = frozenset({*OF_CHILDREN, CHANGED_WORKLOAD, REMOVED_POD, SCALED_WORKLOAD, KUBERNETES_WARNING})
#: The kinds of `Case.observations` that this check accounts for.
KINDS: Final = frozenset({RESTART, EXIT, UNHEALTHY, UNHEALTHY_AT_END, FAILED_HARNESS, *_WITHOUT_DEADLINE})


class _BeforeDeadline(Observation):
    """A longer load would have shown whether the service recovers."""

    @classmethod
    def of(cls, observation: Observation) -> Observation:
        text = f"{observation.text}, and the load ended before the recovery deadline"
        return cls(**asdict(replace(observation, text=text)))


def assess(case: Case) -> Assessment | None:
    """Return None if nothing happened to a service. The rules make the verdict worse where they have to."""
    accounting = Accounting(case)
    found = [*(one for one in case.observations if one.kind in KINDS), *_unreplaced_children(case)]
    found = [_as_tolerated(case, accounting, one) for one in found]
    found += _deaths_without_observation(case, found)
    if all(one.kind != FAILED_HARNESS for one in found):  # otherwise the services may not be to blame
        found = [_with_deadline(case, accounting, one, found) for one in found]
    found += [one for one in _leader_changes(case) if not accounting.explanation(one)]
    if not found:
        return None
    found = [_with_label(case, one) for one in found]
    deciding = [
        one for one in found if kind_of_observation(one.kind).effect != NOTED and not accounting.explanation(one)
    ]
    evidence = {"ended_before_deadline": set(map(type, deciding)) == {_BeforeDeadline}}
    reason = "no service was down or unhealthy without an explanation"
    return Assessment(NAME, [Finding.of(NAME, VALID, reason)], evidence, observations=tuple(found))


def _with_label(case: Case, observation: Observation) -> Observation:
    """The supervisor begins its sentences with the node's name, which is also their subject."""
    node, label = observation.subject, case.info.node_label(observation.subject)

    def labelled(text: str) -> str:
        return label + text.removeprefix(node) if text.startswith(f"{node} ") else text

    return replace(observation, text=labelled(observation.text), details=labelled(observation.details))


def _unreplaced_children(case: Case) -> Iterator[Observation]:
    """Nothing heals `kill-child` but the service itself, so its deadline counts from the kill."""
    within_s = case.recovery_bound_s
    for fault in case.faults:
        name, killed_ns, late_s = fault.chosen, fault.requested_ns, fault.figures.get("replaced_s")
        if (waited_s := fault.figures.get("unreplaced_s")) is not None:
            text = f"{name} had not replaced its killed child after {waited_s:.1f} s"
            unreplaced = Observation(UNREPLACED_CHILD, name, text, killed_ns)
            yield _BeforeDeadline.of(unreplaced) if waited_s < within_s else unreplaced
        elif late_s is not None and late_s > within_s:
            others = [
                one for one in case.faults if one is not fault and one.requested_ns < killed_ns + late_s * NS_PER_S
            ]
            if all(one.healed_ns is not None and one.healed_ns < killed_ns for one in others):
                text = f"{name} replaced its killed child after {late_s:.1f} s, past the deadline of {within_s:g} s"
                yield Observation(UNREPLACED_CHILD, name, text, killed_ns)


def _as_tolerated(case: Case, accounting: Accounting, observation: Observation) -> Observation:
    """A tolerance for a target covers its replicas, instances and nodes."""
    for target in case.info.targets:
        if any(member.name == observation.subject for member in target.members):
            renamed = replace(observation, subject=target.name)
            if accounting.explanation(renamed) and not accounting.explanation(observation):
                return renamed
    return observation


def _deaths_without_observation(case: Case, found: Sequence[Observation]) -> list[Observation]:
    """Runs before 0.2.0 have only a sentence for each exit, without its time."""
    if case.info.lists_records:
        return []
    known = {old_texts.service_that_died(one.text) for one in found if one.kind in (RESTART, EXIT, FAILED_HARNESS)}
    deaths = [(old_texts.service_that_died(death), death) for death in case.info.unexpected_deaths or ()]
    return [Observation(EXIT, name, in_one_line(death)) for name, death in deaths if name not in known]


def _with_deadline(
    case: Case, accounting: Accounting, observation: Observation, found: Sequence[Observation]
) -> Observation:
    """Return the observation, as a violation if the service was down or unhealthy beyond a deadline."""
    from_ns, load_end_ns = observation.from_ns, case.info.load.end_ns
    if from_ns is None or load_end_ns is None or accounting.explanation(observation):
        return observation
    if observation.kind == REMOVED_POD:
        return replace(observation, text=f"something outside the plan interfered: {observation.text}")
    if observation.kind in _WITHOUT_DEADLINE:
        return observation
    to_ns = load_end_ns if observation.kind == EXIT else min(observation.to_ns or from_ns, load_end_ns)
    windows = accounting.windows_for(observation.subject)
    is_in_fault = any(begin <= from_ns <= end for begin, end, _ in windows)
    if missed := _missed_deadline(case, observation, (from_ns, to_ns), windows, is_in_fault=is_in_fault):
        return _as_violation(observation, missed, _recovered_ns(case, accounting, observation, found), load_end_ns)
    if is_in_fault and observation.kind in (EXIT, UNHEALTHY_AT_END):
        return _BeforeDeadline.of(observation)
    if observation.kind == RESTART and not is_in_fault:
        step = f"see in its log why it exited, or add {tolerate_options('restarts', [observation.subject])}"
        message = Message(f"{observation.text} outside the faults", step)
        return replace(
            observation, text=message.sentence, next_step=observation.next_step or step, details=message.text
        )
    return observation


class _Missed(NamedTuple):
    """A deadline that a service missed, and the event from which it counts."""

    since_ns: float
    since: str
    within_s: float


def _missed_deadline(
    case: Case,
    observation: Observation,
    period_ns: tuple[int, int],
    windows: Sequence[tuple[float, float, str]],
    *,
    is_in_fault: bool,
) -> _Missed | None:
    """Return the first deadline within the period of a trouble. Each of the `windows` ends with that of a fault."""
    from_ns, to_ns = period_ns
    # What was broken before a fault is not that fault's doing.
    missed = [end for begin, end, _ in windows if begin <= from_ns <= end < to_ns]
    if observation.kind == UNHEALTHY_AT_END and windows and windows[-1][1] < to_ns:
        missed.append(windows[-1][1])  # a probe at the end cannot tell since when
    if missed:
        deadlines = ((fault, case.deadlines[FaultPeriod.of(fault)]) for fault in case.faults if fault.took_effect)
        fault, deadline = next(entry for entry in deadlines if entry[1].at_ns == missed[0])
        return _Missed(deadline.healed_ns, end_of(fault), deadline.within_s)
    within_s = case.recovery_bound_s
    is_lasting = observation.kind in (UNHEALTHY, UNHEALTHY_AT_END) and to_ns - from_ns > within_s * NS_PER_S
    return _Missed(from_ns, "it became unhealthy", within_s) if is_lasting and not is_in_fault else None


def _as_violation(observation: Observation, missed: _Missed, back_ns: float, load_end_ns: int) -> Observation:
    """Say that the service recovered late, at `back_ns`, or not during the load."""
    since_ns, since, within_s = missed
    after_s = (min(back_ns, load_end_ns) - since_ns) / NS_PER_S
    kind, what, step = UNRECOVERED, f"never recovered in the {after_s:.1f} s of load after {since}", ""
    if back_ns < load_end_ns:
        kind, what = LATE_SERVICE, f"recovered {after_s:.1f} s after {since}, past the deadline of {within_s:g} s"
        step = f"see in the log of {observation.subject} what delayed it; "
        step += f"if that is acceptable, set recovery_within_s = {math.ceil(_MARGIN * after_s)} under [evidence]"
    elif observation.kind == EXIT:
        step = f"see in the log of {observation.subject} why it exited"
    seen = observation.text
    if seen.startswith(f"{observation.subject} "):
        seen = f"it{seen.removeprefix(observation.subject)}"
    return replace(observation, kind=kind, text=f"{observation.subject} {what}: {seen}", next_step=step)


def _recovered_ns(case: Case, accounting: Accounting, first: Observation, found: Sequence[Observation]) -> float:
    """When the trouble of a service ended, with all that followed before it had stayed up; infinite if it did not."""
    names, until_ns = accounting.services_of(first.subject), float(first.to_ns or first.from_ns or 0)
    stable_ns = case.recovery_bound_s * NS_PER_S
    troubles = (other for other in found if other.subject in names and other.kind not in _WITHOUT_DEADLINE)
    for trouble in sorted(troubles, key=lambda other: other.from_ns or 0):
        if (trouble.from_ns or math.inf) <= until_ns + stable_ns:
            until_ns = max(until_ns, trouble.to_ns or math.inf)
    return until_ns


def _leader_changes(case: Case) -> Iterator[Observation]:
    for cluster in dict.fromkeys(one.cluster for one in case.all_leaders):
        leaders = [one for one in case.all_leaders if one.cluster == cluster and one.leader is not None]
        for old, new in pairwise(leaders):
            if new.leader != old.leader and new.at_ns > case.start_ns:
                yield Observation(LEADER_CHANGE, cluster, f"the leader of {cluster} changed without a fault", new.at_ns)
