"""Whether a run was a healthy test by the server's log, and whether its outcome is acceptable."""

import math
import re
from collections import Counter

from tests.end_to_end.healthy.case import Case, Outcome, Result, ShippedPlan

#: The shortest case gets about 15 replies.
MIN_REPLIES = 10
#: What a case without a limit on `fail_ratio` must meet.
DEFAULT_LIMIT = "fail_ratio < 1%"
#: What the log shows of a fault. A spike has no event.
EVENTS_OF_FAULTS = {"kill": ["start"], "rolling-restart": ["start", "start"], "pause": ["pause"]}


def _missed_limits(case: Case, replies: list[dict]) -> list[str]:
    """Only limits on the times and failures of all requests can be checked by the log."""
    seconds = sorted(reply["seconds"] for reply in replies)
    failed = sum(reply["status"] >= 400 and reply["status"] not in case.handled for reply in replies)
    has_own_ratio = any(limit.startswith("fail_ratio <") for limit in case.limits)
    missed = []
    for limit in case.limits if has_own_ratio else (*case.limits, DEFAULT_LIMIT):
        if percentile := re.fullmatch(r"p(\d\d) < (\d+)s", limit):
            value, bound = seconds[math.ceil(len(seconds) * int(percentile[1]) / 100) - 1], int(percentile[2])
        elif ratio := re.fullmatch(r"fail_ratio < (\d+)%", limit):
            value, bound = 100 * failed / len(replies), int(ratio[1])
        else:
            continue
        if value >= bound:
            missed.append(f"the server missed {limit}, with {value:.3g}")
    return missed


def flaws_in_log(case: Case, log: list[dict]) -> list[str]:
    """Return the signs that a case did not run as written, or that its server was not healthy."""
    replies = [entry for entry in log if entry["event"] == "reply"]
    if len(replies) < MIN_REPLIES:
        return [f"the server sent only {len(replies)} replies"]
    sent = {f"{reply['status']} {reply['path']}" for reply in replies}
    flaws = [f"the server never sent {due}" for due in case.replies if not any(one.startswith(due) for one in sent)]
    events = [entry for entry in log if entry["event"] != "reply"]
    planned = ["start"] * (3 if case.proxy else 1) + EVENTS_OF_FAULTS.get(case.fault.partition(" ")[0], [])
    if Counter(entry["event"] for entry in events) != Counter(planned):
        flaws.append(f"the server's events were {[entry['event'] for entry in events]}, not {planned}")
    elif not any(reply["status"] < 400 and reply["at"] > events[-1]["at"] for reply in replies):
        flaws.append("the server answered nothing after the fault")
    return flaws + _missed_limits(case, replies)


def objection(case: Case | ShippedPlan, now: Outcome, before: Outcome | None) -> str | None:
    """Return why these outcomes fail the suite, or None. `before` is None if the previous release was not run."""
    if before and before.result is Result.PASSED and now.result is not Result.PASSED:
        return f"it passed with the previous release: {now.reason}"
    if now.result not in case.allowed:
        return f"expected {' or '.join(case.allowed)}: {now.reason}"
    if before and before.result is Result.BROKEN:
        return f"the previous release gave nothing to compare with: {before.reason}"
    return None
