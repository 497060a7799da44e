"""Client CPU time per HTTP request: swarmproof, k6, both Locust clients and wrk against nginx. Linux only.

    python -m benchmarks.http_traffic
    python -m benchmarks.http_traffic --rows get,post --tools swarmproof --rounds 1 --profile

A failed check, or a request count that differs from nginx's, ends the benchmark with exit code 2.
"""

import argparse
import json
import resource
import shutil
import sys
from collections.abc import Callable, Collection, Sequence
from pathlib import Path

from benchmarks.http_traffic import nginx
from benchmarks.http_traffic.measure import Cost, cost
from benchmarks.http_traffic.tables import costs_table
from benchmarks.http_traffic.tools import TITLES, Tool
from benchmarks.http_traffic.traffic import ROWS, InvalidRun


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rows", type=_some_of(ROWS), default=list(ROWS), help=",".join(ROWS))
    parser.add_argument("--tools", type=_some_of(TITLES), default=list(TITLES), help=",".join(TITLES))
    parser.add_argument("--seconds", type=float, default=2, help="length of the measured window (default: 2)")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--profile", action="store_true", help="print where swarmproof spends its CPU time")
    parser.add_argument("--python", default=sys.executable, help="measure the swarmproof of another interpreter")
    parser.add_argument("--json", type=Path, metavar="FILE", help="also write the figures of every run")
    arguments = parser.parse_args()
    if arguments.rounds < 1 or not 0 < arguments.seconds <= 300:
        parser.error("--rounds must be at least 1, and --seconds above 0 and at most 300")
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    try:
        _find(nginx.PROGRAM)
        tools = [
            Tool(
                name,
                _find(name if name in ("k6", "wrk") else arguments.python),
                arguments.profile and name == "swarmproof",
            )
            for name in arguments.tools
        ]
        runs = _compare_costs(tools, arguments)
    except InvalidRun as problem:
        parser.exit(2, f"{problem}\n")
    if arguments.json:
        arguments.json.write_text(json.dumps(runs, indent=1) + "\n", encoding="utf-8")


def _compare_costs(tools: Sequence[Tool], arguments: argparse.Namespace) -> list[dict[str, object]]:
    results: dict[str, dict[str, list[Cost]]] = {row: {} for row in arguments.rows}
    runs = []
    for number in range(1, arguments.rounds + 1):
        for row in arguments.rows:
            for tool in tools if number % 2 else reversed(tools):
                if tool.can_send(ROWS[row]):
                    measured = cost(tool, ROWS[row], arguments.seconds)
                    results[row].setdefault(tool.name, []).append(measured)
                    runs.append({"round": number, "row": row, "tool": tool.name, **measured._asdict()})
                    figures = f"{measured.cpu_us:.1f} µs, {measured.per_second:,.0f}/s"
                    print(f"round {number}, {row}, {tool.name}: {figures}", file=sys.stderr)
    print(costs_table(results))
    return runs


def _some_of(known: Collection[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        names = list(dict.fromkeys(text.split(",")))
        if not set(names) <= set(known):
            raise argparse.ArgumentTypeError(f"choose from {','.join(known)}")
        return names

    return parse


def _find(program: str) -> str:
    path = shutil.which(program)
    if path is None:
        raise InvalidRun(f"{program} was not found on PATH. Debian has nginx and wrk, conda-forge has k6; see --tools")
    return str(Path(path).absolute())


if __name__ == "__main__":
    main()
