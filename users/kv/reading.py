"""The state of one store's final reads: what is known beforehand, and the result for run.json."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from swarmproof.records.histories.writers import Written
from swarmproof.records.run.run_info import FinalRead
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.workloads import KEYS
from swarmproof.users.kv.backlog import Backlog, Split, Write, backlog_of, split_text, writes_in


@dataclass
class Reading:
    """Shared by all lanes of the client that does the final reads. Nodes are numbered from 1."""

    written: Written = field(default_factory=lambda: Written(None))
    run: RunDirectory | None = None
    #: `--catch-up`; 0 if it was not given.
    catch_up_s: float = 0
    #: What is being read at the moment.
    model: str = KEYS
    split: Callable[[Sequence[Write], Any], Split] = split_text
    asked: int = 0
    answered: dict[int, int] = field(default_factory=dict)
    late: set[int] = field(default_factory=set)
    unread: dict[int, str] = field(default_factory=dict)
    #: The nodes that said that they lead, the one with the highest term first.
    leaders: list[int] = field(default_factory=list)
    #: See `FinalRead.is_leader_only`.
    is_leader_only: bool = False
    _writes: dict[str, dict[str, list[Write]]] = field(default_factory=dict)

    def backlog(self, shown: Mapping[str, Any]) -> Backlog:
        """What a node that shows these values lacks."""
        if self.model not in self._writes:
            self._writes[self.model] = writes_in(self.run, self.model) if self.run else {}
        return backlog_of(self.split, self._writes[self.model], shown)

    def to_json(self) -> dict[str, Any]:
        """One entry of `final_reads` in run.json."""
        read = FinalRead(keys=self.asked, nodes={f"n{number}": got for number, got in self.answered.items()})
        gaps = FinalRead(
            late=[f"n{number}" for number in sorted(self.late)],
            outdated_nodes=sorted(self.late),
            leaders=[f"n{number}" for number in self.leaders if self.late.intersection(self.leaders)],
            unread={f"n{number}": why for number, why in sorted(self.unread.items())},
            is_leader_only=self.is_leader_only,
        )
        return (read | gaps.without_empty()).to_json()
