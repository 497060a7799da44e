"""The recovery after overload, compared with the log of a queue."""

from itertools import pairwise

import pytest

from swarmproof.supervisor.search.capacity.loads import LevelStage
from swarmproof.supervisor.search.capacity.overload import NORMAL, OVERLOAD, WATCHED_HOLDS, with_verdict
from swarmproof.supervisor.search.capacity.stepper import LoadStepper
from tests.supervisor.search.truth.runs import VISITOR, log_of, open_search, start_cases, write_plan

pytestmark = pytest.mark.extended

CAPACITY, HOLD_S, USERS, LIMIT_S = 40, 4, 150, 0.4
RARE = VISITOR.replace('"/"', '"/" if next(numbers) % 50 else "/rare"') + "\nnumbers = iter(range(10**6))\n"
#: The modes of service.Queue, and a sound one with a threshold for a request that most seconds do not have.
RECOVERING = ("sheds", "plain", "cools", "rare request")
BROKEN = ("metastable", "errors", "relapses", "absorbs")
#: Between a reply in the log and its arrival at the client.
SLACK_S = 0.3


def overload(folder, case):
    is_rare = case == "rare request"
    plan = write_plan(folder, RARE if is_rare else VISITOR, {"app": f"queue {'sheds' if is_rare else case} {CAPACITY}"})
    limits = [f"p99 < {LIMIT_S}s", *[f"p99{{GET /rare}} < {LIMIT_S}s"] * is_rare]
    series, goal = open_search(plan, limits, USERS)
    stages = LevelStage(OVERLOAD * CAPACITY, HOLD_S), LevelStage(NORMAL * CAPACITY, WATCHED_HOLDS * HOLD_S)
    stepper = LoadStepper(series, goal, [], case, stages[1]._replace(duration_s=0))
    stepper.start(USERS, stages[0].level)
    try:
        stepper.measure(stages[1].level, USERS, "search", 0, is_ascending=False)
        recovery = stepper.overload(*stages, USERS, CAPACITY)
    finally:
        stepper.end()
    return with_verdict(recovery), stepper.load.changes[-1][0]


@pytest.fixture(scope="module")
def results(request, tmp_path_factory):
    yield from start_cases(request, tmp_path_factory, overload)


class Truth:
    """Times count from the end of the overload."""

    def __init__(self, recovery, ended_s):
        log = log_of(recovery.trial.directory, "app")
        arrivals_s = [one["at_s"] for one in log if "arrived" in one]
        self.replies = [
            (one["at_s"] - ended_s, one["status"] != 200 or one["took_s"] > LIMIT_S) for one in log if "status" in one
        ]
        self.bad_s = [at_s for at_s, is_bad in self.replies if is_bad]
        self.end_s = arrivals_s[-1] - ended_s
        #: When the machine, and so the generator, stood still for long enough to break the limit.
        self.stalls_s = [later - ended_s for earlier, later in pairwise(arrivals_s) if later - earlier > LIMIT_S / 2]

    def bad_share(self, from_s):
        later = [is_bad for at_s, is_bad in self.replies if at_s > from_s]
        return sum(later) / len(later)


@pytest.mark.parametrize("case", RECOVERING)
def test_a_recovery_has_the_time_of_the_log(results, case):
    recovery, ended_s = results[case].result()
    truth = Truth(recovery, ended_s)
    assert truth.bad_s
    calm_s = max(0, *truth.bad_s, *truth.stalls_s)
    if calm_s < truth.end_s - 5:
        assert recovery.recovers, recovery.reason
    if recovery.recovers:
        assert truth.bad_share(recovery.after_s + SLACK_S) <= 0.01
        assert recovery.after_s <= calm_s + 2 + SLACK_S
    elif recovery.recovers is False:
        assert calm_s > truth.end_s - 2


@pytest.mark.parametrize("case", BROKEN)
def test_a_server_that_fails_at_the_end_has_not_recovered(results, case):
    recovery, ended_s = results[case].result()
    truth = Truth(recovery, ended_s)
    assert truth.bad_share(truth.end_s - 2) > 0.5
    assert not recovery.recovers
    if truth.bad_share(truth.end_s - 5) == 1 and not truth.stalls_s:
        assert recovery.recovers is False, recovery.reason
