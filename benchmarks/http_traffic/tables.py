"""The results as Markdown."""

from collections.abc import Mapping, Sequence
from statistics import median

from benchmarks.http_traffic.many_users import Footprint
from benchmarks.http_traffic.measure import Cost
from benchmarks.http_traffic.tools import TITLES
from benchmarks.http_traffic.traffic import ROWS, Traffic

#: Field of Footprint -> its title and its decimals.
_FOOTPRINT = {
    "peak_mib": ("peak memory, MiB", 0),
    "kib_per_user": ("memory per user, KiB", 0),
    "ramp_up_s": ("ramp-up, s", 1),
    "per_second": ("requests a second", 0),
    "cpu_us": ("CPU per request, µs", 0),
    "reported_p50_ms": ("reported response time, p50, ms", 2),
    "reported_p99_ms": ("reported response time, p99, ms", 2),
    "delay_p50_ms": ("delay seen by nginx, p50, ms", 0),
    "delay_p99_ms": ("delay seen by nginx, p99, ms", 0),
}


def costs_table(results: Mapping[str, Mapping[str, Sequence[Cost]]]) -> str:
    """`results[row][tool]` has one cost for each round."""
    tools = [tool for tool in TITLES if any(tool in row for row in results.values())]
    rivals = [tool for tool in ("k6", "wrk", "floor") if tool in tools and "swarmproof" in tools]
    lines = [
        [
            ROWS[name].title,
            *(_cpu(ROWS[name], row[tool]) if tool in row else "-" for tool in tools),
            *(_ratio(row["swarmproof"], row[tool]) if tool in row else "-" for tool in rivals),
        ]
        for name, row in results.items()
    ]
    return table(["CPU µs per request", *(TITLES[tool] for tool in tools), *(f"x {tool}" for tool in rivals)], lines)


def footprints_table(users: int, results: Mapping[str, Sequence[Footprint]]) -> str:
    """`results[tool]` has one footprint for each round."""
    lines = []
    for field, (title, decimals) in _FOOTPRINT.items():
        values = {tool: median(getattr(run, field) for run in runs) for tool, runs in results.items()}
        # The log's whole milliseconds are too coarse for a ratio.
        comparable = "swarmproof" in values and values.get("k6") and not field.startswith("delay")
        ratio = f"{values['swarmproof'] / values['k6']:.2f}" if comparable else "-"
        lines.append([title, *(f"{value:z,.{decimals}f}" for value in values.values()), ratio])
    return table([f"{users:,} users", *results, "x k6"], lines)


def _cpu(traffic: Traffic, costs: Sequence[Cost]) -> str:
    cpu_us, rate = median(cost.cpu_us for cost in costs), median(cost.per_second for cost in costs)
    shortfall = f" (only {rate:,.0f}/s)" if rate < 0.9 * traffic.intended_rate else ""
    return f"{cpu_us:,.{1 if cpu_us < 100 else 0}f}{shortfall}"


def _ratio(ours: Sequence[Cost], theirs: Sequence[Cost]) -> str:
    """Runs are compared within their round, because a shared machine changes its speed."""
    return median_and_range([our.cpu_us / their.cpu_us for our, their in zip(ours, theirs, strict=True)])


def median_and_range(ratios: Sequence[float]) -> str:
    return f"{median(ratios):.2f}" + (f" ({min(ratios):.2f} to {max(ratios):.2f})" if len(ratios) > 1 else "")


def table(head: Sequence[str], lines: Sequence[Sequence[str]]) -> str:
    first, *rest = (f"| {' | '.join(cells)} |" for cells in (head, *lines))
    return "\n".join([first, "|---" * len(head) + "|", *rest])
