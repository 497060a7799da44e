"""Measures the selected rows and prints the table."""

import argparse
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from benchmarks import interfaces
from benchmarks.interfaces.cases import FLOOR, FLOORS, INPUTS, Bench
from benchmarks.interfaces.costs import FACTOR, MAX_GROWTH, Result, WrongResult
from benchmarks.interfaces.routes import SIZES, route_results
from benchmarks.parts import Server
from benchmarks.web_pages.__main__ import ensure_uptime


def command_results(rows: list[tuple[str, str]], scale: float, folder: Path) -> Iterator[Result]:
    with Server("the shop", command=("-m", "benchmarks.interfaces.server")) as server:
        bench = Bench(folder, "http://{}:{}".format(*server.address))
        for interface, kind in rows:
            size = max(1, round(INPUTS[kind].size * scale))
            size = min(size, most // FACTOR) if (most := INPUTS[kind].most) else size
            inputs = FLOORS.get(interface, FLOOR), (kind, size), (kind, size * FACTOR)
            try:
                result = Result(f"{interface}: {kind}", size, *(bench.cost(interface, *one) for one in inputs))
            except WrongResult as error:
                print(f"{interface}: {kind} has no result. {error}", file=sys.stderr, flush=True)
                continue
            print(line_of(result), file=sys.stderr, flush=True)
            yield result


def line_of(result: Result) -> str:
    name, size, _, usual, large = result
    cpu, memory = result.growth
    return (
        f"| `{name}` | {size:,} / {size * FACTOR:,} | {usual.cpu_s:.2f} / {large.cpu_s:.2f} | {cpu:.1f} "
        f"| {usual.peak_mb:.0f} / {large.peak_mb:.0f} | {memory:.1f} |"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=interfaces.__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("words", nargs="*", metavar="WORD", default=[""])
    parser.add_argument("--worst", type=int, metavar="N", help="print only so many rows")
    parser.add_argument("--scale", type=float, default=1, help="multiply the sizes, up to swarmproof's limits")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="store the runs here, and use those that it has")
    options = parser.parse_args()
    rows = [(interface, kind) for kind, source in INPUTS.items() for interface in source.interfaces.split()]
    rows += [("web", kind) for kind in SIZES]
    if not (chosen := [row for row in rows if any(word in ": ".join(row) for word in options.words)]):
        parser.error(f"name words from these rows: {', '.join(map(': '.join, rows))}")
    if web := [kind for interface, kind in chosen if interface == "web"]:
        ensure_uptime(round(SIZES["seconds"] * options.scale) * FACTOR)
    commands = [row for row in chosen if row[0] != "web"]
    with tempfile.TemporaryDirectory() as temporary:
        folder = (options.keep or Path(temporary)).resolve()
        folder.mkdir(exist_ok=True)
        results = list(command_results(commands, options.scale, folder))
    if missing := len(commands) - len(results):
        parser.exit(2, f"{missing} rows have no result\n")
    results += route_results(web, options.scale) if web else []
    results.sort(key=lambda result: max(result.growth), reverse=True)
    print("| interface: input | sizes | CPU s | growth | peak MB | growth |\n|---|--:|--:|--:|--:|--:|")
    print(*map(line_of, results[: options.worst]), sep="\n")
    if too_fast := [result.name for result in results if max(result.growth) > MAX_GROWTH]:
        sys.exit(f"these grow faster than their input: {', '.join(too_fast)}")


if __name__ == "__main__":
    main()
