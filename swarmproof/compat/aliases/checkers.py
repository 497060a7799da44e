"""The released tables of checkers, derived from the installed workloads. Changing them has no effect."""

from collections.abc import Callable, Sequence
from functools import partial

from swarmproof.compat.aliases.claims import ESTABLISHED_BY
from swarmproof.judge.checker import Asked, checker_of, usable_checkers
from swarmproof.judge.claims import KEYS, LINEARIZABLE, claim_for, claim_in
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.verdict import Check

Question = Callable[[Sequence[Event], str], Check]


def reads_that_count(events: Sequence[Event], claims: str) -> Sequence[Event]:
    return [event for event in events if claim_in(claims) == LINEARIZABLE or event.what != "read" or event.final]


def _ask(workload: str, events: Sequence[Event], claims: str) -> Check:
    return checker_of(workload).check_events(events, Asked(claim_for(workload, claims)))[0]


CLAIMS_OF = {workload: tuple(claims) for workload, claims in ESTABLISHED_BY.items()}
JUDGES = {checker.name: checker.judge for checker in usable_checkers()}
QUESTIONS = {workload: partial(_ask, workload) for workload in JUDGES if workload != KEYS}
