"""How far the final reads got, according to run.json. The history does not show a node that was never read."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final

from swarmproof.core.message import Message
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds import SHARED_KEYS, UNREAD_DATA
from swarmproof.judge.verdict import UNKNOWN, VALID, plural
from swarmproof.judge.weighing import doubt_pass, doubt_result
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.workloads import is_declared

REPLICAS_NOT_READ: Final = (
    "stale reads: the replicas were not read under load; to read them too, state a claim or start with the option "
    "reads=anywhere"
)


@dataclass(slots=True)
class ReadBack:
    #: Replicas that had not caught up, and the numbers of the nodes whose answers may come from them.
    late: list[str] = field(default_factory=list)
    outdated: list[int] = field(default_factory=list)
    #: Nodes that were left out, with the reason.
    unread: dict[str, str] = field(default_factory=dict)
    #: Nodes that did not answer for all keys: for how many, of how many.
    partial: dict[str, tuple[int, int]] = field(default_factory=dict)
    problems: list[str] = field(default_factory=list)
    #: How many stores were read. With several, a key is read only at the nodes of its own.
    stores: int = 0
    #: What the nodes "n1", "n2", ... of the history are called in the plan.
    names: dict[str, str] = field(default_factory=dict)
    #: Workloads in which different clusters were given the same keys, so that the history mixes them up.
    shared: set[str] = field(default_factory=set)
    #: Whether the load read some store only at its leader, because no claim was stated.
    is_leader_only: bool = False
    #: What to say of each late node, and those of them that said that they lead.
    _why_late: dict[str, str] = field(default_factory=dict)
    _leading: set[str] = field(default_factory=set)

    @classmethod
    def of(cls, facts: Mapping[str, Any]) -> ReadBack:
        found = cls()
        for reads in RunInfo.from_json(facts).final_reads.values():
            found.stores += 1
            found.names |= {f"n{number}": name for number, name in reads.node_names.items()}
            found.late += reads.late
            found._why_late |= {node: reads.why_late(node) for node in reads.late}
            found._leading |= set(reads.late) & set(reads.leaders)
            found.outdated += reads.outdated_nodes
            found.unread |= reads.unread
            keys = reads.keys or 0
            found.partial |= {node: (got, keys) for node, got in reads.nodes.items() if got < keys}
            found.shared.update(reads.shared_workloads)
            found.is_leader_only |= reads.is_leader_only
            found.problems += filter(None, [reads.problem])
        return found

    @property
    def why_incomplete(self) -> str:
        """Empty when every node that serves reads answered for every key."""
        if not self.partial:
            return f"the final reads did not complete: {self.problems[0]}" if self.problems else ""
        node, (got, of) = next(iter(self.partial.items()))
        more = f", and not all at {len(self.partial) - 1} more" if len(self.partial) > 1 else ""
        return f"the final read reached {got} of {plural(of, 'key')} at {node}{more}"

    @property
    def late_sentences(self) -> list[str]:
        return [f"{node} {why}" for node, why in self._why_late.items()]

    @property
    def late_leaders(self) -> str:
        """Describe the late nodes if one of them said that it leads; "" otherwise."""
        return "; ".join(self.late_sentences) if self._leading else ""

    @property
    def omissions(self) -> list[str]:
        nodes = {node: f"it answered {got} of {plural(of, 'final read')}" for node, (got, of) in self.partial.items()}
        nodes |= {node: f"it {why}" for node, why in self._why_late.items()} | self.unread
        return [
            *(f"the final state of {node}: {why}" for node, why in nodes.items()),
            *(f"final reads: {problem}" for problem in self.problems),
            *([REPLICAS_NOT_READ] if self.is_leader_only else []),
        ]

    def apply_to(self, check: Assessment, workload: str) -> Assessment:
        """Return the check with the plan's names for nodes, and the doubts about what was not read."""
        if is_declared(workload):
            return check
        if workload in self.shared:
            text = Message("different clusters were given the same keys", "use separate keys for each")
            return doubt_result(
                Assessment(check.name, check.findings), Finding.from_message(SHARED_KEYS, UNKNOWN, text)
            )
        if check.examined is not None and self.stores == 1:
            nodes = tuple(self.names.get(node, node) for node in check.examined.nodes)
            check = replace(check, examined=replace(check.examined, nodes=nodes))
        if check.writes.lost is None:
            return check
        if why := self.why_incomplete:
            return doubt_pass(check.with_possible_further_losses(), Finding.of(UNREAD_DATA, UNKNOWN, why))
        if self.unread and check.verdict == VALID:
            check = check.reworded(f"{check.reason} (not read: {', '.join(self.unread)})")
        return check
