"""Client CPU time per HTTP request: swarmproof, k6, both Locust clients and wrk against nginx. Linux only.

    python -m benchmarks.http_traffic
    python -m benchmarks.http_traffic --rows get,post --tools swarmproof --rounds 1 --profile
    python -m benchmarks.http_traffic --many-users 10000 --seconds 10 --rounds 1

A failed check, or a request count that differs from nginx's, ends the benchmark with exit code 2.
"""

import argparse
import json
import sys
from collections.abc import Sequence
from pathlib import Path

from benchmarks.http_traffic import many_users
from benchmarks.http_traffic.command_line import MOST_FILES, benchmarking, some_of
from benchmarks.http_traffic.measure import Cost, cost
from benchmarks.http_traffic.tables import costs_table, footprints_table
from benchmarks.http_traffic.tools import LIMIT_S, TITLES, Tool, find
from benchmarks.http_traffic.traffic import ROWS


def main() -> None:
    arguments = _arguments()
    with benchmarking():
        tools = [
            Tool(
                name,
                find(name if name in ("k6", "wrk") else arguments.python),
                profile=arguments.profile and name == "swarmproof",
                pinned=not arguments.all_cores,
            )
            for name in arguments.tools or (many_users.TOOLS if arguments.many_users else TITLES)
        ]
        runs = (_compare_footprints if arguments.many_users else _compare_costs)(tools, arguments)
    if arguments.json:
        arguments.json.write_text(json.dumps(runs, indent=1) + "\n", encoding="utf-8")


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--rows", type=some_of(ROWS), default=list(ROWS), help=",".join(ROWS))
    mode.add_argument("--many-users", type=int, metavar="N", help="memory, ramp-up and added latency of N TLS users")
    parser.add_argument("--tools", type=some_of(TITLES), help=",".join(TITLES))
    parser.add_argument("--seconds", type=float, default=2, help="length of the measured window (default: 2)")
    parser.add_argument("--rounds", type=int, default=3, help="runs of each tool on each row (default: 3)")
    parser.add_argument("--all-cores", action="store_true", help="do not confine the tools to one core")
    parser.add_argument("--profile", action="store_true", help="print where swarmproof spends its CPU time")
    parser.add_argument("--python", default=sys.executable, help="measure the swarmproof of another interpreter")
    parser.add_argument("--json", type=Path, metavar="FILE", help="also write the figures of every run")
    arguments = parser.parse_args()
    if arguments.rounds < 1 or not 0 < arguments.seconds <= LIMIT_S / 2:
        parser.error(f"--rounds must be at least 1, and --seconds above 0 and at most {LIMIT_S // 2}")
    if arguments.many_users is not None:
        if not 1 < arguments.many_users <= MOST_FILES * 0.8:
            parser.error(f"--many-users must be at least 2, and at most 80 % of `ulimit -Hn` ({MOST_FILES})")
        if arguments.profile or not set(arguments.tools or ()) <= set(many_users.TOOLS):
            parser.error("--many-users measures only swarmproof and k6, without --profile")
    return arguments


def _compare_footprints(tools: Sequence[Tool], arguments: argparse.Namespace) -> list[dict[str, object]]:
    results: dict[str, list[many_users.Footprint]] = {tool.name: [] for tool in tools}
    runs = []
    for number in range(1, arguments.rounds + 1):
        for tool in tools:
            measured = many_users.footprint(tool, arguments.many_users, arguments.seconds)
            results[tool.name].append(measured)
            runs.append({"round": number, "tool": tool.name, **measured._asdict()})
            figures = f"{measured.peak_mib:,.0f} MiB, ramp-up {measured.ramp_up_s:.1f} s"
            print(f"round {number}, {tool.name}: {figures}", file=sys.stderr)
    print(footprints_table(arguments.many_users, results))
    return runs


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


if __name__ == "__main__":
    main()
