"""Scenarios for the kinds of run that `generation.py` lacks. Each family has seeds of its own.

A family builds a scenario whose harm lasts for a given time after its fault. So every seed has a healthy and a harmed
twin. That time is only an intention: a queue or a rare request can decide otherwise, and the truth is the server's log.
"""

import math
from collections.abc import Callable
from random import Random

from tests.judge.outages.simulator.generation import AFTERMATHS, outage_of
from tests.judge.outages.simulator.scenario import (
    EVENT,
    EXPORT,
    JOB,
    POLL,
    READ,
    ROLLING,
    SPIKE,
    STREAM,
    WRITE,
    Effect,
    Fault,
    Follower,
    Harm,
    Load,
    Scenario,
    Server,
)

#: As in `generation.py`, only the published figures use the second range. The families divide each in their order.
TUNING_SEEDS = range(2_000_000, 3_000_000)
PUBLISHED_SEEDS = range(3_000_000, 4_000_000)
_SEEDS_OF_EACH = 10_000

#: For how long the harm outlasts the fault. The deadline is 10 s after it.
_HEALTHY_S, _LATE_S = (0, 0, 2, 5), 18
_LASTS_S = (*_HEALTHY_S, _LATE_S, math.inf, math.inf, math.inf)
#: The shortest delay that a family adds.
_SHORT_DELAY_S = 0.3


def spike(rng: Random, lasts_s: float) -> Scenario:
    """The load rises for a while, by a fault or by its stages. A queue fills, and retries may keep it full."""
    rate, factor, at_s = rng.choice((3, 5)), rng.choice((4, 5)), rng.choice((8, 12))
    event = Fault(at_s, at_s + rng.choice((2, 4)), SPIKE, is_injected=rng.random() < 0.5)
    load = Load(60, rate=str(rate), timeout_s=rng.choice((3, math.inf)))
    if event.is_injected:
        event = event._replace(factor=factor)
    else:
        load = load._replace(rate=_peak(rate, factor * rate, event))
    # It can serve 2.5 times the earlier rate, so it works off any of these spikes by the deadline.
    server, harms = Server(round(0.4 / rate, 3), 0.1, workers=1, sheds_after_s=rng.choice((math.inf, 1))), ()
    if lasts_s == math.inf and rng.random() < 0.4:
        load, server = load._replace(timeout_s=0.8, retries=3), server._replace(sheds_after_s=math.inf)
    elif lasts_s:
        after = rng.choice((_some_failures(rng), Harm(Effect.HOLD, 0, names=WRITE), _short_delay(rng)))
        server, harms = Server(0.02), _lasting(after, event.healed_s - 1, lasts_s + 1)
    run_time_s = _run_time_s(rng, event) if event.is_injected else event.healed_s + rng.choice((15, 25))
    return Scenario((load,), server, (event,), harms, run_time_s=run_time_s, plain_delay_s=_SHORT_DELAY_S)


def rolling_fault(rng: Random, lasts_s: float) -> Scenario:
    """Three nodes are killed in turn. Each takes all requests with it, or its share of them."""
    at_s, down_s, gap_s, every = rng.choice((8, 12)), rng.choice((0.5, 1, 2)), rng.choice((2, 4)), rng.choice((1, 3))
    begins_s = [at_s + node * (down_s + gap_s) for node in range(3)]
    harms = tuple(Harm(Effect.REFUSE, begin_s, begin_s + down_s, every=every) for begin_s in begins_s)
    fault = Fault(at_s, harms[-1].end_s, ROLLING)
    harms += _lasting(_any_aftermath(rng), fault.healed_s, lasts_s)
    return Scenario((_shoppers(rng),), _quick_server(rng), (fault,), harms, run_time_s=_run_time_s(rng, fault))


def stream(rng: Random, lasts_s: float) -> Scenario:
    """Users read endless feeds, or answers of some events each. The heads are answered, and the events may cease."""
    event_s, events = rng.choice(((0.5, math.inf), (2, math.inf), (0.25, 8), (0.25, 20)))
    server = Server(event_s=event_s, events=events, has_heartbeats=rng.random() < 0.4)
    readers = Load(rng.choice((2, 4)), names=(STREAM,), timeout_s=rng.choice((math.inf, math.inf, 8)))
    after = Harm(rng.choice((Effect.MUTE, Effect.HOLD, Effect.FAIL)), 0, names=EVENT)
    after = after._replace(sessions=rng.choice((1, math.inf, math.inf)))
    return _with_outage(rng, Scenario(_alone_or_not(rng, readers), server), after, lasts_s)


def long_poll(rng: Random, lasts_s: float) -> Scenario:
    """The server holds each poll until it has news, or for a fixed time."""
    server = Server(poll_s=rng.choice((2, 5, 10)), news_s=rng.choice((math.inf, 3, 10)))
    pollers = Load(rng.choice((3, 8)), (0.01, 0.1), (POLL,), timeout_s=rng.choice((math.inf, server.poll_s + 5)))
    after = Harm(rng.choice((Effect.HOLD, Effect.HOLD, Effect.FAIL)), 0, names=POLL, sessions=rng.choice((2, math.inf)))
    return _with_outage(rng, Scenario(_alone_or_not(rng, pollers), server), after, lasts_s)


def stop_timeout(rng: Random, lasts_s: float) -> Scenario:
    """Tasks may finish after the load. Some always take long, and others hang since shortly before its end."""
    fault = _fault(rng)
    run_time_s = fault.healed_s + rng.choice((12, 20))
    shoppers = _shoppers(rng)._replace(timeout_s=math.inf)
    loads = rng.choice(((shoppers,), (shoppers, Load(2, names=(EXPORT,)))))
    hang = Harm(Effect.HOLD, 0, names=rng.choice(("", WRITE)))
    lasting_from_s = rng.choice((fault.healed_s, run_time_s - 4, run_time_s - 1))
    harms = (outage_of(fault), *_lasting(hang, lasting_from_s if lasts_s == math.inf else fault.healed_s, lasts_s))
    server = _quick_server(rng)._replace(export_s=rng.choice((3, 8)))
    return Scenario(loads, server, (fault,), harms, run_time_s=run_time_s, stop_timeout_s=rng.choice((5, 30)))


def backlog(rng: Random, lasts_s: float) -> Scenario:
    """Writes are accepted at once, while a paused worker falls behind. It catches up, stays behind, or is dead."""
    rate, at_s = rng.choice((2, 4)), rng.choice((8, 12))
    fault = Fault(at_s, at_s + rng.choice((5, 8)), "pause")
    paused_s = fault.healed_s - fault.at_s
    follower = Follower(round(0.2 / rate, 3), within_s=rng.choice((3, 15, 60)))
    follower = follower._replace(**rng.choice(({}, {"lag_s": 0.5}, {"batch_s": 2})))
    harms = (Harm(Effect.HOLD, fault.at_s, fault.healed_s, names=JOB),)
    if lasts_s == math.inf and rng.random() < 0.3:
        harms += _lasting(Harm(Effect.HOLD, 0, names=JOB), fault.healed_s, lasts_s)
    else:
        # At this share of its capacity, the worker needs `lasts_s` for the jobs of the pause.
        busy = rng.choice((1, 1.2)) if lasts_s == math.inf else max(lasts_s / (lasts_s + paused_s), 0.2)
        follower = follower._replace(unreadable_after_s=rng.choice((math.inf, math.inf, math.inf, 3)))
        if busy > 1:
            harms += _lasting(Harm(Effect.SLOW, 0, names=JOB, delay_s=round(1 / rate, 3)), fault.healed_s, lasts_s)
        else:
            follower = follower._replace(takes_s=round(busy / rate, 3))
    load = Load(10, names=(WRITE,), rate=str(rate))
    run_time_s = _run_time_s(rng, fault)
    return Scenario((load,), Server(), (fault,), harms, run_time_s=run_time_s, follower=follower, plain_delay_s=4)


def slowdown(rng: Random, lasts_s: float) -> Scenario:
    """After the fault nothing fails, but all or half of the replies take 0.3 to 2 s longer."""
    after = _short_delay(rng)._replace(share=rng.choice((1, 1, 1, 0.5)))
    server = Server(rng.choice((0.01, 0.03)), rng.choice((0.3, 0.3, 1)))
    return _with_outage(rng, Scenario((_shoppers(rng),), server, plain_delay_s=_SHORT_DELAY_S), after, lasts_s)


def background_errors(rng: Random, lasts_s: float) -> Scenario:
    """A few requests fail at all times, also among those of a script that lets its tokens expire."""
    server = _quick_server(rng)._replace(flaky=rng.choice((0.002, 0.01, 0.03)))
    scenario = Scenario((Load(rng.choice((6, 12)), (0.5, 1), retries=rng.choice((0, 0, 1))),), server)
    if not lasts_s and rng.random() < 0.5:
        server = server._replace(tokens_expire_s=rng.choice((15, math.inf)))
        return scenario._replace(server=server, run_time_s=35)
    return _with_outage(rng, scenario, rng.choice((_some_failures(rng), _any_aftermath(rng))), lasts_s)


def growing_data(rng: Random, lasts_s: float) -> Scenario:
    """Each order makes the list of all orders slower, whatever else happens. That is no harm of the fault."""
    users, server = rng.choice((2, 4)), Server(rng.choice((0.01, 0.03)), grows_s=rng.choice((0.0005, 0.001, 0.003)))
    load = Load(users, (0.25, 0.75), (WRITE, READ))
    after = rng.choice((_some_failures(rng), Harm(Effect.HOLD, 0, names=READ), Harm(Effect.SLOW, 0, delay_s=4)))
    if rng.random() < 0.5:
        return _with_outage(rng, Scenario((load,), server), after, lasts_s)
    at_s = rng.choice((6, 12))
    event = Fault(at_s, at_s + rng.choice((4, 12)), SPIKE, is_injected=False)
    load = load._replace(users=5 * users, stages=_peak(users, 5 * users, event))
    harms = _lasting(after, event.healed_s, lasts_s)
    return Scenario((load,), server, (event,), harms, run_time_s=event.healed_s + rng.choice((16, 25)))


def unannounced_event(rng: Random, lasts_s: float) -> Scenario:
    """Somebody else fails the system over. The script has a limit on the recovery, and the plan has no fault."""
    event = _fault(rng)._replace(is_injected=False)
    after = rng.choice((_short_delay(rng), _some_failures(rng), _any_aftermath(rng)))
    harms = (outage_of(event), *_lasting(after, event.healed_s, lasts_s))
    server = Server(0.02, flaky=rng.choice((0, 0.002)))
    scenario = Scenario((_shoppers(rng),), server, (event,), harms, limits=("recovery<15s",))
    return scenario._replace(run_time_s=event.healed_s + rng.choice((20, 30)), plain_delay_s=_SHORT_DELAY_S)


#: Add a family only at the end, because its place decides its seeds.
FAMILIES: dict[str, Callable[[Random, float], Scenario]] = {
    "spikes": spike,
    "rolling-faults": rolling_fault,
    "streams": stream,
    "long-polls": long_poll,
    "stop-timeouts": stop_timeout,
    "backlogs": backlog,
    "slowdowns": slowdown,
    "background-errors": background_errors,
    "growing-data": growing_data,
    "unannounced-events": unannounced_event,
}


def seeds_of(family: str, seeds: range = TUNING_SEEDS) -> range:
    return seeds[list(FAMILIES).index(family) * _SEEDS_OF_EACH :][:_SEEDS_OF_EACH]


def family_of(seed: int) -> str:
    return list(FAMILIES)[seed % len(TUNING_SEEDS) // _SEEDS_OF_EACH]


def generate(seed: int, lasts_s: float | None = None) -> Scenario:
    """Return the scenario of a seed, or its twin whose harm lasts for `lasts_s` after the fault."""
    rng = Random(f"scenario {seed}")
    drawn_s = rng.choice(_LASTS_S)
    return FAMILIES[family_of(seed)](rng, drawn_s if lasts_s is None else lasts_s)._replace(seed=seed)


def _shoppers(rng: Random) -> Load:
    load = rng.choice((Load(3), Load(6), Load(10, (1, 3), weights=(3, 1)), Load(20, rate="4")))
    return load._replace(timeout_s=rng.choice((math.inf, math.inf, 3)))


def _alone_or_not(rng: Random, load: Load) -> tuple[Load, ...]:
    """The truth knows only one timeout, so the other users have the same."""
    return rng.choice(((load,), (load, Load(3, timeout_s=load.timeout_s))))


def _quick_server(rng: Random) -> Server:
    return Server(rng.choice((0.01, 0.05)))


def _peak(level: int, height: int, event: Fault) -> str:
    return f"{level} for {event.at_s}s, {height} for {event.healed_s - event.at_s}s, {level}"


def _fault(rng: Random) -> Fault:
    at_s = rng.choice((8, 12, 20))
    return Fault(at_s, at_s + rng.choice((1, 3)), rng.choice(("kill", "kill", "pause")))


def _run_time_s(rng: Random, fault: Fault) -> float:
    """Mostly 0, so that the judge ends the load."""
    return rng.choice((0, 0, 0, fault.healed_s + rng.choice((15, 25))))


def _with_outage(rng: Random, scenario: Scenario, after: Harm, lasts_s: float) -> Scenario:
    fault = _fault(rng)
    harms = (outage_of(fault), *_lasting(after, fault.healed_s, lasts_s))
    return scenario._replace(faults=(fault,), harms=harms, run_time_s=_run_time_s(rng, fault))


def _lasting(harm: Harm, from_s: float, lasts_s: float) -> tuple[Harm, ...]:
    """Move a harm, whose begin counts from `from_s`. Nothing is left of one that would end before it begins."""
    if harm.begin_s >= lasts_s:
        return ()
    return (harm._replace(begin_s=from_s + harm.begin_s, end_s=from_s + lasts_s),)


def _any_aftermath(rng: Random) -> Harm:
    return rng.choice(list(AFTERMATHS.values()))(rng, 0)


def _some_failures(rng: Random) -> Harm:
    return Harm(Effect.FAIL, 0, share=rng.choice((0.1, 0.3, 1)))


def _short_delay(rng: Random) -> Harm:
    return Harm(Effect.SLOW, 0, delay_s=rng.choice((0.3, 0.5, 0.9, 2)), names=rng.choice(("", READ)))
