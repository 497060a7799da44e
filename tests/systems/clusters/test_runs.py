"""Real runs of a user's own nodes: verdict, losses and the fault's effect against the nodes' logs."""

from itertools import pairwise, permutations
from pathlib import Path
from typing import Any

import pytest

from tests.support.components import require_namespaces
from tests.support.truth.entries import COMMAND, COMPOSE, KUBERNETES
from tests.support.truth.expected import EXIT_CODES, allowed_verdicts, assert_losses
from tests.support.truth.live import USERS
from tests.support.truth.store import LOSES
from tests.systems.clusters.live import CASES, FAULTS, Case, ClusterRun, Outcome

#: A generous limit for what one stalled client retransmits during a cut.
TCP_PACKETS = 15


def mark_of(case: Case) -> pytest.MarkDecorator:
    if case.target == COMPOSE:
        return pytest.mark.containers
    if case.target == KUBERNETES:
        return pytest.mark.kubernetes
    return pytest.mark.further if case.fault == "partition" else pytest.mark.extended


@pytest.mark.parametrize("case", [pytest.param(case, id="-".join(case), marks=mark_of(case)) for case in CASES])
def test_a_run_agrees_with_the_logs(tmp_path: Path, case: Case) -> None:
    if case.target == COMMAND:
        require_namespaces()
    with ClusterRun(tmp_path) as run:
        outcome = run.outcome(case)
    truth, verdict, fault = outcome.truth, outcome.verdict, outcome.fault

    gaps = gaps_in(outcome)
    assert fault["took_effect"]
    assert set(gaps) == FAULTS[case.fault][1]
    missing = 0
    for breaks in gaps.values():
        assert len(breaks) == 1 or case.target == KUBERNETES, "only pods are healed one after the other"
        assert breaks[-1][0]["sent_ns"] < fault["healed_ns"]
        assert breaks[0][1]["at_ns"] > fault["effect_ns"]
        missing += sum(after["number"] - before["number"] - 1 for before, after in breaks)
    if case.fault != "kill":  # the count also has the TCP packets of relayed clients
        assert missing <= fault["figures"]["packets_dropped"] <= missing + USERS * TCP_PACKETS

    assert bool(truth.lost) == (case.behaviour == LOSES)
    (expected,) = allowed_verdicts(truth, "keys", None)
    assert outcome.exit_code == EXIT_CODES[expected], verdict["summary"]
    assert_losses(verdict, truth, "keys", 2 * USERS)  # in flight at the fault, and at the end


def gaps_in(outcome: Outcome) -> dict[tuple[int, ...], list[tuple[Any, Any]]]:
    """By (sender, receiver), the heartbeats on both sides of each break in their numbers."""
    gaps = {}
    for direction in permutations((1, 2, 3), 2):
        beats = [beat for beat in outcome.heartbeats if (beat["from"], beat["to"]) == direction]
        assert beats[0]["sent_ns"] < outcome.fault["requested_ns"] < outcome.fault["healed_ns"] < beats[-1]["sent_ns"]
        # A container can receive a packet twice while its filters are replaced.
        if found := [(one, then) for one, then in pairwise(beats) if then["number"] - one["number"] not in (0, 1)]:
            gaps[direction] = found
    return gaps
