"""The check `isolation`: does the history keep the level that the store claims?"""

from collections import Counter
from collections.abc import Sequence
from typing import Any, Final

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.finding import Finding
from swarmproof.judge.transactions import levels
from swarmproof.judge.transactions.anomalies import Anomaly
from swarmproof.judge.transactions.contention import untested
from swarmproof.judge.transactions.isolation import Isolation
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, grouped

NAME: Final = "isolation"

#: Transactions that a counterexample lists; a longer cycle is told in its sentence.
_MOST_LISTED: Final = 8


def assess(found: Isolation, claimed: str = levels.SERIALIZABLE, *, is_required: bool = True) -> Assessment:
    """`claimed`: one of `levels.LEVELS`. `is_required`: whether transactions must have overlapped."""
    answer = _answer(found, claimed)
    undecided = levels.weakest(found.unsettled - found.refuted)
    answer.not_checked = tuple(f"{level} ({found.why_unsettled})" for level in undecided)
    if answer.verdict == VALID and found.overlapping == 0:
        return untested(answer, found.transactions, is_required=is_required)
    return answer


def _answer(found: Isolation, claimed: str) -> Assessment:
    refuted = found.refuted
    is_untested = found.overlapping == 0
    stands = [] if found.undecidable or is_untested else levels.strongest(refuted | found.unsettled, timed=found.timed)
    evidence: dict[str, Any] = {
        "claimed": claimed,
        "transactions": found.transactions + found.final_reads,
        "final_reads": found.final_reads,
        "overlapping": found.overlapping,
        "weakest_refuted": levels.weakest(refuted),
        "strongest_standing": stands,
        "anomalies": {anomaly.name: anomaly.count for anomaly in found.anomalies},
    }
    against = found.against(claimed)
    if against:
        standing = f"; {_satisfied(stands)}" if stands else ""
        weaker = [level for level in levels.weakest(refuted) if level in levels.weaker_than(claimed)]
        nor = f", nor {weaker[0]}" if weaker else ""
        reason = f"not {claimed}{nor}: {against.name}{standing}"
        return Assessment(NAME, [Finding.of(NAME, INVALID, reason)], evidence, _counterexample(found, against, claimed))
    if found.undecidable:
        return Assessment(NAME, [Finding.of(NAME, UNKNOWN, found.undecidable)], evidence)
    if not found.reads:
        return Assessment(NAME, [Finding.of(NAME, UNKNOWN, "no transaction is known to have read anything")], evidence)
    if claimed in found.unsettled:
        return Assessment(NAME, [Finding.of(NAME, UNKNOWN, f"{claimed}: {found.why_unsettled}")], evidence)
    if claimed in levels.OF_REAL_TIME and not found.timed:
        finding = Finding.of(NAME, UNKNOWN, f"{claimed} requires timestamps, and the history has none")
        return Assessment(NAME, [finding], evidence)
    overlapping = f", of which {grouped(found.overlapping)} overlapped on a key" if found.overlapping else ""
    more = "" if claimed in stands or is_untested else f"; {_satisfied(stands, 'also ')}"
    finding = Finding.of(NAME, VALID, f"{claimed}: {grouped(found.transactions)} transactions{overlapping}{more}")
    return Assessment(NAME, [finding], evidence)


def _satisfied(names: Sequence[str], also: str = "") -> str:
    return f"the history {also}satisfies {' and '.join(names)}"


def _counterexample(found: Isolation, anomaly: Anomaly, claimed: str) -> dict[str, Any]:
    transactions = [found.shown(transaction) for transaction in anomaly.transactions[:_MOST_LISTED]]
    return {
        "kind": anomaly.name,
        "sentence": f"not {claimed}: {anomaly.sentence} ({anomaly.name})",
        "operations": _without_the_rest(transactions),
        "edges": list(anomaly.edges),
        "reasons": list(anomaly.reasons),
    }


def _without_the_rest(transactions: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """What each did with keys that another one used, too: the rest of several transactions proves nothing."""
    if len(transactions) < 2:
        return transactions
    keys = Counter(key for one in transactions for key in {str(step[1]) for step in one["steps"]})
    shortened = []
    for one in transactions:
        steps = [step for step in one["steps"] if keys[str(step[1])] > 1]
        left_out = len(one["steps"]) - len(steps)
        shortened.append({**one, "steps": steps, **({"left_out": left_out} if left_out else {})})
    return shortened
