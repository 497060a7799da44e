"""An earlier stall does not make a hang at the end of the load look usual."""

import pytest

from tests.judge.outages.simulator.play import play
from tests.judge.outages.simulator.scenario import (
    EXPORT,
    POLL,
    READ,
    WRITE,
    Effect,
    Fault,
    Harm,
    Load,
    Scenario,
    Server,
)

pytestmark = pytest.mark.further

STALL, HANG = Harm(Effect.HOLD, 4, 10), Harm(Effect.HOLD, 25.6)
BROWSING = Scenario((Load(8),), run_time_s=30)
REPORTS = Load(8, names=(READ, EXPORT), weights=(20, 1))

HUNG = {
    "everything": BROWSING._replace(harms=(STALL, HANG)),
    "after a gradual end": BROWSING._replace(harms=(Harm(Effect.SLOW, 4, 6, delay_s=6), HANG)),
    "few users": BROWSING._replace(loads=(Load(4),), harms=(STALL, HANG)),
    "one name": BROWSING._replace(harms=(STALL, HANG._replace(names=WRITE))),
    "after timeouts": BROWSING._replace(loads=(Load(8, timeout_s=5),), harms=(STALL, HANG)),
    "after a pause": BROWSING._replace(faults=(Fault(4, 10, "pause"),), harms=(STALL, HANG)),
}
HEALTHY = {
    "only the stall": BROWSING._replace(harms=(STALL,)),
    "long polls": Scenario((Load(8, (0, 0), (POLL,)),), Server(poll_s=6, news_s=8), run_time_s=30),
    "long polls and a stall": Scenario(
        (Load(8), Load(8, (0, 0), (POLL,))), Server(poll_s=6), harms=(STALL,), run_time_s=29
    ),
    "rare reports": Scenario((REPORTS,), Server(export_s=6), run_time_s=30),
    "rare reports and a stall": Scenario((REPORTS,), Server(export_s=5), harms=(STALL,), run_time_s=40),
    "all end in a slow request": Scenario((Load(8, (1, 1), (READ, EXPORT)),), Server(export_s=6), run_time_s=31),
    "a slow tail": BROWSING._replace(harms=(Harm(Effect.SLOW, 0, share=0.05, delay_s=5),)),
    "one user with a slow tail": Scenario(
        (Load(1, (1, 1), (READ,)),), harms=(Harm(Effect.SLOW, 0, every=5, delay_s=5),), run_time_s=38
    ),
}


def verdicts(scenario):
    return {play(scenario._replace(seed=seed)).result.verdict for seed in range(4)}


@pytest.mark.parametrize("name", HUNG)
def test_a_hang_after_a_stall_does_not_pass(name):
    assert verdicts(HUNG[name]) == {"invalid" if HUNG[name].faults else "unknown"}


@pytest.mark.parametrize("name", HEALTHY)
def test_ordinary_waits_at_the_end_pass(name):
    assert verdicts(HEALTHY[name]) == {"valid"}
