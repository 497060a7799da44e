"""The servers that a finding or a limit is about, where the run knows that no other can be behind them."""

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING

from swarmproof.judge.finding import Finding
from swarmproof.judge.limit_language.limit_names import find_request
from swarmproof.judge.limit_language.limits import Limit, stored_limits
from swarmproof.judge.limit_language.selectors import selection_for
from swarmproof.judge.limit_language.stages import in_stage
from swarmproof.judge.questions import LIMITS
from swarmproof.records.derived.reach import Server
from swarmproof.records.measurements.violations import INFORMATIONAL

if TYPE_CHECKING:
    from swarmproof.report.contents import Contents


def servers_of_findings(findings: Iterable[Finding], contents: Contents) -> list[Server] | None:
    """Return None if any server may be concerned."""
    return contents.reach.servers_behind(name for finding in findings for name in _subjects(finding, contents))


def servers_of_limit(limit: Limit, contents: Contents) -> list[Server] | None:
    """Return None if any server may be concerned."""
    return contents.reach.servers_behind(_limited(limit, contents))


def _subjects(finding: Finding, contents: Contents) -> Iterator[str]:
    """Yield request names and user classes, or "" for anything."""
    if finding.question is LIMITS and not finding.subject:
        results = contents.stored.check("thresholds").limits.results
        failed = {result.limit for result in results if not result.holds}
        for limit in stored_limits(contents.info.all_thresholds):
            if isinstance(limit, Limit) and str(limit) in failed:
                yield from _limited(limit, contents)
    elif finding.kind == "protocol" and contents.violations:
        # A reply that matches no request is recorded under a name of which only the protocol is a request's.
        protocols = {name.partition(" ")[0] for kind, name in contents.violations if kind not in INFORMATIONAL}
        yield from (name for name in contents.latency.operations() if name.partition(" ")[0] in protocols)
    else:
        yield finding.subject


def _limited(limit: Limit, contents: Contents) -> list[str]:
    if limit.statistic.is_of_outages:
        return [""]
    limit = in_stage(contents.latency, contents.info.load, limit)
    if selection := selection_for(contents.latency, limit):
        return [*selection.classes] or [""]
    results = contents.stored.check("thresholds").limits.results
    named = next((result.requests for result in results if result.limit == str(limit)), ())
    return [*named] or [find_request(contents.latency, limit.operation) or ""]
