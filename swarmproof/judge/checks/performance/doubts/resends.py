"""A limit on the share of resends, of which some may not be the server's doing, or not in the limit's scope."""

from swarmproof.judge.checks.performance.doubts.readings import OfResends, Outcome
from swarmproof.judge.wording import grouped, plural


def why_doubtful_resends_may_decide(reading: OfResends) -> str:
    """Return why the limit is unknown; "" if it has the same answer with and without them."""
    if reading.limit.holds(reading.least) == (reading.outcome is Outcome.MET):
        return ""
    ((doubt, number),) = reading.doubtful.most_common(1)
    return f"{grouped(number)} of {plural(reading.count, 'resend')} {doubt}"
