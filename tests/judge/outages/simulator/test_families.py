"""Each family produces what its name says, and the truth tells its healthy twin from its harmed one."""

import json
import math
import zlib
from statistics import median

import pytest

from swarmproof.records.measurements.bursts import Ending
from swarmproof.records.measurements.stream_waits import ANSWERED
from tests.judge.outages.simulator import families, generation
from tests.judge.outages.simulator.families import FAMILIES, family_of, generate, seeds_of
from tests.judge.outages.simulator.play import Run, play
from tests.judge.outages.simulator.scenario import EVENT, EXPORT, JOB, POLL, READ, STREAM, Effect, from_plain, to_plain
from tests.judge.outages.simulator.server import ERROR, EXPIRED, SERVED, Entry
from tests.judge.outages.simulator.truth import Health

HEALTHY_S, LASTING_S = 0, math.inf


def first_run(family: str, lasts_s: float, is_wanted=lambda _: True) -> Run:
    return play(next(filter(is_wanted, (generate(seed, lasts_s) for seed in seeds_of(family)))))


def logged(run: Run, name: str = "", begin_s: float = 0, end_s: float = math.inf) -> list[Entry]:
    return [entry for entry in run.log if name in ("", entry.name) and begin_s <= entry.sent_s < end_s]


def median_s(entries: list[Entry]) -> float:
    return median(entry.ended_s - entry.sent_s for entry in entries)


@pytest.mark.parametrize(
    ("generate_all", "checksum"),
    [
        (lambda: map(generation.generate, generation.PUBLISHED_SEEDS[:100]), 1561980171),
        (
            lambda: (generate(seed) for name in FAMILIES for seed in seeds_of(name, families.PUBLISHED_SEEDS)[:20]),
            2779701172,
        ),
    ],
    ids=["general", "families"],
)
def test_the_published_seeds_keep_their_scenarios(generate_all, checksum):
    """Otherwise the figures of two releases could not be compared."""
    assert zlib.crc32(json.dumps(list(map(to_plain, generate_all()))).encode()) == checksum


@pytest.mark.parametrize("family", FAMILIES)
def test_a_family_has_its_own_seeds_and_its_scenarios_can_be_stored(family):
    for seeds in seeds_of(family), seeds_of(family, families.PUBLISHED_SEEDS):
        assert family_of(seeds[0]) == family_of(seeds[-1]) == family
        assert seeds[0] >= generation.PUBLISHED_SEEDS.stop
        for scenario in map(generate, seeds[:10]):
            assert from_plain(json.loads(json.dumps(to_plain(scenario), allow_nan=False))) == scenario


@pytest.mark.further
@pytest.mark.parametrize("family", FAMILIES)
@pytest.mark.parametrize("place", range(3))
def test_the_truth_tells_the_twins_apart(family, place):
    healthy, harmed = (play(generate(seeds_of(family)[place], lasts_s)) for lasts_s in (HEALTHY_S, LASTING_S))
    late = logged(healthy, begin_s=healthy.scenario.deadline_s if healthy.scenario.faults else 0)
    assert late
    assert not any(entry.harm for entry in late)
    assert (healthy.truth.health, healthy.truth.late_requests) == (Health.HEALTHY, 0)
    assert harmed.truth.health in (Health.BROKEN, Health.UNCLEAR)
    assert harmed.truth.troubled_for_s > harmed.scenario.within_s


@pytest.mark.parametrize("is_injected", [True, False])
def test_a_spike_raises_the_load_and_fills_a_queue(is_injected):
    run = first_run("spikes", HEALTHY_S, lambda scenario: scenario.faults[0].is_injected == is_injected)
    (spike,), (record,) = run.scenario.faults, run.case.faults_and_spikes
    before, during = logged(run, "", spike.at_s - 2, spike.at_s), logged(run, "", spike.at_s, spike.at_s + 2)
    assert len(during) > 2 * len(before)
    assert max(entry.queued_s for entry in during) > 0.5 > max(entry.queued_s for entry in before)
    assert (record.kind, record.is_scheduled_load) == ("spike", not is_injected)


def test_a_rolling_fault_has_three_outages_and_its_truth_is_the_longest():
    run = first_run("rolling-faults", HEALTHY_S, lambda scenario: scenario.harms[0].every == 1)
    outages = {entry.harm for entry in run.log if entry.harm}
    assert (len(outages), len(run.case.faults)) == (3, 1)
    assert run.truth.harmed_for_s <= run.truth.troubled_for_s == max(one.end_s - one.begin_s for one in outages)


@pytest.mark.parametrize(("lasts_s", "health"), [(HEALTHY_S, Health.HEALTHY), (LASTING_S, Health.BROKEN)])
def test_a_stream_can_cease_although_its_head_was_answered(lasts_s, health):
    def is_wanted(scenario):
        after = generate(scenario.seed, LASTING_S).harms[-1]
        return after.effect is Effect.MUTE and after.sessions == math.inf and scenario.faults[0].kind == "kill"

    run = first_run("streams", lasts_s, is_wanted)
    healed_s = run.scenario.faults[0].healed_s
    assert {entry.status for entry in logged(run, STREAM, healed_s)} == {SERVED}
    assert any(entry.status == SERVED for entry in logged(run, EVENT, healed_s)) == (health is Health.HEALTHY)
    assert any(key.outcome == ANSWERED for key in run.case.latency.evidence.streams.by_name[STREAM])
    assert (run.truth.health, run.result.verdict == "valid") == (health, health is Health.HEALTHY)


@pytest.mark.parametrize(("lasts_s", "health"), [(HEALTHY_S, Health.HEALTHY), (LASTING_S, Health.BROKEN)])
def test_the_wait_of_a_long_poll_is_no_harm_until_it_exceeds_its_time(lasts_s, health):
    def is_wanted(scenario):
        is_held = generate(scenario.seed, LASTING_S).harms[-1].effect is Effect.HOLD
        return is_held and (scenario.server.poll_s, scenario.server.news_s) == (5, math.inf)

    run = first_run("long-polls", lasts_s, is_wanted)
    assert median_s([entry for entry in logged(run, POLL) if not entry.harm][-3:]) == pytest.approx(5, abs=0.1)
    assert run.truth.health is health


@pytest.mark.parametrize(("lasts_s", "ending"), [(HEALTHY_S, Ending.SUCCEEDED), (LASTING_S, Ending.ABANDONED)])
def test_requests_outlast_the_load_for_at_most_the_stop_timeout(lasts_s, ending):
    def is_wanted(scenario):
        return scenario.loads[-1].names == (EXPORT,) and 8 == scenario.server.export_s < scenario.stop_timeout_s

    run = first_run("stop-timeouts", lasts_s, is_wanted)
    world, latency = run.world, run.case.latency
    bursts = [burst for name in latency.operations() for burst in latency.bursts(name)]
    last = max(bursts, key=lambda burst: burst.last_ended_s)
    assert last.ending == ending
    assert 0.5 < last.last_ended_s - world.start_s - world.end_s < run.scenario.stop_timeout_s + 0.01
    assert world.end_s == run.scenario.run_time_s > run.log[-1].sent_s


@pytest.mark.parametrize(("lasts_s", "health"), [(HEALTHY_S, Health.HEALTHY), (LASTING_S, Health.BROKEN)])
def test_only_the_follower_shows_a_backlog(lasts_s, health):
    def is_wanted(scenario):
        return scenario.follower.unreadable_after_s == math.inf and not scenario.run_time_s

    run = first_run("backlogs", lasts_s, is_wanted)
    assert {(entry.status, entry.harm) for entry in run.log if entry.name != JOB} == {(SERVED, None)}
    assert run.check.verdict == "valid"
    last, world = run.ledger.delays[-1], run.world
    read_s = last.at_ns / 1e9 - world.start_s
    waiting_since_s = [job.sent_s for job in logged(run, JOB, end_s=read_s) if job.ended_s > read_s]
    assert last.seconds == pytest.approx(read_s - min(waiting_since_s, default=read_s), abs=0.6)
    assert (run.truth.health, run.result.verdict == "valid") == (health, health is Health.HEALTHY)


def test_a_slowdown_is_short_and_fails_nothing():
    run = first_run("slowdowns", LASTING_S)
    late = logged(run, READ, run.scenario.deadline_s)
    assert {entry.status for entry in late} == {SERVED}
    assert 0.3 < median_s([entry for entry in late if entry.harm]) < 2.5
    assert run.truth.health is Health.BROKEN


def test_background_errors_and_expired_tokens_are_no_harm():
    def is_wanted(scenario):
        return scenario.server.flaky == 0.03 and scenario.server.tokens_expire_s < math.inf

    run = first_run("background-errors", HEALTHY_S, is_wanted)
    assert {entry.status for entry in run.log} == {SERVED, ERROR, EXPIRED}
    expired = [entry for entry in run.log if entry.status == EXPIRED and entry.ended_s < run.world.end_s]
    assert run.case.latency.evidence.client_errors.total() == len(expired)
    assert run.truth.health is Health.HEALTHY


def test_a_list_that_grows_is_no_harm():
    run = first_run("growing-data", HEALTHY_S, lambda scenario: scenario.server.grows_s == 0.003)
    reads = logged(run, READ)
    assert median_s(reads[-5:]) > 3 * median_s(reads[:5])
    assert run.truth.health is Health.HEALTHY


@pytest.mark.parametrize(("lasts_s", "health"), [(5, Health.HEALTHY), (LASTING_S, Health.BROKEN)])
def test_only_the_truth_knows_an_unannounced_event(lasts_s, health):
    run = first_run("unannounced-events", lasts_s)
    assert any(entry.harm for entry in run.log)
    assert (run.case.faults_and_spikes, run.truth.health) == ([], health)
