"""The verdicts and counts that a truth allows, compared with the contents of verdict.json."""

from typing import Any

from tests.support.truth.entries import CLAIMS, WORKLOADS
from tests.support.truth.truth import Truth

VALID, INVALID, UNKNOWN = "valid", "invalid", "unknown"
EXIT_CODES = {VALID: 0, INVALID: 1, UNKNOWN: 2}

#: Requests are counted by the second, so an outage may be off by a second at each end.
OUTAGE_ERROR_S = 2.0


def violations(truth: Truth, workload: str, claim: str | None) -> set[str]:
    entry = WORKLOADS[workload]
    return (truth.anomalies & CLAIMS[claim or entry.default]) - entry.permits


def allowed_verdicts(truth: Truth, workload: str, claim: str | None) -> set[str]:
    entry = WORKLOADS[workload]
    if truth.unrecovered:
        return {INVALID}
    true = INVALID if violations(truth, workload, claim) else VALID
    if claim is None or claim in entry.decides:
        return {true}
    if claim in entry.may_decide:
        return {true, UNKNOWN}
    return {UNKNOWN, INVALID} if truth.anomalies else {UNKNOWN}


def check_named(verdict: dict[str, Any], name: str) -> dict[str, Any]:
    (found,) = [check for check in verdict["checks"] if check["name"] == name]
    return found


def assert_losses(verdict: dict[str, Any], truth: Truth, workload: str, in_flight: int = 0) -> None:
    """`in_flight`: so many writes may have been served to users that had been stopped."""
    entry, losses = WORKLOADS[workload], verdict["losses"]
    acknowledged, lost, duplicated = (
        len(writes) // entry.steps_per_write for writes in (truth.writes, truth.lost, truth.duplicated)
    )
    assert acknowledged - in_flight <= losses["acknowledged"] <= acknowledged
    if entry.counts_exactly:
        assert (losses["lost"], losses["duplicated"]) == (lost, duplicated)
    else:  # a transfer that was applied twice looks like a lost one in the other direction
        wrong = losses["lost"] + losses["duplicated"]
        assert wrong == lost + duplicated or (losses["at_least"] and 0 < wrong < lost + duplicated)


def assert_outages(verdict: dict[str, Any], truth: Truth) -> None:
    """For a run whose users stayed until the recovery deadline, and whose log has each request once."""
    reported = {one["name"]: one for one in check_named(verdict, "liveness")["evidence"]["requests"]}
    assert {name for name, one in reported.items() if one["recovered"] is False} == truth.unrecovered
    assert all(reported[name]["recovered"] for name in truth.recovered)
    for name in truth.recovered | truth.unrecovered:
        failed = len(truth.times_ns(name, "refused", "hung"))
        assert reported[name]["failed"] == failed, name
        if failed:
            assert abs(reported[name]["outage_s"] - truth.outage_s(name)) < OUTAGE_ERROR_S, name
