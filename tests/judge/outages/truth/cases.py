"""Sound and broken runs for the search for outages. The truth is the period in which the server misbehaves."""

import itertools
from collections import Counter
from collections.abc import Callable, Iterator

from tests.judge.outages.simulator.sketch import STOP, Sketch
from tests.judge.outages.simulator.world import NOTED, checked, result_of


def _flaky(world: Sketch) -> Sketch:
    world.failing["GET /flaky"] = world.rng.choice((0.01, 0.05, 0.1, 0.3, 0.5, 0.8, 0.95, 1))
    return world.users("GET /flaky").users("GET /", 2)


def _paused(world: Sketch) -> Sketch:
    world.load["rate"] = "20 for 8s then 0 for 8s then 20 for 6s then 0"
    return world.users(lambda at_s, _: "GET /" if at_s < 8 or 16 < at_s < 22 else None, 5, lambda: 0.25)


def _lost_worker(world: Sketch) -> Sketch:
    world.load["lost_workers"] = ["w1"]
    return world.users("GET /").users(lambda at_s, _: "POST /" if at_s < 12 else None)


def _warm_up(world: Sketch) -> Sketch:
    world.load["warm_up_end_ns"] = world.ns(8)
    return world.breaks("fails", 0, 6).users("GET /")


def _weighted(world: Sketch) -> Sketch:
    return world.users(lambda *_: world.rng.choices(("GET /", "GET /a", "POST /b", "PUT /c"), (100, 10, 2, 1))[0])


def _ids(world: Sketch) -> Sketch:
    return world.users(lambda *_: f"GET /items/{world.rng.randrange(150)}", 5)


def _slugs(world: Sketch, takes: Callable[[], float] | None = None, names: int = 60) -> Sketch:
    return world.users(lambda *_: f"GET /posts/{_slug(world.rng.randrange(names))}", 5, lambda: 0.3, takes)


def _slug(number: int) -> str:
    return "-".join(("red", "green", "blue", "grey")[number >> shift & 3] for shift in (0, 2, 4, 6))


def _flaky_slugs(world: Sketch) -> Sketch:
    world.failing = {f"GET /posts/{_slug(number)}": 0.03 for number in range(60)}
    return _slugs(world)


def _with_a_slow_step(world: Sketch) -> Sketch:
    """One user, so that nothing succeeds while it waits."""
    times = itertools.cycle([0.01] * 24 + [3.0])
    return world.users(lambda _, n: "POST /report" if n % 25 == 24 else "GET /", 1, lambda: 0.1, lambda: next(times))


SOUND: dict[str, Callable[[Sketch], Sketch]] = {
    "steady": lambda w: w.users("GET /"),
    "on_start": lambda w: w.users(lambda _, n: "GET /" if n else "POST /login", 40, ramp_s=w.rng.uniform(0, 10)),
    "seeding in on_start": lambda w: w.users(lambda _, n: "PUT /seed" if n < 10 else None, 60, lambda: 0.02, ramp_s=12),
    "sequential tasks": lambda w: w.users(lambda _, n: f"GET /{'abcd'[n % 4]}", 30, lambda: w.rng.uniform(1.5, 2)),
    "phases by time": lambda w: w.users(lambda at_s, _: f"GET /{'abc'[int(at_s / 10.1)]}"),
    "phases by count": lambda w: w.users(lambda _, n: f"GET /{'ab'[n > 20]}", ramp_s=w.rng.uniform(0, 5)),
    "alternating phases": lambda w: w.users(lambda at_s, _: f"GET /{'ab'[int(at_s / 6) % 2]}"),
    "rare tasks": _weighted,
    "long think times": lambda w: w.users("GET /", w.rng.choice((1, 5, 50)), lambda: w.rng.uniform(3, 12)),
    "users in lockstep": lambda w: w.users("GET /", 60, lambda: 9, ramp_s=w.rng.uniform(0, 6)),
    "random arrivals": lambda w: w.users("GET /", w.rng.choice((1, 2, 5)), lambda: w.rng.expovariate(1)),
    "users that stop": lambda w: w.users("GET /", 2).users(lambda _, n: "POST /" if n < 25 else STOP),
    "a ramp to zero and back": lambda w: w.users(lambda t, _: "GET /" if t < 9 else STOP).users("GET /", first_s=20),
    "another user class": lambda w: w.users(lambda t, _: "GET /" if t < 12 else STOP).users("PUT /", first_s=12),
    "pauses of the rate": _paused,
    "a lost worker": _lost_worker,
    "a late worker": lambda w: w.users("GET /").users("POST /", first_s=13),
    "a warm-up": _warm_up,
    "a start that is a moment late": lambda w: w.breaks("fails", 0, 0.9).users("GET /"),
    "slugs in names": _slugs,
    "slugs that fail a share": _flaky_slugs,
    "slugs with a long tail": lambda w: _slugs(w, takes=lambda: w.rng.lognormvariate(-2, 1)),
    "a slow step": _with_a_slow_step,
    "the last second": lambda w: w.breaks("fails", 30 - w.rng.random()).users("GET /"),
    "a page that fails a share": _flaky,
    "ids in names": _ids,
    "slow requests": lambda w: w.users("POST /ask", w.rng.choice((1, 3, 10)), takes=lambda: w.rng.uniform(0.5, 6)),
    "attacks that wait": lambda w: w.users("hostile stall", 3, takes=lambda: w.rng.choice((0.01, 0.01, 0.01, 30))),
    "a long tail": lambda w: w.users("GET /", takes=lambda: w.rng.lognormvariate(-3, 1.3)),
    "a harmless fault": lambda w: _weighted(w.kill(8, 11)),
    "a fault between phases": lambda w: w.kill(8, 11).users(lambda at_s, _: f"GET /{'ab'[at_s > 15]}"),
}


def _broken(how: str, begin_s: float, end_s: float = 1e9) -> Callable[[Sketch], Sketch]:
    """The times vary by a second. A client that reports no failures is the only one, and others have a neighbour."""

    def build(world: Sketch) -> Sketch:
        shift_s = world.rng.random()
        if how in ("refuses", "renames", "vanishes"):
            return world.breaks(how, begin_s + shift_s, end_s + shift_s).users("sdk ask", 10)
        return world.breaks(how, begin_s + shift_s, end_s + shift_s, "POST").users("GET /", 2).users("POST /")

    return build


def _scenarios() -> Iterator[tuple[str, tuple[Callable[[Sketch], Sketch], str]]]:
    for how in ("fails", "half fails", "times out", "hangs", "refuses", "renames"):
        yield f"{how} from 3 s on", (_broken(how, 3), "unknown" if how == "refuses" else "invalid")
        yield f"{how} for the last 6 s", (_broken(how, 23.5), "unknown")
        yield f"{how} for 6 s", (_broken(how, 10, 16), NOTED)
    yield "vanishes for good", (_broken("vanishes", 10), NOTED)
    yield "vanishes for 6 s", (_broken("vanishes", 10, 16), NOTED)
    yield "fails before a fault", (lambda w: _broken("fails", 4, 8)(w.kill(15, 17)), NOTED)
    yield "fails long after a fault", (lambda w: _broken("fails", 20, 24)(w.kill(3, 5)), NOTED)
    yield "fails through a fault", (lambda w: _broken("fails", 3)(w.kill(10, 12)), "invalid")
    for how, result in (("refuses", "unknown"), ("renames", "invalid"), ("vanishes", "unknown")):
        yield f"{how} after a fault", (lambda w, how=how: w.kill(5, 8).breaks(how, 5).users("sdk ask", 10), result)
    for how in ("fails", "hangs", "times out"):
        yield f"{how} for the first 6 s", (lambda w, how=how: w.breaks(how, 0, 6).users("GET /", 10), NOTED)
        yield f"slugs: {how} for 6 s", (lambda w, how=how: _slugs(w.breaks(how, 10, 16)), NOTED)
    yield "hangs after the first responses", (lambda w: w.breaks("hangs", 0.1, 6).users("GET /", 10), NOTED)
    yield "slugs fail for good", (lambda w: _slugs(w.breaks("fails", 10)), "invalid")
    yield (
        "slugs fail beside a busy name",
        (lambda w: _slugs(w.breaks("fails", 10, 16, "GET /p")).users("PUT /", 20), NOTED),
    )
    yield "names with ids fail", (lambda w: _ids(w.breaks("fails", 8)), "invalid")


BROKEN = dict(_scenarios())


def results(build: Callable[[Sketch], Sketch], seeds: int) -> Counter[str]:
    return Counter(result_of(checked(build(Sketch(seed)).case())) for seed in range(seeds))
