"""Outages whose facts a test states, to see what the check makes of them."""

from swarmproof.judge.outages.decision.facts import Facts
from swarmproof.judge.outages.decision.rule import State
from swarmproof.judge.outages.detection import Outage

#: The plainest facts that lead to each state.
_FACTS = {
    State.WORKS: {},
    State.FAILS: {"is_late": True},
    State.OPEN: {"was_seen_to_end": False},
    State.UNTRIED: {"was_requested": False},
}


def outage_in(state, *incidents, **facts):
    have_ended = all(part.has_ended for part in incidents)
    found = Outage(Facts(**{"was_seen_to_end": have_ended} | _FACTS[state] | facts), is_exact=True)
    found.set_incidents(incidents, 0)
    return found
