"""The cost of each GET route of the web UI, in a running test that has been given a past."""

from collections.abc import Iterator
from typing import Final

from benchmarks.interfaces.costs import FACTOR, Cost, Result, memory_samples
from benchmarks.web_pages.__main__ import request, running

SIZES: Final = {"seconds": 200, "names": 20}


def _costs(address: str) -> dict[str, Cost]:
    """The memory is that of Locust's process, and includes what earlier requests have left."""
    costs = {}
    for route, path in request(address, "/probe/routes").json().items():
        pid, before_s = request(address, "/probe/process").json()
        with memory_samples(pid) as samples:
            request(address, path)
            _, after_s = request(address, "/probe/process").json()
        costs[route] = Cost(after_s - before_s, max(samples))
    return costs


def _new_and_aged(sizes: dict[str, int]) -> tuple[dict[str, Cost], dict[str, Cost]]:
    with running("run") as address:
        _costs(address)  # the first requests import modules
        new = _costs(address)
        request(address, "/probe/age/{seconds}/{names}".format_map(sizes))
        return new, _costs(address)


def route_results(kinds: list[str], scale: float) -> Iterator[Result]:
    sizes = {kind: round(size * scale) for kind, size in SIZES.items()}
    floor, usual = _new_and_aged(sizes)
    for kind in kinds:
        _, large = _new_and_aged(sizes | {kind: sizes[kind] * FACTOR})
        for route, cost in usual.items():
            yield Result(f"web {route}: {kind}", sizes[kind], floor.get(route, floor["/"]), cost, large[route])
