"""What a store can be said to promise, and which checks establish it.

`WorkloadSpec.claims` is the only source for both: plans and `swarmproof check` accept the claims that it lists, and a
verdict calls a claim kept only if all its checks are valid and examined operations of the users.
"""

from collections.abc import Collection, Mapping, Sequence
from itertools import chain
from typing import Any, Final, Literal, get_args

from swarmproof.core.message import Message
from swarmproof.judge.answers import decide
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.finding import Finding, summarize
from swarmproof.judge.kinds import NOTHING_EXAMINED
from swarmproof.judge.public_check import as_check, as_checks
from swarmproof.judge.questions import DATA
from swarmproof.judge.transactions.levels import LEVELS, SERIALIZABLE
from swarmproof.judge.verdict import INVALID, NOT_APPLICABLE, UNKNOWN, Claimed, Verdict
from swarmproof.judge.weighing import beyond_claim, doubt_pass
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.workloads import KEYS as KEYS  # noqa: PLC0414
from swarmproof.records.workloads import installed, is_declared

#: About keys, from strong to weak.
Claim = Literal["linearizable", "sequential", "no lost writes"]

LINEARIZABLE: Final = "linearizable"
SEQUENTIAL: Final = "sequential"
NO_LOST_WRITES: Final = "no lost writes"

CLAIMS: Final[tuple[Claim, ...]] = get_args(Claim)

#: Workloads bring their own claims: see `known_claims`.
AnyClaim = str

_DURABILITY: Final = "durability"
#: For the claims of a workload that looks for lost writes with `loss_checks.add_durability`.
DURABLE: Final[dict[str, tuple[str, ...]]] = {NO_LOST_WRITES: (_DURABILITY,)}
#: For those of a workload of transactions.
ISOLATED: Final[dict[str, tuple[str, ...]]] = dict.fromkeys((SERIALIZABLE, *LEVELS), ("isolation",))


#: The check that a verdict gets when no other check examined a claim.
NAME: Final = "claim"


def known_claims() -> tuple[str, ...]:
    """The claims of all installed workloads."""
    return tuple(dict.fromkeys(chain(CLAIMS, LEVELS, *(spec.claims for spec in installed().values()))))


def claim_in(value: object) -> Claim:
    """The claim as far as it is about keys; by default the strongest."""
    return next((claim for claim in CLAIMS if claim == value), LINEARIZABLE)


def stated_in(facts: Mapping[str, Any]) -> str | None:
    """The claim that was stated according to run.json. Earlier releases wrote the default there without a mark."""
    info = RunInfo.from_json(facts)
    is_stated = info.claims != LINEARIZABLE if info.claims_stated is None else info.claims_stated
    return info.claims if is_stated else None


def claim_for(workload: str, stated: str | None) -> str:
    """What a workload is judged by: the stated claim if it can be checked there, else the default."""
    possible = installed()[workload].claims
    return stated if stated is not None and stated in possible else next(iter(possible))


def why_uncheckable(claim: str | None, workloads: Collection[str]) -> str:
    """Why no check of these workloads can establish the claim; "" when one can, or nothing is claimed."""
    obstacle = _obstacle(claim, workloads)
    return obstacle.text if obstacle else ""


def _obstacle(claim: str | None, workloads: Collection[str]) -> Message | None:
    possible = dict.fromkeys(one for name in workloads if name in installed() for one in installed()[name].claims)
    if claim is None or claim in possible:
        return None
    if not possible:
        text = f"{claim!r} cannot be checked: the users record no history of writes and reads"
        return Message(text, "use a Ledger or StoreUser")
    return Message(f"{claim!r} is not a claim about {' and '.join(workloads)}: it is one of {', '.join(possible)}")


def verdict_on_claims(by_workload: Mapping[str, Sequence[Assessment]], stated: str | None) -> Verdict:
    """The verdict on the claims, from the checks of each workload that the users ran."""
    verdict = Verdict([], claims=stated if stated in (SEQUENTIAL, NO_LOST_WRITES) else "")
    unexamined = [Finding.from_message(NAME, UNKNOWN, why)] if (why := _obstacle(stated, by_workload)) else []
    for workload, answers in by_workload.items():
        if workload not in installed():  # not installed: its only check is UNKNOWN
            verdict.checks += as_checks(answers)
            continue
        claim = claim_for(workload, stated)
        needed = tuple(one for name in installed()[workload].claims[claim] for one in _names_for(name, answers))
        checks = [under_claim(_unless_unexamined(check), claim, workload) for check in answers]
        found = [check for check in checks if check.name in needed and check.verdict != NOT_APPLICABLE]
        answer = decide(finding for check in found for finding in check.all_findings()).verdict
        if len(found) < len(needed) and answer != INVALID:
            answer = UNKNOWN
            unexamined.append(Finding.of(NAME, UNKNOWN, f"no check examined {claim!r} for {workload}"))
        if stated not in (None, claim):
            verdict.omissions.append(f"{stated!r} for {workload}: no check of that workload establishes it")
        verdict.claimed.append(Claimed(workload, claim, claim == stated or is_declared(workload), answer, needed))
        verdict.checks += as_checks(_with_default_claim(check, verdict.claimed[-1]) for check in checks)
    if unexamined:
        verdict.checks.append(as_check(Assessment(NAME, [summarize(unexamined)])))
    return verdict


def _names_for(name: str, checks: Sequence[Assessment]) -> list[str]:
    names = [check.name for check in checks]
    return [name] if name in names else [one for one in names if one.startswith(f"{name} ")] or [name]


def _unless_unexamined(check: Assessment) -> Assessment:
    if check.examined is not None and check.examined.operations:
        return check
    return doubt_pass(check, Finding.of(NOTHING_EXAMINED, UNKNOWN, "no operation of the users was examined"))


def _with_default_claim(check: Assessment, claimed: Claimed) -> Assessment:
    """A store need not have promised what nobody claimed, except that it keeps its data."""
    if claimed.stated or check.verdict != INVALID or check.name not in claimed.checks:
        return check
    finding = check.headline
    sentence = f"{finding.sentence} ({claimed.claim!r} is only swarmproof's default claim)"
    return check if finding.question == DATA else check.reworded(sentence, details=check.reason)


def under_claim(check: Assessment, claim: str, workload: str = KEYS) -> Assessment:
    """The check as it counts: one that fails beyond what was claimed is only reported. A lost write always counts."""
    table = installed()[workload].claims
    of_another_claim = check.name not in table[claim] and any(check.name in names for names in table.values())
    return beyond_claim(check) if of_another_claim and check.name != _DURABILITY else check
