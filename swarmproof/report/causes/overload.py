"""The next steps that an overload makes needless."""

from swarmproof.core.message import LOOK_UP_SLOW
from swarmproof.judge.answers import Decision
from swarmproof.judge.checks.performance.thresholds import NAME
from swarmproof.judge.kinds.table import kind_of
from swarmproof.judge.questions import LIMITS
from swarmproof.report.causes.search import causes_of
from swarmproof.report.contents import Contents


def explained_steps(contents: Contents, decision: Decision) -> set[str]:
    """Return the steps that look for single slow requests, although the overload's wait alone misses their limit."""
    texts = causes_of(contents).overload.explained_limits
    findings = (one for one in decision.answers[LIMITS].findings if any(t.startswith(one.sentence) for t in texts))
    steps = {finding.next_step for finding in findings}
    return {step for step in steps if LOOK_UP_SLOW in step or step == kind_of(NAME).remedy}
