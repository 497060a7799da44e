"""The CPU time of the supervisor's traffic watch, which also records the hops.

    python -m benchmarks.hops [--rows busy storm] [--seconds 30]

A kept connection is two sockets, and carries two calls a second. A new one carries one call. The time is that of the
watch's thread, including its system calls; the kernel's reports of closed sockets are made elsewhere. Exit code 1 if
the watch takes more than its share of a core, which is larger in a storm.
"""

import argparse
import sys
import tempfile
from pathlib import Path
from typing import Final

from benchmarks.hops.watching import Traffic, watch
from swarmproof.report.hops.figures import HopMeans
from swarmproof.supervisor.watch.traffic_watch import STORM_CPU_SHARE

BUDGET: Final = 0.02
#: The title, the traffic and the allowed share of a core for each row.
ROWS: Final = {
    "ordinary": ("100 sockets, 20 new connections a second", Traffic(50, 20), BUDGET),
    "busy": ("2,000 sockets", Traffic(1000), BUDGET),
    "churn": ("2,000 sockets, 100 new connections a second", Traffic(1000, 100), BUDGET),
    "unix": ("2,000 Unix sockets, 100 new connections a second", Traffic(1000, 100, unix=True), BUDGET),
    "storm": ("3,000 new connections a second", Traffic(0, 3000), STORM_CPU_SHARE),
    "resets": ("3,000 new connections a second, each reset", Traffic(0, 3000, resets=True), STORM_CPU_SHARE),
}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=list(ROWS))
    parser.add_argument("--seconds", type=float, default=30)
    arguments = parser.parse_args()
    if not 20 <= arguments.seconds <= 240:
        parser.error("--seconds must be from 20 to 240")
    print("| traffic | % of a core | allowed | seconds in a row | calls/s, recorded / logged |")
    print("|---|--:|--:|--:|--:|")
    missed = False
    for title, traffic, allowed in (ROWS[name] for name in arguments.rows):
        with tempfile.TemporaryDirectory() as folder:
            watched = watch(traffic, Path(folder), arguments.seconds)
        means = HopMeans(watched.rows)
        missed |= watched.core_share > allowed
        recorded = "not counted" if traffic.unix else f"{means.into('server').calls_per_s:,.0f}"
        calls = f"{recorded} / {watched.calls_per_s:,.0f}"
        shares = f"{100 * watched.core_share:.1f} | {100 * allowed:g}"
        print(
            f"| {title} | {shares} | {means.length_s / len(means.rows):.1f} | {calls} |",
            flush=True,
        )
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
