"""What measurements in several parts share: our servers, the bounds, and the command line."""

import argparse
import os
import re
import subprocess
import sys
from collections.abc import Callable, Mapping
from pathlib import Path

import psutil

ROOT = Path(__file__).parent.parent


class Server:
    """`python -m swarmproof.servers.NAME`, or a command that says `listening on`, for as long as the block takes."""

    def __init__(self, name: str, *options: str, command: tuple[str, ...] = ()) -> None:
        own = ("-m", f"swarmproof.servers.{name}", "--port", "0", "--log-level", "error", *options)
        self.popen = subprocess.Popen([sys.executable, *(command or own)], stdout=subprocess.PIPE, text=True)
        assert self.popen.stdout is not None
        found = re.search(r"listening on (?:(\S+):)?(\d+)", self.popen.stdout.readline())
        if found is None:
            self.popen.wait()
            raise SystemExit(f"{name} did not start")
        self.name = name
        self.address = (found[1] or "127.0.0.1", int(found[2]))
        self.process = psutil.Process(self.popen.pid)

    def memory_mb(self) -> float:
        """Of the process and its workers."""
        family = [self.process, *self.process.children()]
        return float(sum(process.memory_info().rss for process in family)) / 1e6

    def cpu_s(self) -> float:
        return float(sum(self.process.cpu_times()[:2]))

    def __enter__(self) -> Server:
        return self

    def __exit__(self, *_: object) -> None:
        self.popen.terminate()
        self.popen.wait()


class Bounds:
    """What was promised, and whether it held."""

    def __init__(self) -> None:
        self.missed = 0

    def say(self, what: str, value: float, bound: float, unit: str, *, at_least: bool = False) -> None:
        kept = value >= bound if at_least else value < bound
        self.missed += not kept
        relation = ">=" if at_least else "<"
        shown = f"{value:,.0f}" if value >= 1_000 else f"{value:.3g}"
        print(f"  {what}: {shown} {unit} (bound {relation} {bound:,g}) {'kept' if kept else 'MISSED'}", flush=True)


def measure_parts(doc: str | None, parts: Mapping[str, Callable[[Bounds, bool], None]], shorter: str) -> None:
    """The command line of a module: all parts, or those of `--only`. Exit code 1 when a bound was missed."""
    parser = argparse.ArgumentParser(description=doc, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--short", action="store_true", help=shorter)
    parser.add_argument("--only", default="", metavar="PARTS", help="some of the parts, with commas between them")
    arguments = parser.parse_args()
    wanted = arguments.only.split(",") if arguments.only else list(parts)
    if unknown := set(wanted) - set(parts):
        parser.error(f"there is no part {', '.join(sorted(unknown))}: choose from {', '.join(parts)}")
    bounds = Bounds()
    print(f"load average {os.getloadavg()[0]:.1f} on {os.cpu_count()} cores")
    for part in wanted:
        parts[part](bounds, arguments.short)
    if bounds.missed:
        sys.exit(1)
