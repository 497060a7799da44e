"""An experiment is one row of the table: a fault or a combination of two, and the runs that tried it."""

import heapq
import itertools
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from enum import Enum
from typing import Final

from swarmproof.core.exit_codes import EXIT_INVALID
from swarmproof.supervisor.search.explore.candidates import AT_FIXED_RATE, FaultCandidate
from swarmproof.supervisor.search.explore.recipes import OVERLAPS, SEQUENCES
from swarmproof.supervisor.search.trial import SeriesTrial, worst_of

#: Of each service, so many of the most revealing faults are combined with those of the others.
_CROSSED_FAULTS: Final = 2


class PairTiming(Enum):
    """When the second fault is injected, and the word for that."""

    AFTER = "then"
    DURING = "and meanwhile"


@dataclass(eq=False)
class Experiment:
    faults: tuple[FaultCandidate, ...]
    order: PairTiming = PairTiming.AFTER
    trials: list[SeriesTrial] = field(default_factory=list)
    #: The numbers of the runs that ended too early for a verdict, as a longer one has shown.
    repeated: set[int] = field(default_factory=set)
    #: Whether its runs replace the plan's users with fixed rates.
    has_fixed_rate: bool = False
    #: For a trigger, its duration in each run, by the run's number.
    durations_s: dict[int, float] = field(default_factory=dict)

    @property
    def service(self) -> str:
        return " + ".join(dict.fromkeys(fault.service for fault in self.faults))

    @property
    def label(self) -> str:
        if self.has_fixed_rate and not self.faults:
            return f"none{AT_FIXED_RATE}"
        return f", {self.order.value} ".join(fault.label for fault in self.faults)

    @property
    def worst(self) -> SeriesTrial:
        """The run that the table shows."""
        worst = worst_of(one for one in self.trials if one.number not in self.repeated)
        assert worst is not None
        return worst

    @property
    def is_invalid(self) -> bool:
        return any(trial.exit_code == EXIT_INVALID for trial in self.trials)


def combinations_of(candidates: Sequence[FaultCandidate]) -> list[Experiment]:
    """Two faults on one cluster, and faults on two services at once, in turns."""
    services = list(dict.fromkeys(one.service for one in candidates))
    by_name = {(one.service, one.label): one for one in candidates}
    within = [
        Experiment((by_name[service, first], by_name[service, second]), order)
        for pairs, order in ((SEQUENCES, PairTiming.AFTER), (OVERLAPS, PairTiming.DURING))
        for first, second in pairs
        for service in services
        if (service, first) in by_name and (service, second) in by_name
    ]
    best = [[one for one in candidates if one.service == service][:_CROSSED_FAULTS] for service in services]
    across = [
        Experiment((first[-1], second[rank]), PairTiming.DURING)
        for rank in range(_CROSSED_FAULTS)
        for first, second in itertools.combinations(best, 2)
        if rank < len(second)
    ]
    return [one for pair in itertools.zip_longest(within, across) for one in pair if one is not None]


def further_rounds(experiments: Sequence[Experiment]) -> Iterator[tuple[Experiment, int]]:
    """Each with the number of its round, from 1. The earlier ones come up more often; an invalid one never again."""
    queue = [(rank + 2, rank, 1) for rank in range(len(experiments))]
    while queue:
        due, rank, number = heapq.heappop(queue)
        if not experiments[rank].is_invalid:
            yield experiments[rank], number
            heapq.heappush(queue, (due + rank + 2, rank, number + 1))
