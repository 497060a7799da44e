"""How faults, operations and verdicts are put into words, the same in the console and in the page."""

import json
import math
import re
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, Final

from swarmproof.core.listing import name_some
from swarmproof.judge.outages.detection import IN_FLIGHT_S
from swarmproof.judge.outages.recovery import FaultRecovery, Imprecision, RecoveryTime, length_text, seconds_text
from swarmproof.records.run.faults import FaultRecord, Leadership
from swarmproof.records.run.leadership import Leader
from swarmproof.report.failures import cut
from swarmproof.report.names import node
from swarmproof.report.stored_verdict import ExampleOperation

if TYPE_CHECKING:
    from swarmproof.report.contents import Contents


#: If the bounds of a recovery time are further apart, the reason is given.
_WIDE_S: Final = 1.0
_IMPRECISIONS: Final[dict[str, str]] = {
    Imprecision.RARE_REQUESTS: "there were too few {requests} to show an earlier end",
    Imprecision.LONG_REQUESTS: "even before the fault, {requests} took too long to show an earlier end",
    Imprecision.SINGLE_REQUESTS: "single {requests} were slow or failed until then",
    Imprecision.SLOWDOWN: "{requests} may have stayed slow for the rest of that time",
    Imprecision.STALL: "a stall of the load generator hides its end",
    Imprecision.WHOLE_SECONDS: "the run has only counts per second",
}


def encodable(text: str) -> str:
    """Without lone surrogates, which a server's JSON may hold and no file or terminal can."""
    return text.encode("utf-8", "replace").decode("utf-8")


def what_happened(fault: FaultRecord, at_s: float) -> str:
    """``leader n1 killed at 10.0 s``, ``latency=60ms applied to the links of n2 at 14.0 s``."""
    chosen = node(fault.chosen) or fault.target or "target"
    led_by = node(Leadership.from_json(fault.before).leader)
    leader = fault.target == "leader" or (bool(fault.chosen) and led_by == chosen)
    is_named_by_node = chosen in fault.victims  # the only node of a cluster is not, and leads nobody
    who = f"leader {chosen}" if leader and chosen != "leader" and is_named_by_node else fault.victims or chosen
    is_between_services = "from=" in fault.how and not (fault.traits.runs_command or fault.deploy)
    if is_between_services and fault.target not in (chosen, who):
        who = f"{fault.target} ({chosen})"
    known = fault.wording.event
    if not known or not fault.took_effect or ("{how}" in known and not fault.how):
        return f"{fault.kind} of {who} at {at_s:.1f} s"
    if "{how}" not in known and re.search(r"\b(from|signal|command|env|image|migrate)=", fault.how):
        known += " with {how}"
    if fault.isolated_first:
        known = known.replace("{who}", f"{{who}} partitioned for {fault.times.cut_s:.2f} s, then", 1)
    # Not with str.format: names are the user's, and may hold braces.
    text = fault.how.join(part.replace("{who}", who) for part in known.split("{how}"))
    return f"{text} at {at_s:.1f} s"


def what_came_of_it(fault: FaultRecord, time: RecoveryTime | None = None) -> list[str]:
    """What was seen, ``4 links carry nothing (n2 | n1, n3)``, then ``n3 leads term 2 after 0.41 s`` and ``first
    acknowledged write after 0.47 s``; or that nothing happened."""
    if not fault.took_effect and not fault.chosen and fault.error:
        return [f"not injected: {fault.error_line}"]
    if not fault.took_effect:
        why = fault.error_line or fault.observed
        return [f"it did not take effect{': ' + why if why else ''}"]
    parts: list[str] = []
    after = Leadership.from_json(fault.after)
    leader, term = node(after.leader), after.term
    new_leader_s = fault.times.new_leader_s
    if new_leader_s is not None:
        parts.append(f"{leader or 'a new leader'} leads{f' term {term}' if term else ''} after {new_leader_s:.2f} s")
    first_ack_s = fault.times.first_ack_s
    if first_ack_s is not None:
        parts.append(f"first acknowledged write after {first_ack_s:.2f} s")
    says_all, away_s = fault.wording.implies_evidence, fault.times.away_s
    if says_all and new_leader_s is None and away_s is not None:  # what was seen of the others has it
        parts.insert(0, f"restarted after {away_s:.2f} s{_when_ready(fault)}")
    seen = effect_of(fault)
    if seen and not (parts and says_all) and not fault.deploy:  # a deploy has lines of its own
        parts.insert(0, seen)
    if (exit_s := fault.times.exit_s) is not None:
        parts.insert(0, f"exited after {exit_s:.2f} s")
    if fault.error:
        parts.append(fault.error_line)
    return parts + _what_clients_saw(fault, recovery_of_fault(fault, time))


def _when_ready(fault: FaultRecord) -> str:
    """Like the other times of a fault, and like the line `recovery`, this counts from when it was requested."""
    if fault.healed_ns is None or fault.effect_ns is None or fault.error or fault.traits.acts_in_turn:
        return ""
    ready_s = (fault.healed_ns - fault.requested_ns) / 1e9
    return f", ready after {seconds_text(ready_s)}" if ready_s > (fault.times.away_s or 0) else ""


def recovery_of_fault(fault: FaultRecord, time: RecoveryTime | None) -> FaultRecovery:
    """Return the verdict's entry for a fault. Without one, as in earlier releases, its record has the bounds."""
    recorded = FaultRecovery(after_s=fault.times.recovery_s, at_least_s=fault.times.recovery_at_least_s)
    return next((found for found in (time.faults if time else ()) if found.fault == fault.id), recorded)


def recovered_words(recovery: FaultRecovery) -> str:
    """What the requests did at the recovery time. Slow ones had worked before that."""
    return "returned to normal speed" if recovery.imprecision == Imprecision.SLOWDOWN else "worked again"


def since_each_start(recovery: FaultRecovery) -> str:
    """From when the recovery time of a rolling fault or a spike counts."""
    return " of the start of each outage" + " or slowdown" * (recovery.imprecision == Imprecision.SLOWDOWN)


def why_imprecise(recovery: FaultRecovery) -> str:
    """Such as `an upper bound: the outage was last seen after 0.31 s, but ...`; "" if the bounds are close."""
    if recovery.after_s is None or recovery.at_least_s is None or recovery.after_s - recovery.at_least_s <= _WIDE_S:
        return ""
    seen = "no outage was seen"
    if recovery.at_least_s:
        # Slow requests go on ending after the lower bound of a slowdown.
        what = "it took at least" if recovery.imprecision == Imprecision.SLOWDOWN else "the outage was last seen after"
        seen = f"{what} {seconds_text(recovery.at_least_s)}"
    requests = f"requests of {recovery.name}" if recovery.name else "requests"
    reason = _IMPRECISIONS.get(recovery.imprecision, "").replace("{requests}", requests)
    return f"an upper bound: {seen}, but {reason}" if reason else f"an upper bound: {seen}"


def _what_clients_saw(fault: FaultRecord, recovery: FaultRecovery) -> list[str]:
    if fault.not_recovered:
        return [f"{name_some(fault.not_recovered, 1)} had not recovered when the load ended"]
    if not recovery.after_s:
        return [] if recovery.after_s is None else ["no outage for the clients"]
    text = f"requests {recovered_words(recovery)} within {seconds_text(recovery.after_s)}"
    if fault.traits.acts_in_turn:  # a duration, not a time since the fault began
        text += since_each_start(recovery)
    parts = [f"{text} ({why})" if (why := why_imprecise(recovery)) else text]
    outage_s = fault.times.outage_s
    if outage_s and outage_s < recovery.after_s - IN_FLIGHT_S:
        parts.append(
            f"the longest single outage in that time lasted {length_text(fault.times.outage_at_least_s, outage_s)}"
        )
    return parts


def effect_of(fault: FaultRecord) -> str:
    return fault.effect


def fault_line(fault: FaultRecord, at_s: float, time: RecoveryTime | None = None) -> str:
    """``leader n1 killed at 10.0 s; n3 leads term 2 after 0.41 s; first acknowledged write after 0.47 s``."""
    return "; ".join([what_happened(fault, at_s), *what_came_of_it(fault, time)])


def fault_summary(contents: Contents, fault: FaultRecord) -> str:
    """The fault's line, with any further elections before the next fault."""
    line = fault_line(fault, contents.fault_at_s(fault), contents.stored.check("liveness").facts.recovery)
    elections = further_elections(contents, fault)
    if not elections:
        return line
    last = elections[-1]
    what = "further election" if fault.times.new_leader_s is not None else "election"
    what = f"{len(elections)} {what}s, the last" if len(elections) > 1 else what
    cluster = f" of {last.cluster}" if len({one.cluster for one in contents.leaders}) > 1 else ""
    term, after_s = f" term {last.term}" if last.term else "", (last.at_ns - fault.requested_ns) / 1e9
    return f"{line}; {what}: {last.leader}{cluster} leads{term} after {after_s:.2f} s"


def further_elections(contents: Contents, fault: FaultRecord) -> list[Leader]:
    """The elections between this fault and the next, except the one that the fault's record has."""
    later = (one.requested_ns for one in contents.faults if one.took_effect and one.requested_ns > fault.requested_ns)
    until_ns = min(later, default=math.inf)
    known = node(Leadership.from_json(fault.after).leader) if fault.times.new_leader_s is not None else None
    current: dict[str, tuple[str, int]] = {}
    elections = []
    for change in contents.leaders if fault.took_effect else ():
        if change.leader is None:
            continue
        state = change.leader, change.term
        if current.get(change.cluster, state) != state and fault.requested_ns <= change.at_ns < until_ns:
            if change.leader == known:
                known = None
            else:
                elections.append(change)
        current[change.cluster] = state
    return elections


def operation_line(operation: ExampleOperation, value_chars: int = 60) -> str:
    """One operation of a counterexample: ``append "7;" to k3``, ``get k3 -> "1;2;"``."""
    name, key = operation.op, operation.key
    match name:
        case "get":
            text = f"get {key} -> {_value(operation.out, value_chars)}"
        case "cas":
            saw = f", saw {_value(operation.out, value_chars)}" if operation.has("out") else ""
            outcome = "" if operation.ok else f" refused{saw}"
            expect = f" {_value(operation.expect, value_chars)} ->" if operation.has("expect") else ""
            text = f"cas {key}{expect} {_value(operation.value, value_chars)}{outcome}"
        case "delete":
            text = f"delete {key}"
        case "txn":
            text = f"{operation.name}: {_steps(operation.steps)}"
            left_out = operation.left_out
            text += f" (and {left_out} with other keys)" if left_out else ""
        case _ if not operation.has("key"):  # a queue, a set, a counter: the whole store is one thing
            text = f"{name} {cut(_plain(operation.value), value_chars)}".rstrip()
        case _:
            text = f"{name} {key} {_value(operation.value, value_chars)}"
    return f"final {text}" if operation.final else text


def client_and_node(operation: ExampleOperation) -> str:
    """``client 3 at n1``; histories of others may name nobody."""
    client = operation.client
    who = "a client" if client is None else f"client {client}"
    return f"{who} at {operation.node}" if operation.node else who


def _steps(steps: Iterable[Any]) -> str:
    """What a transaction did: ``append x 3, r y [1 2], r z nil``."""
    return ", ".join(" ".join(map(_step, step)) for step in steps)


def _step(part: Any) -> str:
    if isinstance(part, list):
        return f"[{' '.join(map(str, part))}]"
    return "nil" if part is None else str(part)


def _plain(value: Any) -> str:
    """What was sent to a queue or read from a set, a bank, ...: steps as in a transaction, the rest as JSON."""
    if value is None or isinstance(value, str):
        return value or ""
    if (
        isinstance(value, list)
        and value
        and all(isinstance(step, list) and step[:1] in (["r"], ["w"]) for step in value)
    ):
        return _steps(value)
    return json.dumps(value, ensure_ascii=False, default=str)


def _value(value: Any, chars: int) -> str:
    if value is None:
        return "absent"
    text = str(value)
    return f'"{text}"' if len(text) <= chars else f'"…{text[1 - chars :]}"'


#: Times below this are of a history that counts ticks, not nanoseconds: in seconds they would all be 0.
_TICKS_S: Final = 1e-4


def operation_times(operation: ExampleOperation, *, after_fault: bool) -> str:
    """``12.304 to 12.306 s``, or counted from the fault: ``+0.004 to +0.006 s``."""
    call_s = operation.call_after_fault_s if after_fault else operation.call_s
    return_s = operation.return_after_fault_s if after_fault else operation.return_s
    if call_s is None:
        return ""
    in_ticks = not after_fault and 0 <= max(call_s, return_s or 0) < _TICKS_S
    scale, form, unit = (1e9, ".0f", "ns") if in_ticks else (1, "+.3f" if after_fault else ".3f", "s")
    if return_s is None:
        return f"{call_s * scale:{form}} {unit}, never answered"
    return f"{call_s * scale:{form}} to {return_s * scale:{form}} {unit}"
