"""A scenario for each seed. Loads are light, because the rules are hardest with few requests, and those are cheap."""

import math
from collections.abc import Callable
from random import Random

from tests.judge.outages.simulator.scenario import READ, WRITE, Effect, Fault, Harm, Load, Scenario, Server

#: Tests, searches and changes of the rules use the first. Only the published figures use the second.
TUNING_SEEDS = range(1_000_000)
PUBLISHED_SEEDS = range(1_000_000, 2_000_000)

_SCRIPTS = (
    {"names": (WRITE,)},
    {"weights": (1, 1)},
    {"weights": (3, 1)},
    {"weights": (20, 1)},
    {"names": (READ, "GET /cart", WRITE, "GET /receipt")},
    {"names": (READ, WRITE, "GET /a", "GET /b", "GET /c"), "weights": (12, 6, 3, 1, 1)},
    {"names": ("GET /{phase}", WRITE), "phase_s": 7},
    {"names": ("GET /{phase}", WRITE), "phase_s": 20},
    {"names": ("GET /items/{id}", WRITE), "weights": (2, 1)},
)

#: What the server does from the heal on, by name. Each gets that time.
AFTERMATHS: dict[str, Callable[[Random, float], Harm]] = {
    "fails": lambda _, at_s: Harm(Effect.FAIL, at_s),
    "refuses": lambda _, at_s: Harm(Effect.REFUSE, at_s),
    "hangs": lambda _, at_s: Harm(Effect.HOLD, at_s),
    "a share fails": lambda rng, at_s: Harm(Effect.FAIL, at_s, share=rng.choice((0.2, 0.4, 0.7))),
    "a replica": lambda rng, at_s: Harm(rng.choice((Effect.REFUSE, Effect.HOLD)), at_s, every=rng.choice((2, 3))),
    "writes": lambda rng, at_s: Harm(rng.choice((Effect.FAIL, Effect.HOLD)), at_s, names=WRITE),
    "some users": lambda rng, at_s: Harm(rng.choice((Effect.FAIL, Effect.HOLD)), at_s, sessions=rng.choice((1, 2))),
    "logged out": lambda rng, at_s: Harm(Effect.REDIRECT, at_s, sessions=rng.choice((1, 2, 30))),
    "relapse": lambda rng, at_s: Harm(Effect.FAIL, at_s + rng.choice((3, 6, 12)), share=rng.choice((0.5, 1))),
    "waves": lambda rng, at_s: Harm(Effect.FAIL, at_s, waves_s=rng.choice(((2, 3), (3, 6), (4, 11)))),
    "slow": lambda rng, at_s: Harm(Effect.SLOW, at_s, delay_s=rng.choice((2.5, 4, 8)), names=rng.choice(("", WRITE))),
}


def generate(seed: int) -> Scenario:
    rng = Random(f"scenario {seed}")
    loads = (_load(rng), *_sometimes(rng, 0.15, [_second_load(rng)], []))
    faults = _faults(rng)
    harms, healed_s = _harms(rng, faults, loads), faults[-1].healed_s
    stall_s = round(rng.uniform(2, healed_s + 12), 1)
    scenario = Scenario(
        loads,
        _server(rng, sum(map(_per_s, loads))),
        faults,
        harms,
        stalls=_sometimes(rng, 0.12, ((stall_s, stall_s + rng.choice((0.5, 1, 3))),), ()),
        run_time_s=_sometimes(rng, 0.3, round(healed_s) + rng.choice((1, 6, 12, 20, 30)), 0),
        warm_up_s=_sometimes(rng, 0.05, 3, 0),
        limits=(f"recovery<{rng.choice((3, 6, 12))}s",),
        seed=seed,
    )
    if rng.random() < 0.15:
        return scenario._replace(faults=(), run_time_s=round(healed_s) + 25)
    return scenario


def generate_unusual(seed: int) -> Scenario:
    """Return a scenario with settings that limit what a verdict says, so that the published figures leave them out."""
    rng, scenario = Random(f"unusual {seed}"), generate(seed)
    loads, faults = scenario.loads, scenario.faults
    anonymous = tuple(load._replace(is_followed=False) for load in loads)
    tolerance = rng.choice(("outages", "unrecovered", f"unrecovered:{WRITE}", "overload", "early-end"))
    begin_s = rng.choice((0, 0, 3, 28))
    unplanned = Harm(rng.choice((Effect.FAIL, Effect.HOLD)), begin_s, begin_s + rng.choice((1, 4, 99)))
    changes = (
        {"tolerate": (tolerance,)},
        {"loads": anonymous},
        {"loads": anonymous, "has_bursts": False, "run_time_s": scenario.run_time_s or 50},
        {"loads": (loads[0]._replace(after_failure=rng.choice(("stop", "idle", "block"))), *loads[1:])},
        {"loads": (loads[0]._replace(is_lenient=True), *loads[1:])},
        {"faults": (*faults[:-1], *(fault._replace(healed_s=None) for fault in faults[-1:]))},
        {"harms": (*scenario.harms, unplanned._replace(names=rng.choice(("", WRITE))))},
        {"within_s": rng.choice((3, 20))},
    )
    for change in rng.sample(changes, rng.choice((1, 1, 2))):
        scenario = scenario._replace(**change)
    return scenario


def outage_of(fault: Fault) -> Harm:
    return Harm(Effect.REFUSE if fault.kind == "kill" else Effect.HOLD, fault.at_s, fault.healed_s)


def _sometimes(rng: Random, chance: float, value, otherwise):
    return value if rng.random() < chance else otherwise


def _load(rng: Random) -> Load:
    users, think_s = rng.choice(((1, 0.5), (3, 6), (4, 2), (5, 0.5), (6, 1), (10, 4), (12, 1), (20, 2)))
    load = Load(users, (think_s / 2, think_s * 1.5), ramp_s=rng.choice((0.2, 1, 1, 5)))
    if rng.random() < 0.17:
        return load._replace(
            users=min(users, 6),
            think_s=rng.choice(((0.2, 0.3), (0.5, 1.5))),
            names=_sometimes(rng, 0.3, ("rpc call",), ()),
            push_s=rng.choice((0.25, 0.5, 1, 3)),
            has_random_pushes=rng.random() < 0.25,
            has_greeting=rng.random() < 0.3,
        )
    load = load._replace(
        **rng.choice(_SCRIPTS),
        timeout_s=rng.choice((math.inf, math.inf, 3, 8)),
        retries=_sometimes(rng, 0.2, rng.choice((1, 3)), 0),
        logs_in=rng.random() < 0.25,
        has_visitors=rng.random() < 0.12,
    )
    if rng.random() < 0.3:
        return load._replace(rate=_stages(rng, rng.choice((1, 4, 10))), users=rng.choice((10, 40)))
    return load._replace(stages=_sometimes(rng, 0.2, _stages(rng, users), ""))


def _stages(rng: Random, level: int) -> str:
    """The last word is the final level."""
    falling, paused = f"{2 * level} for {rng.choice((13, 20))}s, ", f"{level} for 14s, 0 for 8s, "
    return rng.choice(("", "", "", falling, paused, f"1..{level} in 20s, ")) + str(level)


def _second_load(rng: Random) -> Load:
    admin = Load(2, names=("GET /admin",))
    return rng.choice((admin, admin._replace(stages="2 for 14s"), Load(3, names=(), push_s=1)))


def _per_s(load: Load) -> float:
    tasks = float(load.rate.split()[-1]) if load.rate else load.users / (load.push_s or sum(load.think_s) / 2)
    return tasks * (2 if load.logs_in and load.has_visitors else 1)


def _server(rng: Random, per_s: float) -> Server:
    plain = Server(rng.choice((0.01, 0.01, 0.05, 0.2)), leads_to=_sometimes(rng, 0.15, "/thanks", ""))
    busy_s = round(min(0.2, 2 * rng.choice((0.3, 0.45)) / per_s), 3)
    others = (
        plain._replace(flaky=rng.choice((0.01, 0.05, 0.15))),
        plain._replace(flaky=rng.choice((0.05, 0.2)), flaky_names=WRITE),
        plain._replace(takes_s=1),
        plain._replace(takes_s=0.05, spread=1),
        plain._replace(takes_s=busy_s, workers=2, sheds_after_s=rng.choice((math.inf, math.inf, 1))),
        plain._replace(limit=math.ceil(per_s * rng.choice((0.7, 2)))),
    )
    return _sometimes(rng, 0.55, rng.choice(others), plain)


def _faults(rng: Random) -> tuple[Fault, ...]:
    faults, at_s = [], rng.choice((6, 12, 12))
    for _ in range(rng.choice((1, 1, 1, 1, 2))):
        faults.append(Fault(at_s, at_s + rng.choice((1, 3, 3, 6)), rng.choice(("kill", "kill", "pause"))))
        at_s = faults[-1].healed_s + rng.choice((4, 14))
    return tuple(faults)


def _harms(rng: Random, faults: tuple[Fault, ...], loads: tuple[Load, ...]) -> tuple[Harm, ...]:
    if rng.random() < 0.06:
        return ()
    harms = tuple(map(outage_of, faults))
    healed_s = faults[-1].healed_s
    after = rng.choice(list(AFTERMATHS.values()))(rng, healed_s)
    if any(load.push_s for load in loads) and rng.random() < 0.7:
        after = Harm(Effect.MUTE, healed_s, sessions=rng.choice((1, 2, math.inf)))
    end_s = healed_s + rng.choice((0, 2, 5, 8, 18, math.inf, math.inf, math.inf))
    return (*harms, after._replace(end_s=end_s)) if end_s > after.begin_s else harms
