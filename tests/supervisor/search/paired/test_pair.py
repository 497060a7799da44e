"""When the leader of a pair ends its load, with simulated sides and a simulated clock."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from swarmproof.records.pairing import PairOrders
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.comparison.change import Shortage
from swarmproof.report.comparison.gate import KEPT
from swarmproof.report.comparison.sequential import Look
from swarmproof.supervisor.search.paired import pair


@pytest.fixture
def lead(tmp_path, monkeypatch):
    """Lead builds that fill the cores, for at most 10 s. Returns that time, and the last pairing in the orders."""

    def run(look: Look, course: str = "", *, is_steady: bool = True):
        clock = SimpleNamespace(now_s=0.0, process_time=lambda: 0.0)
        clock.monotonic, clock.monotonic_ns = lambda: clock.now_s, lambda: round(clock.now_s * 1e9)

        def sleep(_):
            clock.now_s += 1
            leader.sides[0].has_load_ended = clock.now_s >= 10

        def core_use(_):
            use = Mock(is_known=False, is_full=False, share=1.0)
            use.sample = lambda *_: use.configure_mock(is_known=True, is_full=True)
            return use

        clock.sleep = sleep
        monkeypatch.setattr(pair, "time", clock)
        monkeypatch.setattr(pair, "CoreUse", core_use)
        monkeypatch.setattr(pair, "SequentialGate", lambda *_: Mock(look=lambda: look))
        leader = pair.Pair([Mock(own_course=course)], tmp_path, [], print, print, in_turns=False)
        for label in ("base", "new"):
            side = Mock(has_load_ended=False, are_users_at_work=is_steady, progress={"count": 1}, host="")
            side.configure_mock(news=tuple, container_cores=float, limit_needing_load=lambda: None)
            side.run = RunDirectory.create(tmp_path / label, "run")
            side.run.prepare()
            leader.sides.append(side)
        leader._lead()
        return clock.now_s, PairOrders.read(leader.sides[1].run).pairing_until(0)

    return run


@pytest.mark.parametrize("in_turns", [False, True])
def test_an_answer_from_before_the_turns_does_not_end_them(lead, in_turns):
    length_s, pairing = lead(Look(KEPT, in_turns=in_turns))
    assert pairing.in_turns
    assert (length_s < 10) == in_turns


@pytest.mark.parametrize(("course", "is_steady"), [("stages", True), ("", False)])
def test_filled_cores_without_turns_are_recorded(lead, course, is_steady):
    length_s, pairing = lead(Look(KEPT), course, is_steady=is_steady)
    assert (length_s, pairing.in_turns, pairing.turns_prevented_by) == (10, False, course or "a long ramp")


@pytest.mark.parametrize(("factor", "is_told"), [(4, False), (30, True)])
def test_a_load_that_is_far_too_thin_is_told_once(tmp_path, monkeypatch, factor, is_told):
    build, said = Mock(own_course=""), []
    build.base.plan.load = Mock(run_time=120, users=10, schedule=lambda: None)
    monkeypatch.setattr(pair, "time", SimpleNamespace(monotonic_ns=lambda: 40 * 10**9))
    leader = pair.Pair([build], tmp_path, [], said.append, print, in_turns=False)
    for _ in range(3):
        leader._warn_if_thin(Mock(shortage=lambda: Shortage("GET /a", 20, factor, False)))
    assert sum("use -t 20m, or -u 40 -t 5m" in line for line in said) == is_told
    assert all(len(line) <= 120 for line in said)
