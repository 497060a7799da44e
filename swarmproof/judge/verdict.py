"""`Verdict`: the result of a run. `answers.decide` derives it from the findings of the checks.

``invalid`` > ``unknown`` > ``valid``. A check that has nothing to do with a run (no key-value operations, no
faults) says ``not applicable`` and does not count. Thresholds are separate: a run can be correct and too slow.
"""

import itertools
from collections.abc import Collection, Sequence
from dataclasses import asdict, dataclass, field
from typing import Any

from swarmproof.core.listing import name_some
from swarmproof.judge.answers import Decision, decide, harness_error
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.assessment import Examined as Examined  # noqa: PLC0414
from swarmproof.judge.imported_checks import assessment_of
from swarmproof.judge.kinds import INVARIANT as INVARIANT  # noqa: PLC0414
from swarmproof.judge.kinds import RACE, THRESHOLDS
from swarmproof.judge.public_check import Check as Check  # noqa: PLC0414
from swarmproof.judge.questions import HARNESS_ERROR
from swarmproof.judge.questions import INVALID as INVALID  # noqa: PLC0414
from swarmproof.judge.questions import MISSED as MISSED  # noqa: PLC0414
from swarmproof.judge.questions import NOT_APPLICABLE as NOT_APPLICABLE  # noqa: PLC0414
from swarmproof.judge.questions import NOT_CLAIMED as NOT_CLAIMED  # noqa: PLC0414
from swarmproof.judge.questions import UNKNOWN as UNKNOWN  # noqa: PLC0414
from swarmproof.judge.questions import VALID as VALID  # noqa: PLC0414
from swarmproof.judge.wording import grouped as grouped  # noqa: PLC0414
from swarmproof.judge.wording import lasting as lasting  # noqa: PLC0414
from swarmproof.judge.wording import plural as plural  # noqa: PLC0414
from swarmproof.judge.wording import share as share  # noqa: PLC0414
from swarmproof.records.histories.lost_write_list import LostWriteList
from swarmproof.records.storage.json_record import JsonRecord

SEVERITY = {NOT_APPLICABLE: 0, MISSED: 0, NOT_CLAIMED: 0, VALID: 1, UNKNOWN: 2, INVALID: 3}
_WORST_FIRST = (INVALID, UNKNOWN, MISSED, NOT_CLAIMED, VALID, NOT_APPLICABLE)


#: The checks that the summary of a valid run quotes after the claims. The report has the others.
_ALWAYS_SUMMARIZED = ("protocol", "faults", "thresholds")

#: The wording of a weaker claim that held, and the claim that each stronger check would establish.
_CLAIMED = {"no lost writes": "no acknowledged write is lost"}
_STRONGER = {"linearizability": "linearizable", "sequential": "sequential"}

NOTHING_CLAIMED = "the test had no threshold, ledger or invariant to check"
NO_WRITE_CHECKED = "no user write was checked"


@dataclass(frozen=True, slots=True)
class Claimed:
    """What became of the claim about one workload, according to the checks that establish it."""

    workload: str
    claim: str
    #: False: nobody claimed it, it is only the workload's default.
    stated: bool
    verdict: str
    checks: tuple[str, ...]

    def to_json(self) -> dict[str, Any]:
        return {**asdict(self), "checks": list(self.checks)}


def distinct_names(results: Sequence[tuple[str, str]]) -> list[str]:
    """Return a unique name for each (name, verdict). Of equal names the worst keeps it, and the next is `name (2)`.

    Several workloads can each have a check such as `durability`, and a lookup by name must not find only the good one.
    """
    ranks = [_WORST_FIRST.index(verdict if verdict in _WORST_FIRST else UNKNOWN) for _, verdict in results]
    names = [name for name, _ in results]
    taken, seen = set(names), set[str]()
    for index in sorted(range(len(names)), key=ranks.__getitem__):
        name = names[index]
        if name in seen:
            names[index] = next(one for number in itertools.count(2) if (one := f"{name} ({number})") not in taken)
            taken.add(names[index])
        seen.add(name)
    return names


def _reasons(checks: Sequence[Assessment], verdict: str) -> list[str]:
    """Several races that failed share one reason, because each resource has three and they tend to fail together."""
    races = [check for check in checks if check.family == RACE]
    if len(races) < 2 or verdict != INVALID:
        return list(dict.fromkeys(check.reason for check in checks))
    names = name_some(list(dict.fromkeys(check.headline.subject for check in races)))
    others = [check.reason for check in checks if check.family != RACE]
    return [*others, f"concurrent requests gave wrong results in {len(races)} races on {names}, without a fault"]


class Amendments(JsonRecord):
    """What a check of a finished run has added to it: the names of marks, tolerances and thresholds."""

    marks: Sequence[str] = ()
    tolerate: Sequence[str] = ()
    thresholds: Sequence[str] = ()


@dataclass(slots=True)
class Verdict:
    """The answer for a run or a history."""

    checks: list[Check]
    invalid_keys: list[str] = field(default_factory=list)
    unknown_keys: list[str] = field(default_factory=list)
    operations: int = 0
    judged_in_s: float = 0.0
    #: What failed in the harness itself, a sentence each: a lost worker, a load that did not begin.
    harness_problems: list[str] = field(default_factory=list)
    #: For a history file: its format and its workload.
    taken_for: str = ""
    #: What the run was judged by, when that is less than linearizability.
    claims: str = ""
    #: What no single check is responsible for leaving out: unread nodes, limits of the fault model.
    omissions: list[str] = field(default_factory=list)
    #: One for each workload that the users ran.
    claimed: list[Claimed] = field(default_factory=list)
    #: The kind of finding of each harness problem whose cause is known, such as a service that exited.
    harness_kinds: dict[str, str] = field(default_factory=dict)
    #: With these, it is not the run's own verdict, and is never stored.
    amendments: Amendments | None = None

    @property
    def assessments(self) -> list[Assessment]:
        """The internal form of `checks`, which is public and may have been changed."""
        return list(map(assessment_of, self.checks))

    @property
    def decision(self) -> Decision:
        """The five answers, and the findings behind them with their next steps."""
        errors = [harness_error(text, self.harness_kinds.get(text, HARNESS_ERROR)) for text in self.harness_problems]
        findings = [finding for check in self.assessments for finding in check.all_findings()]
        # A harness problem is only a sentence. The observation of the same event has its diagnosis.
        steps = {finding.kind: finding.next_step for finding in findings if finding.is_diagnosed}
        return decide([*(error.with_diagnosis(steps.get(error.kind, "")) for error in errors), *findings])

    @property
    def verdict(self) -> str:
        """The worst of the checks; without any that counts there was no data, which is ``unknown``."""
        return self.decision.verdict

    @property
    def has_claims(self) -> bool:
        """Whether the run has a workload, an invariant or a threshold of its own."""
        made = (check for check in self.checks if check.verdict != NOT_APPLICABLE and not _is_only_default(check))
        return bool(self.claimed or {check.kind for check in made} & {INVARIANT, THRESHOLDS})

    @property
    def exit_code(self) -> int:
        """0 valid, 1 invalid, 2 unknown, 3 when the harness failed, 4 valid but a threshold was missed.

        A proven violation outranks a harness error.
        """
        return self.decision.exit_code

    @property
    def counterexample(self) -> dict[str, Any] | None:
        """The first counterexample of the checks."""
        return next((check.counterexample for check in self.checks if check.counterexample), None)

    @property
    def not_checked(self) -> list[str]:
        """Everything that the verdict does not cover, one phrase each."""
        phrases = [*self.omissions, *(one for check in self.checks for one in check.not_checked)]
        if self.losses is None and not any(check.writes.is_omitted for check in self.assessments):
            phrases.insert(0, f"lost writes: {'no check looked for them' if self.claimed else NO_WRITE_CHECKED}")
        return list(dict.fromkeys(phrases))

    @property
    def losses(self) -> dict[str, Any] | None:
        """The totals of the checks that looked for lost writes; None when none did."""
        checks = self.assessments
        looking = [check for check in checks if check.writes.acknowledged is not None and not check.writes.is_follower]
        if not looking:
            return None
        decided = [check.writes for check in looking if check.verdict != UNKNOWN and check.writes.lost is not None]
        units = {check.examined.what for check in looking if check.examined is not None}
        return {
            "acknowledged": sum(check.writes.acknowledged or 0 for check in looking),
            "lost": sum(writes.lost or 0 for writes in decided),
            "duplicated": sum(check.writes.duplicated for check in checks),
            "what": units.pop() if len(units) == 1 else "acknowledged writes",
            "at_least": len(decided) < len(looking) or any(writes.is_lower_bound for writes in decided),
        }

    @property
    def lost_write_lists(self) -> list[LostWriteList]:
        """The lost writes of each check that has proved some, and can name them."""
        return [listed for check in self.assessments if check.verdict == INVALID and (listed := check.writes.listed)]

    def check(self, name: str) -> Check:
        """The check of that name; the worst, if several have it. Errors: KeyError."""
        names = distinct_names([(check.name, check.verdict) for check in self.checks])
        return dict(zip(names, self.checks, strict=True))[name]

    @property
    def summary(self) -> str:
        """The reasons that carry the verdict, in one line."""
        worst = self.verdict
        reasons = _reasons([check for check in self.assessments if check.verdict == worst], worst)
        if worst == VALID:
            reasons = [*self._established(), *self._valid(_ALWAYS_SUMMARIZED)] or reasons
            reasons += [] if self.claimed else [NO_WRITE_CHECKED]
        if defaults := [one.claim for one in self.claimed if not one.stated and one.verdict == worst != UNKNOWN]:
            named = f"{' and '.join(map(repr, dict.fromkeys(defaults)))} is only swarmproof's default claim"
            if worst == INVALID or len(defaults) == len(self.claimed):
                reasons[0] += f" ({named if worst == INVALID else 'default claim'})"
        if worst == VALID:
            reasons = self._with_reservations(reasons)
        reasons += [check.reason for check in self.checks if check.verdict == MISSED]
        return "; ".join(reasons) if reasons else "there is nothing to check"

    def _with_reservations(self, reasons: list[str]) -> list[str]:
        """Put what a VALID does not mean into the first reason."""
        noted = [one.sentence for check in self.checks for one in check.rulings if one.effect == "noted"]
        if noted:
            more = f", with {plural(len(noted) - 1, 'more observation')}" if noted[1:] else ""
            return [f"but {noted[0]}{more}{'' if self.has_claims else f', and {NOTHING_CLAIMED}'}", *reasons]
        return reasons if self.has_claims else [f"{reasons[0]}, but {NOTHING_CLAIMED}", *reasons[1:]]

    def _valid(self, names: Collection[str]) -> list[str]:
        return [check.reason for check in self.checks if check.name in names and check.verdict == VALID]

    def _established(self) -> list[str]:
        """The claims that their checks established, and what became of the stronger claims."""
        kept = [one for one in self.claimed if one.verdict == VALID]
        if not any(one.claim == self.claims for one in kept):
            return [*self._valid({name for one in kept for name in one.checks}), *self._valid(["durability"])]
        clauses = [f"{_CLAIMED.get(self.claims, self.claims)}, as claimed"]
        clauses += self._valid({name for one in kept if one.workload != "keys" for name in one.checks})
        clauses += [
            check.reason for check in self.checks if check.verdict == NOT_CLAIMED and check.name not in _STRONGER
        ]
        for check in self.assessments:  # the strongest comes first, and implies the others
            if check.name not in _STRONGER:
                continue
            if check.verdict_if_claimed == UNKNOWN:
                clauses.append(f"whether it was {_STRONGER[check.name]} is not known: {check.reason}")
            elif check.verdict == NOT_CLAIMED:
                clauses.append(f"not {_STRONGER[check.name]}{check.brief and ': '}{check.brief}")
            elif check.verdict == VALID:
                if _STRONGER[check.name] != self.claims:
                    clauses.append(f"it was {_STRONGER[check.name]}, too")
                break
        return clauses

    def to_json(self) -> dict[str, Any]:
        return {
            "verdict": self.verdict,
            **({"claims": self.claims} if self.claims else {}),
            "exit_code": self.exit_code,
            "summary": self.summary,
            **self.decision.to_json(),
            "has_claims": self.has_claims,
            "claimed": [one.to_json() for one in self.claimed],
            "not_checked": self.not_checked,
            "observations": [one.to_json() | {"check": check.name} for check in self.checks for one in check.rulings],
            **({"losses": losses} if (losses := self.losses) else {}),
            "checks": [check.to_json() for check in self.checks],
            "invalid_keys": self.invalid_keys,
            "unknown_keys": self.unknown_keys,
            "operations": self.operations,
            "harness_problems": self.harness_problems,
            "judged_in_s": round(self.judged_in_s, 3),
            **({"taken_for": self.taken_for} if self.taken_for else {}),
            **({"amendments": self.amendments.to_json()} if self.amendments else {}),
        }


def _is_only_default(check: Check) -> bool:
    return check.kind == THRESHOLDS and "default" in check.evidence and not check.evidence.get("results")
