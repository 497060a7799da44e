"""A finding in the store's own terms: what its users call their operations, and the setting that prevents it.

Both are data of the target, which `run.json` has beside it (`words`, `advice`).
"""

from collections import Counter
from collections.abc import Mapping
from itertools import pairwise
from typing import Any, Final

import numpy as np

from swarmproof.judge.case import Case
from swarmproof.judge.contradictions import LOST, SPLIT_BRAIN, STALE
from swarmproof.judge.counterexamples.explain import moment_of
from swarmproof.judge.counterexamples.losses import (
    DIVERGED,
    EMPTIED,
    NOT_REPLICATED,
    NOT_STORED,
    NOT_SYNCED,
    OVERWRITTEN,
    TAKEN_BACK,
    Loss,
)
from swarmproof.judge.history import NONE
from swarmproof.judge.transactions.anomalies import LOST_UPDATE
from swarmproof.judge.verdict import lasting, plural
from swarmproof.records.run.fault_traits import FaultTraits
from swarmproof.records.run.faults import FaultPeriod
from swarmproof.records.run.run_info import AdviceInfo, RunInfo, TargetInfo

#: Why writes are gone -> the findings whose advice prevents that, the best first.
_PREVENTED_AS: Final = {
    NOT_REPLICATED: (LOST,),
    TAKEN_BACK: (SPLIT_BRAIN, LOST),
    NOT_STORED: (NOT_STORED,),
    NOT_SYNCED: (NOT_SYNCED,),
    OVERWRITTEN: (OVERWRITTEN,),
}
_CAUSES: Final = {
    LOST_UPDATE: ("Values were read, and written back when others had changed them (lost update).", OVERWRITTEN)
}
#: Transactions that only read, answered by a replica; `targets/stores/advice.py` has the same name.
REPLICA_READ: Final = "replica read"
#: Reasons of lost writes told in one explanation; the evidence has all.
_REASONS_TOLD: Final = 2
_UNSEEN_SYNCS: Final = (
    "The power fault cannot see sync() or syncfs(): if the program relies on these, a real disk would lose nothing."
)


def explain_losses(case: Case, losses: list[Loss]) -> dict[str, str] | None:
    """`52 acknowledged INSERTs are gone: ...`; None when the records do not tell why most of them are."""
    if case.node_names and _failover(case):
        count = sum(loss.count for loss in losses)
        return explain_gone(case, f"{plural(count, 'acknowledged write')} {'is' if count == 1 else 'are'} gone.")
    known = [loss for loss in losses if loss.why]
    if not known or 2 * sum(loss.count for loss in known) < sum(loss.count for loss in losses):
        return None
    told = known[:_REASONS_TOLD]
    words = _words(case)
    sentences = [_sentence(loss, words, case.info) for loss in told]
    findings = _PREVENTED_AS.get(told[0].why, ())
    if told[0].why == NOT_SYNCED:
        if any(target.kind == "command" for target in case.info.targets):
            sentences.append(_UNSEEN_SYNCS)
        if told[0].leader_after and LOST in _advice(case):
            findings = ()  # replication is asynchronous: the successor may never have received them
    if told[0].why == EMPTIED:
        return {"sentence": " ".join(sentences), "next_step": "switch off eviction and expiry for the test's keys"}
    return _with_advice(case, " ".join(sentences), *findings)


def explain_stale_reads(case: Case) -> dict[str, str] | None:
    """Which nodes gave them; None when nobody knows, or nothing can be done about it."""
    if case.node_names or STALE not in _advice(case):
        return None
    nodes: set[int] = set()
    number, oldest_ns, lacked, are_all_lost = 0, 0, 0, True
    for part in case.parts():
        stale = part.stale
        nodes |= set(part.history.node[stale.read].tolist()) - {NONE}
        number += len(stale)
        oldest_ns = int(stale.age_ns.max(initial=oldest_ns))
        lacked += len(np.unique(stale.newer))
        lost = [row for rows, _ in part.lost.values() for row in rows.tolist()]
        are_all_lost &= bool(np.isin(stale.newer, lost).all())
    if not nodes:
        return None
    word = _words(case).get("get", "read")
    names = _listed([f"n{node}" for node in sorted(nodes)])
    sentence = (
        f"{plural(number, word)} {'were' if number > 1 else 'was'} stale: {names} answered without "
        f"{plural(lacked, 'write')} that had been acknowledged up to {lasting(oldest_ns)} before."
    )
    if are_all_lost:  # no way of reading brings these back
        return {"sentence": sentence}
    return _with_advice(case, sentence, STALE)


def explain_gone(case: Case, sentence: str) -> dict[str, str] | None:
    """The failover in a run that lost messages, elements, ...; None without one. Which node had them is not known."""
    failover = _failover(case)
    if not failover:
        return None
    if any(fault.took_effect and fault.traits.cuts_power for fault in case.faults):  # replicas may not have helped
        return {"sentence": f"{sentence} {failover}"}
    return _with_advice(case, f"{sentence} {failover}", LOST, what="loss in a failover")


def explain_behind_application(case: Case, sentence: str) -> dict[str, str] | None:
    """`explain_gone` for writes through an application, which may use any cluster: of the one that failed over."""
    found = []
    for target in case.info.targets:
        leaders = [leader for leader in case.all_leaders if leader.cluster == target.name]
        facts = RunInfo(targets=[target], start_ns=case.start_ns).to_json()
        if explanation := explain_gone(Case(case.divided, faults=case.faults, leaders=leaders, facts=facts), sentence):
            found.append(explanation)
    return found[0] if len(found) == 1 else None


def explain_crash(case: Case, period: FaultPeriod, sentence: str) -> dict[str, str] | None:
    """Name the setting that a store lacked when this fault hit it, for writes that an application lost then."""
    faults = period.records_in(case.faults)
    victims = {name for fault in faults for name in fault.members}
    stores = [target for target in case.info.targets if any(member.name in victims for member in target.members)]
    of_stores = Case(case.divided, faults=case.faults, facts=RunInfo(targets=stores).to_json())
    findings = _findings_of_crash(period.kind_in(faults).traits)
    explanation = _with_advice(of_stores, sentence, *findings, what="loss in a crash")
    return explanation if "next_step" in explanation else None


def _findings_of_crash(traits: FaultTraits) -> tuple[str, ...]:
    """Return the findings whose advice keeps writes through such a fault."""
    if traits.cuts_power:
        return (NOT_SYNCED, NOT_STORED)
    return (NOT_STORED,) if traits.is_crash else ()


def explain_transactions(
    case: Case, example: Mapping[str, Any], causes: Mapping[str, tuple[str, str]] | None = None
) -> dict[str, str] | None:
    """What lies behind this counterexample; None when the records show nothing. `causes`: `Checker.advice`."""
    advice = _advice(case)
    if failover := _failover(case):  # lost commits look like any anomaly, at any isolation level
        return {"sentence": failover}
    if any(fault.took_effect and fault.traits.is_crash for fault in case.faults):
        return None
    sentence, finding = {**_CAUSES, **(causes or {})}.get(example.get("kind", ""), ("", ""))
    if finding in advice:
        return _with_advice(case, sentence, finding)
    proof = [one for one in example.get("operations", ()) if one.get("node") and one.get("steps")]
    primaries = {one["node"] for one in proof if any(step[0] != "r" for step in one["steps"])}
    primaries |= {leader.leader.rpartition("-")[2] for leader in case.leaders if leader.leader}
    replicas = sorted({one["node"] for one in proof} - primaries)
    if primaries and replicas and REPLICA_READ in advice:
        return _with_advice(case, f"Transactions that only read were answered by {_listed(replicas)}.", REPLICA_READ)
    return None


def _failover(case: Case) -> str:
    """A sentence about the first change of leader in the load; "" when there was none."""
    leaders = [leader for leader in case.leaders if leader.leader is not None]
    # Leadership also moves while a run sets up, as when users declare a queue.
    since_ns = min((fault.requested_ns for fault in case.faults if fault.took_effect), default=case.start_ns)
    changes = [
        (old, new)
        for old, new in pairwise(sorted(leaders, key=lambda leader: leader.cluster))
        if old.cluster == new.cluster and old.leader != new.leader and new.at_ns > since_ns
    ]
    if not changes:
        return ""
    old, new = min(changes, key=lambda change: change[1].at_ns)
    faults = sorted((one for one in case.faults if one.took_effect and one.requested_ns <= new.at_ns), key=moment_of)
    after = f", after {faults[-1].kind} {faults[-1].victims}" if faults else ""
    how_many = "was a failover:" if len(changes) == 1 else f"were {len(changes)} failovers: first"
    return f"There {how_many} {new.leader} replaced {old.leader} at {case.seconds(new.at_ns):.1f} s{after}."


def _sentence(loss: Loss, words: Mapping[str, str], info: RunInfo) -> str:
    one = loss.count == 1
    number = _numbers(loss.operations, words)
    gone = f"{number} {'is' if one else 'are'} gone"
    they, them = ("it was", "it") if one else ("they were", "them")
    node, after = loss.acknowledged_by, loss.leader_after
    node = node if after else info.node_label(node)  # the nodes of a failover are plainly those of one cluster
    if loss.why == DIVERGED:
        return f"{number} {'is' if one else 'are'} missing on {loss.missing_on}, and not on every node."
    if loss.why == NOT_SYNCED and after:
        return f"{gone}: {they} not on the disk of {after}, which took over after the power failure."
    when, each = "later" if loss.after_s is None else f"after {loss.after_s:.1f} s", "" if one else "each "
    return {
        NOT_REPLICATED: f"{gone}: {they} committed on {node} and never reached {after}, which was promoted {when}.",
        TAKEN_BACK: f"{gone}: {node} accepted {them} when {after} had already been promoted (split brain).",
        NOT_STORED: f"{gone}: {they} committed on {node}, which came back without {them}.",
        NOT_SYNCED: f"{gone}: {node} had not synced {them} to its disk when the power failed.",
        OVERWRITTEN: f"{gone} without any fault, {each}replaced by a concurrent write to its key (lost update).",
        EMPTIED: f"{gone} without any fault: keys lost all their data. Check whether the store evicts or expires "
        "keys, or another program deletes them.",
    }.get(loss.why, f"{gone}.")


def _numbers(operations: Mapping[str, int], words: Mapping[str, str]) -> str:
    """`12 acknowledged UPDATEs and 2 INSERTs`; `14 acknowledged writes` where the store has no word for some."""
    counts: Counter[str] = Counter()
    for operation, count in operations.items():
        counts[words.get(operation, "")] += count
    if "" in counts:
        return plural(counts.total(), "acknowledged write")
    (word, count), *others = counts.most_common()
    return _listed([plural(count, f"acknowledged {word}"), *(plural(more, other) for other, more in others)])


def _with_advice(case: Case, sentence: str, *findings: str, what: str = "it") -> dict[str, str]:
    advice = _advice(case)
    for finding in findings:
        if (one := advice.get(finding)) and one.setting is not None:
            faults = one.known_bug_with
            if faults and not any(fault.took_effect and fault.kind in faults for fault in case.faults):
                continue
            page = {"page": one.page} if one.page else {}
            sentence = " ".join(filter(None, [sentence, _remedy(one, what), one.documented]))
            return {"sentence": sentence, "next_step": _next_step(one), **page}
    return {"sentence": sentence}


def _next_step(advice: AdviceInfo) -> str:
    if advice.known_bug_with:
        return f"try version {advice.setting} or later"
    if advice.in_force:
        return f"do not rely on {advice.setting}, which is only best effort"
    return f"try {advice.setting}{', which makes it rarer' if advice.best_effort else ''}"


def _remedy(advice: AdviceInfo, what: str) -> str:
    setting = f"`{advice.setting}`"
    if advice.known_bug_with:
        return f"Versions before {setting} have a known bug with this symptom; this run does not confirm the cause."
    if advice.in_force:
        return f"{setting} was enabled, but is only best effort."
    if advice.best_effort:
        return f"{setting} is best effort: it makes {what} rarer, but does not rule it out."
    return f"{setting} prevents {what}."


def _addressed(case: Case) -> list[TargetInfo]:
    return [target for target in case.info.targets if target.name not in case.clients.other_clusters]


def _words(case: Case) -> Mapping[str, str]:
    """The words of the store that the users addressed; empty if it has none, or if several stores have some."""
    found = [target.words for target in _addressed(case) if target.words]
    return found[0] if len(found) == 1 else {}


def _advice(case: Case) -> Mapping[str, AdviceInfo]:
    """The advice of the store that the users addressed; empty if it has none, or if several stores have some."""
    found = [target.advice for target in _addressed(case) if target.advice]
    return found[0] if len(found) == 1 else {}


def _listed(names: list[str]) -> str:
    return names[0] if len(names) == 1 else f"{', '.join(names[:-1])} and {names[-1]}"
