"""Judges a comparison with `--fail-if`."""

from swarmproof.report.comparison.gate import Outcome, judge_changes, read_change
from swarmproof.report.contents import Contents


def judged(limit: str, base: Contents, run: Contents) -> Outcome:
    return judge_changes([read_change(limit)], base, run)[0]
