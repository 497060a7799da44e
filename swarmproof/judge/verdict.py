"""The result of each check, and of the run. `answers.decide` derives the latter from the checks' findings.

``invalid`` > ``unknown`` > ``valid``. A check that has nothing to do with a run (no key-value operations, no
faults) says ``not applicable`` and does not count. Thresholds are apart: a run can be correct and too slow.
"""

import itertools
from collections.abc import Collection, Sequence
from dataclasses import asdict, dataclass, field
from typing import Any

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.core.listing import name_some
from swarmproof.judge.answers import Decision, decide, harness_error
from swarmproof.judge.kinds import INVARIANT as INVARIANT  # noqa: PLC0414
from swarmproof.judge.kinds.table import kind_of_observation
from swarmproof.judge.questions import HARNESS_ERROR, Finding, Question
from swarmproof.judge.questions import INVALID as INVALID  # noqa: PLC0414
from swarmproof.judge.questions import MISSED as MISSED  # noqa: PLC0414
from swarmproof.judge.questions import NOT_APPLICABLE as NOT_APPLICABLE  # noqa: PLC0414
from swarmproof.judge.questions import NOT_CLAIMED as NOT_CLAIMED  # noqa: PLC0414
from swarmproof.judge.questions import UNKNOWN as UNKNOWN  # noqa: PLC0414
from swarmproof.judge.questions import VALID as VALID  # noqa: PLC0414
from swarmproof.judge.weighing import findings_of
from swarmproof.records.run import old_texts
from swarmproof.records.run.observations import Observation

EXIT_HARNESS_FAILED = EXIT_HARNESS  # its name in release 0.1.0

SEVERITY = {NOT_APPLICABLE: 0, MISSED: 0, NOT_CLAIMED: 0, VALID: 1, UNKNOWN: 2, INVALID: 3}
_WORST_FIRST = (INVALID, UNKNOWN, MISSED, NOT_CLAIMED, VALID, NOT_APPLICABLE)


#: What the summary of a valid run goes on with after the claims; the other checks stand in the report.
_WHATEVER_IS_CLAIMED = ("protocol", "faults", "thresholds")

#: Of claims that are less than the strongest: what is said when one held, and the checks of what is more.
_CLAIMED = {"no lost writes": "no acknowledged write is lost"}
_STRONGER = {"linearizability": "linearizable", "sequential": "sequential"}

NOTHING_CLAIMED = "nothing was claimed (no ledger, invariant or threshold)"
NO_WRITE_CHECKED = "no user write was checked"


def grouped(number: int) -> str:
    """Thousands apart: 118 204."""
    return f"{number:,}".replace(",", " ")


def plural(count: int, thing: str) -> str:
    """`1 read`, `1 204 reads`."""
    return f"{grouped(count)} {thing}{'' if count == 1 else 's'}"


def share(count: int, total: int, thing: str) -> str:
    """`1 of 1 key is`, `2 of 5 keys are`."""
    return f"{grouped(count)} of {plural(total, thing)} {'is' if count == 1 else 'are'}"


def lasting(time_ns: int) -> str:
    """Three digits and a unit, for a sentence: `3.21 s`, `412 ms`; of a history that counts ticks `7 ns`."""
    for unit, unit_ns in (("s", 1_000_000_000), ("ms", 1_000_000), ("us", 1_000)):
        if time_ns >= unit_ns:
            units = time_ns / unit_ns
            return f"{units:.{2 if units < 9.995 else 1 if units < 99.95 else 0}f} {unit}"
    return f"{time_ns} ns"


@dataclass(frozen=True, slots=True)
class Examined:
    """What a check looked at. The supervisor's probes are never part of it."""

    #: How many operations of the users, and what they are in the plural: "acknowledged writes", "requests".
    operations: int
    what: str = "operations"
    nodes: tuple[str, ...] = ()
    #: The period, in seconds from the start of the load.
    from_s: float | None = None
    to_s: float | None = None

    def to_json(self) -> dict[str, Any]:
        return {**asdict(self), "nodes": list(self.nodes)}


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


@dataclass(frozen=True, slots=True)
class Ruling:
    """An observation with its effect: "invalid", "unknown", "noted" or "explained".

    See `judge.observations.accounting`.
    """

    kind: str
    subject: str
    text: str
    effect: str
    explained_by: str = ""
    count: int = 1
    #: In seconds from the start of the load.
    from_s: float | None = None
    to_s: float | None = None
    #: Whether the console shows it. The report collapses the others.
    is_listed: bool = True
    next_step: str = ""

    @property
    def sentence(self) -> str:
        """The text with the count and the time."""
        details = [f"{grouped(self.count)} {kind_of_observation(self.kind).unit}"] if self.count > 1 else []
        if self.from_s is not None:
            is_moment = self.to_s in (None, self.from_s)
            details.append(f"at {self.from_s:g} s" if is_moment else f"from {self.from_s:g} s to {self.to_s:g} s")
        return f"{self.text} ({', '.join(details)})" if details else self.text

    def to_json(self) -> dict[str, Any]:
        return asdict(self) | {"sentence": self.sentence}

    @classmethod
    def from_json(cls, values: dict[str, Any]) -> "Ruling":
        """Errors: KeyError, TypeError or ValueError for what `to_json` did not write."""
        kind, subject, text, effect, why = (
            str(values[one]) for one in ("kind", "subject", "text", "effect", "explained_by")
        )
        from_s, to_s = (None if values[one] is None else float(values[one]) for one in ("from_s", "to_s"))
        is_listed, next_step = bool(values["is_listed"]), str(values.get("next_step", ""))
        return cls(kind, subject, text, effect, why, int(values["count"]), from_s, to_s, is_listed, next_step)


@dataclass(slots=True)
class Check:
    """The result of one check, such as `Check("order", INVALID, "note 7 was read before note 6")`."""

    #: Its name in the report, and in the claims that it establishes.
    name: str
    #: VALID, INVALID, UNKNOWN or NOT_APPLICABLE.
    verdict: str
    #: One sentence that explains the verdict.
    reason: str
    #: The counts behind it, as JSON data.
    evidence: dict[str, Any] = field(default_factory=dict)
    #: One violation as JSON data, with a ``sentence`` that describes it.
    counterexample: dict[str, Any] | None = None
    #: The keys that violate the check, and those that it could not decide. The verdict lists those of all checks.
    invalid_keys: tuple[str, ...] = ()
    unknown_keys: tuple[str, ...] = ()
    #: The reason in a few words, for a sentence about several checks.
    brief: str = ""
    #: The cause in the store's own terms: a ``sentence``, the ``next_step``, and the ``page`` of the store's manual.
    explanation: dict[str, str] | None = None
    #: The operations, nodes and period that it covers. It is filled in for the checks of a Checker.
    examined: Examined | None = None
    #: What the check left out, such as a skipped search or an unread node: one short phrase each.
    not_checked: tuple[str, ...] = ()
    #: Abnormal things that the check noticed. The judge turns them into `rulings`, which can worsen the verdict.
    observations: tuple[Observation, ...] = ()
    rulings: tuple[Ruling, ...] = ()
    #: What checks with names of the user's have in common, such as "invariant".
    family: str = ""
    #: The question that it answers. By default "data" if it looks for lost writes, and otherwise "replies".
    question: Question | None = None
    #: What the user should do if it fails.
    next_step: str = ""
    #: Its typed findings. Without any, the verdict and the reason are its finding.
    findings: tuple[Finding, ...] = ()

    @property
    def kind(self) -> str:
        """Its family, or else its name."""
        return self.family or self.name

    def to_json(self) -> dict[str, Any]:
        """Return its entry in verdict.json."""
        optional = {
            "brief": self.brief or None,
            "examined": self.examined and self.examined.to_json(),
            "not_checked": list(self.not_checked) or None,
            "explanation": self.explanation,
            "counterexample": self.counterexample,
        }
        result = {name: getattr(self, name) for name in ("name", "verdict", "reason", "evidence")}
        return result | {name: value for name, value in optional.items() if value is not None}

    def to_result(self) -> dict[str, Any]:
        """Without the evidence, whose size has no bound."""
        result = {name: getattr(self, name) for name in ("name", "verdict", "reason", "brief", "not_checked", "family")}
        result["findings"] = [finding.to_json() for finding in findings_of(self)]
        return result | ({"observations": [one.to_json() for one in self.rulings]} if self.rulings else {})

    @classmethod
    def from_result(cls, result: dict[str, Any]) -> "Check":
        """Errors: KeyError, TypeError or ValueError for what `to_result` did not write."""
        name, verdict, reason, brief = (str(result[one]) for one in ("name", "verdict", "reason", "brief"))
        if verdict not in SEVERITY:
            raise ValueError(f"there is no verdict {verdict}")
        not_checked = tuple(map(str, result["not_checked"]))
        rulings = tuple(map(Ruling.from_json, result.get("observations", ())))
        family = str(result.get("family", INVARIANT if old_texts.is_invariant(name) else ""))
        check = cls(name, verdict, reason, brief=brief, not_checked=not_checked, rulings=rulings, family=family)
        check.findings = tuple(map(Finding.from_json, result.get("findings", ())))
        return check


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


def _reasons(checks: Sequence[Check], verdict: str) -> list[str]:
    """Several races that failed share one reason, because each resource has three and they tend to fail together."""
    races = [check for check in checks if "race" in check.evidence]
    if len(races) < 2 or verdict != INVALID:
        return [check.reason for check in checks]
    names = name_some(list(dict.fromkeys(str(check.evidence.get("resource")) for check in races)))
    others = [check.reason for check in checks if "race" not in check.evidence]
    return [*others, f"concurrent requests gave wrong results in {len(races)} races on {names}, without a fault"]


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
    #: Of a history that others recorded: its format, and what it is about.
    taken_for: str = ""
    #: What the run was judged by, when that is less than linearizability.
    claims: str = ""
    #: What no single check is responsible for leaving out: unread nodes, limits of the fault model.
    omissions: list[str] = field(default_factory=list)
    #: One for each workload that the users ran.
    claimed: list[Claimed] = field(default_factory=list)
    #: The kind of finding of each harness problem whose cause is known, such as a service that exited.
    harness_kinds: dict[str, str] = field(default_factory=dict)

    @property
    def decision(self) -> Decision:
        """The five answers, and the findings behind them with their next steps."""
        errors = [harness_error(text, self.harness_kinds.get(text, HARNESS_ERROR)) for text in self.harness_problems]
        return decide([*errors, *(finding for check in self.checks for finding in findings_of(check))])

    @property
    def verdict(self) -> str:
        """The worst of the checks; without any that counts there was no data, which is ``unknown``."""
        return self.decision.verdict

    @property
    def has_claims(self) -> bool:
        """Whether the run has a workload, an invariant or a threshold."""
        kinds = {check.kind for check in self.checks if check.verdict != NOT_APPLICABLE}
        return bool(self.claimed or kinds & {INVARIANT, "thresholds"})

    @property
    def missed_threshold(self) -> bool:
        return any(check.verdict == MISSED for check in self.checks)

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
        if self.losses is None and not any(check.evidence.get("losses_undecided") for check in self.checks):
            phrases.insert(0, f"lost writes: {'no check looked for them' if self.claimed else NO_WRITE_CHECKED}")
        return list(dict.fromkeys(phrases))

    @property
    def losses(self) -> dict[str, Any] | None:
        """The totals of the checks that looked for lost writes; None when none did."""
        looking = [check for check in self.checks if "acknowledged_writes" in check.evidence]
        # What a following ledger lacks was never acknowledged to a client.
        looking = [check for check in looking if not check.evidence.get("follows")]
        if not looking:
            return None
        decided = [check for check in looking if check.verdict != UNKNOWN and "lost_writes" in check.evidence]
        units = {check.examined.what for check in looking if check.examined is not None}
        return {
            "acknowledged": sum(check.evidence.get("acknowledged_writes", 0) for check in looking),
            "lost": sum(check.evidence["lost_writes"] for check in decided),
            "duplicated": sum(check.evidence.get("duplicated_writes", 0) for check in self.checks),
            "what": units.pop() if len(units) == 1 else "acknowledged writes",
            "at_least": len(decided) < len(looking) or any(check.evidence.get("lost_at_least") for check in decided),
        }

    def check(self, name: str) -> Check:
        """The check of that name; the worst, if several have it. Errors: KeyError."""
        names = distinct_names([(check.name, check.verdict) for check in self.checks])
        return dict(zip(names, self.checks, strict=True))[name]

    @property
    def summary(self) -> str:
        """The reasons that carry the verdict, in one line."""
        worst = self.verdict
        reasons = _reasons([check for check in self.checks if check.verdict == worst], worst)
        if worst == VALID:
            reasons = [*self._established(), *self._valid(_WHATEVER_IS_CLAIMED)] or reasons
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
        told = [f"{_CLAIMED.get(self.claims, self.claims)}, as claimed"]
        told += self._valid({name for one in kept if one.workload != "keys" for name in one.checks})
        told += [check.reason for check in self.checks if check.verdict == NOT_CLAIMED and check.name not in _STRONGER]
        for check in self.checks:  # the strongest comes first, and whoever keeps it keeps the others
            if check.name not in _STRONGER:
                continue
            if check.verdict == NOT_CLAIMED and check.evidence.get("undecided"):
                told.append(f"whether it was {_STRONGER[check.name]} is not known: {check.reason}")
            elif check.verdict == NOT_CLAIMED:
                told.append(f"not {_STRONGER[check.name]}{check.brief and ': '}{check.brief}")
            elif check.verdict == VALID:
                return told if _STRONGER[check.name] == self.claims else [*told, f"it was {_STRONGER[check.name]}, too"]
        return told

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
        }
