"""Whether the failures of a name after the deadline convict it, or may be its ordinary ones."""

from dataclasses import replace

import pytest

from swarmproof.judge.outages.decision.facts import Facts
from swarmproof.judge.outages.decision.rule import State
from swarmproof.judge.outages.detection import Outage
from swarmproof.judge.outages.gathering.closing import weigh_late_failures
from swarmproof.judge.outages.periods import HUNG
from swarmproof.records.measurements.latency import FAILED, OK
from tests.judge.outages.simulator.scenario import READ, WRITE
from tests.judge.outages.simulator.trace import Trace, incident

#: In a pattern, "r" and "w" are a read and a write that succeed. The capitals fail.
NAMES = {"r": READ, "w": WRITE}
CERTAIN, LIKELY, OPEN, WORKS = (State.FAILS, False), (State.FAILS, True), (State.OPEN, False), (State.WORKS, False)
RESUMED = {"has_resumed": True}
#: Three failed reads among many writes.
SCATTERED = ("w" * 10).join("RRR")


def weighed(before, after, *, missed="R", hung_s=0, is_late=True, **fields):
    """Return the outage of the reads. The patterns are those before the fault and after the deadline."""
    trace = Trace()
    times_s = [22.1 + number / 4 for number in range(len(after))]
    for at_s, letter in zip([*(1 + n / 10 for n in range(len(before))), *times_s], before + after, strict=True):
        trace.send(at_s, outcome=FAILED if letter.isupper() else OK, name=NAMES[letter.lower()])
    requests, (impact,) = (trace.hang(hung_s) if hung_s else trace).windows()
    for letter in missed:
        part = incident(times_s[after.index(letter)], times_s[after.rindex(letter)])
        has_ended = is_late and after.endswith(letter.lower())
        outage = Outage(Facts(is_late=is_late, was_seen_to_end=has_ended), incidents=[part])
        impact.outages[NAMES[letter.lower()]] = replace(outage, **fields)

    def timeline(*names):
        return requests.timeline(names, usual_until=10)

    weigh_late_failures(impact, timeline(READ, WRITE), timeline)
    return impact.outages[READ]


@pytest.mark.parametrize(
    ("before", "after", "more", "expected"),
    [
        # Nothing else has failed.
        ("rrrrr", "RRRRRRR", {}, CERTAIN),
        ("rrrrr", "RRRr", {}, LIKELY),
        ("rrrrr", "RR", {}, LIKELY),
        ("rrrrr", "RRr", {}, OPEN),
        ("r" * 60, "RRr", {}, LIKELY),
        ("rrrrr", "RrRRr", {}, OPEN),
        ("r" * 40, "RRRRrRRRR", {}, LIKELY),
        # After a recovery, the successes of other names interrupt a run of failures.
        ("rrrrr", "RwRwRr", {}, LIKELY),
        ("rrrrr", "RwRwRr", RESUMED, OPEN),
        ("rrrrr", "RRRr", RESUMED, LIKELY),
        # The reads fail now and then.
        ("rrRrr", "RRRr", {}, WORKS),
        ("rrRrr", "RRR", {}, OPEN),
        ("r" * 15 + "R", "RRRr", {}, OPEN),
        # The writes show how rare failures are, if the reads have changed from all successes to none.
        ("rrr" + "w" * 80 + "W", SCATTERED, {}, LIKELY),
        ("rrr" + "w" * 80 + "W", SCATTERED, RESUMED, OPEN),
        ("rrR" + "w" * 80 + "w", SCATTERED, {}, OPEN),
        ("rrr" + "w" * 80 + "W", SCATTERED.replace("w", "r", 1), {}, OPEN),
        # Two names that are down do not excuse each other.
        ("rrrwww", "RWRWRW", {"missed": "RW"}, LIKELY),
        ("rrrwww", "RWRWRW", {}, OPEN),
        # A hang is never ordinary.
        ("rrRrr", "RRRr", {"hung_s": 15}, CERTAIN),
        ("rrRrr", "RRRr", {"incidents": [incident(22.1, 22.6, symptom=HUNG)]}, CERTAIN),
        # The closing window has convicted it of timeouts, which are dated when they were sent.
        ("rrRrr", "RRRr", {"incidents": [incident(15, 19)]}, CERTAIN),
        ("rrRrr", "RRRr", {"is_late": False}, OPEN),
    ],
)
def test_late_failures_are_weighed_against_the_ordinary_ones(before, after, more, expected):
    outage = weighed(before, after, **more)
    assert (outage.state, outage.facts.late_chance > 0) == expected


def test_ordinary_failures_are_no_part_of_the_outage():
    outage = weighed("rrRrr", "RRRr", incidents=[incident(10, 12, symptom=HUNG), incident(22.1, 22.6)])
    assert (outage.state, outage.periods) == (State.WORKS, [(10, 12)])
