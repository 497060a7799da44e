"""The levels from which a scheduled spike is found and described. The runs are simulated."""

import pytest

from tests.judge.outages.simulator.play import play
from tests.judge.outages.simulator.scenario import Load, Scenario

SPIKE = "2 for 10s, 6 for 2s, 2"


def world_of(*loads):
    return play(Scenario(loads, run_time_s=20)).world


def rises(world):
    return [spike.observed for spike in world.case().faults_and_spikes]


@pytest.mark.parametrize(("load", "unit"), [(Load(rate=SPIKE), "a second"), (Load(6, stages=SPIKE), "users")])
def test_only_the_class_that_rose_is_named(load, unit):
    (text,) = rises(world_of(load, Load(rate="1")))
    assert ("2 to 6" in text, text.endswith(unit), "Admin" in text) == (True, True, False)


def test_the_end_of_a_ramp_is_a_level_to_return_to():
    (text,) = rises(world_of(Load(rate="1..2 in 10s, 6 for 2s, 2")))
    assert "2 to 6" in text


def test_a_load_without_a_recorded_start_has_no_spike():
    world = world_of(Load(rate=SPIKE))
    assert rises(world)
    del world.load["start_ns"]
    assert not rises(world)


def test_a_rate_keeps_its_stages_beside_a_shape():
    world = world_of(Load(rate=SPIKE))
    world.load |= {"has_shape": True, "planned_users": [[int(world.start_s), 5]]}
    assert rises(world)


def test_a_class_that_never_started_hides_no_spike():
    world = world_of(Load(rate=SPIKE), Load(rate="0 for 30s, 1"))
    world.latencies().evidence.load.classes.pop("Admin", None)
    assert rises(world)


def test_a_class_is_idle_before_its_start():
    world = world_of(Load(rate="2"), Load(rate="6 for 2s"))
    assert not rises(world)
    (group,) = (group for group in world.load["profile"]["groups"] if "Admin" in group["classes"])
    group["start_s"] = 10
    assert rises(world)
