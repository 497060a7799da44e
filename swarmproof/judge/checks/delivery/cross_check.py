"""The sentence on the cross-check of a closed load, for run.json and the reports."""

from swarmproof.judge.wording import grouped
from swarmproof.records.run.load_info import CrossCheck


def cross_check_text(law: CrossCheck) -> str:
    """Say whether the measured times fill the users' time (Little's law); "" if unchecked.

    A user waits for a reply or thinks; with `--depth` each of its requests in flight counts as one.
    """
    found, expected = law.found, law.lanes
    if found is None:
        return ""
    what = "users waiting or thinking" if law.think_ms else "requests in flight"
    text = f"{_about(found)} {what}, {_about(expected)} expected"
    match law.holds:
        case True:
            return f"cross-check passed: {text}"
        case False:
            return f"cross-check FAILED: {text}; some of the users' time is unaccounted for; use more workers"
    return f"the run was too short for a cross-check: {text}"


def _about(number: float) -> str:
    return grouped(round(number)) if number >= 100 else f"{number:.3g}"
