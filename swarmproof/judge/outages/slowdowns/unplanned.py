"""Applies the rule to unplanned outages, each of which takes the place of a fault.

Nobody has declared such an event. So it explains nothing, and only a `recovery` limit judges its slowdowns.
"""

from collections.abc import Sequence
from typing import Final

from swarmproof.judge.outages.detection import Impact, Outage
from swarmproof.judge.outages.periods import Incident
from swarmproof.judge.outages.recovery import Slowdown, SlowdownDoubt
from swarmproof.judge.outages.slowdowns.rule import add_slowdowns, is_tolerated
from swarmproof.judge.outages.subjects import Requests
from swarmproof.records.run.fault_traits import UNPLANNED

#: The times themselves show that the slowness began before the outage, or after the recovery from it.
_UNRELATED: Final = (SlowdownDoubt.EARLIER_RISE, SlowdownDoubt.EARLIER_BEGIN, SlowdownDoubt.LATE_BEGIN)
#: The rule states these in place of a `LATE_BEGIN`.
_OF_THE_LOAD: Final = (SlowdownDoubt.HIGHER_LOAD, SlowdownDoubt.BUSY_MACHINE, SlowdownDoubt.UNSENT)


def aftermaths_in(
    windows: Sequence[Impact], outages: Sequence[Incident], requests: Requests, only: Sequence[str] | None = None
) -> list[Impact]:
    """Return the windows of the unplanned `outages`, with their own slowdowns. Those of faults only bound them."""
    found = [impact for impact in windows if impact.fault.kind == UNPLANNED]
    for impact in found:  # the rule must tell the replies that an outage held from slow ones
        for incident in (one for one in outages if impact.begin_s < one.end_s and one.first_s < impact.healed_s):
            outage = impact.outages.setdefault(incident.name, Outage())
            outage.set_incidents([*outage.incidents, incident], impact.begin_s)
    add_slowdowns(windows, requests, only)
    for impact in found:
        impact.slowdowns = {
            name: slow
            for name, slow in impact.slowdowns.items()
            if not (is_tolerated(name, requests) or _is_unrelated(slow, impact))
        }
    return found


def _is_unrelated(slow: Slowdown, impact: Impact) -> bool:
    began_late = impact.begin_s + slow.began_after_s > impact.deadline_s
    return slow.doubt in _UNRELATED or (began_late and slow.doubt in _OF_THE_LOAD)
