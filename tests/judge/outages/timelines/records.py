"""The records of a run as a list of parts, with exact times in seconds since the start of the load."""

import pytest

from swarmproof.judge.outages.periods import FAILED, Incident
from swarmproof.judge.outages.subjects import Requests
from swarmproof.records.loads.resolution import DeclaredClass, LoadOptions, resolve
from swarmproof.records.measurements import latency
from swarmproof.records.measurements.generator_stalls import Stall
from swarmproof.records.measurements.stream_waits import ANSWERED
from tests.judge.outages.simulator.user import CLASS
from tests.judge.outages.simulator.world import World

#: The monotonic second in which the load starts.
START = 1000
PAGE, OTHER, CALL = "GET /", "GET /other", "rpc call"


def cases(names, table):
    return pytest.mark.parametrize(names, table.values(), ids=table)


def requests_of(parts, end_s=20, known_until_s=None):
    world = World(0, end_s)
    world.start_s = START
    world.load |= {"start_ns": world.ns(0), "end_ns": world.ns(end_s), "users": 1}
    for part in parts:
        part(world)
    case = world.case()
    case.latency.start_ns = world.ns(0)
    return Requests(case.latency, case.info, known_until_s and START + known_until_s)


def timeline_of(parts, names=(PAGE,), end_s=20, **options):
    return requests_of(parts, end_s).timeline(names, **options)


def since_start(*moments_s, digits=0):
    return tuple(round(at_s - START, digits) for at_s in moments_s)


def incident(first_s, last_s, symptom=FAILED, *, name=PAGE, spare_s=0, has_ended=True, **fields):
    """The successes around it are `spare_s` away."""
    return Incident(name, symptom, first_s - spare_s, last_s + spare_s, first_s, last_s, has_ended, first_s, **fields)


def ok(at_s, until_s=None, name=PAGE, *, per_s=5, took_s=0.01, users=1, outcome=latency.OK):
    """Each user sends one request, or `per_s` a second until a time. With `took_s=None` they are untimed."""

    def record(world):
        for number in [*range(round((until_s - at_s) * per_s) if until_s else 1)] * users:
            sent_ns = world.ns(at_s + number / per_s)
            if took_s is None:
                world.recorder.record_untimed(name, sent_ns, outcome)
            else:
                world.recorder.record(name, sent_ns, sent_ns, sent_ns + round(took_s * 1e9), outcome)

    return record


def failed(*when, **how):
    return ok(*when, **how, outcome=latency.FAILED)


def mixed(first, stop, successes, failures):
    """So many requests in each second, the failures first."""

    def record(world):
        for number in range(total := successes + failures):
            (failed if number < failures else ok)(first + number / total, stop + number / total, per_s=1)(world)

    return record


def unanswered(at_s, name=PAGE):
    return lambda world: world.recorder.cancelled(name, world.ns(at_s), world.ns(at_s), world.ns(world.end_s))


def stream(first, stop, name=PAGE):
    """A stream gets data throughout these seconds."""
    return lambda world: [world.evidence.streams.add_short(name, 10**9, START + at_s) for at_s in range(first, stop)]


def stream_wait(begin_s, end_s, outcome=ANSWERED, *, is_first=False, for_event=False):
    return lambda world: world.evidence.streams.add_wait(
        PAGE, round((end_s - begin_s) * 1e9), world.ns(end_s), outcome, is_first=is_first, for_event=for_event
    )


def generator_stall(begin_s, end_s, *, is_blocking=False):
    stall = Stall(START + begin_s, START + end_s, end_s - begin_s, is_blocking)
    return lambda world: world.evidence.stalls.record(stall)


def old_lag(second, length_s):
    """A stall of the generator, as releases up to 0.4.0 recorded it."""
    return load(hub_lag_max_s=length_s, lagged_seconds=[START + second])


def whole_seconds(world):
    """The records are those of release 0.2.0."""
    world.has_bursts = False


def foreign(name):
    """A client that is not ours reports this name."""
    return lambda world: world.evidence.heard.add(name)


def pushed(name):
    return lambda world: world.evidence.intervals.add(name)


def one_way(name):
    return lambda world: world.evidence.one_way.add(name)


def counted(key, first, stop=None):
    return lambda world: world.evidence.activity[key].update(range(START + first, START + (stop or first + 1)))


def load(**fields):
    return lambda world: world.load.update(fields)


def rates(**by_class):
    declared = [DeclaredClass(name=name, load={"rate": rate}) for name, rate in by_class.items()]
    return load(profile=resolve(declared, LoadOptions()).to_json())


def sender(name, class_name=CLASS, **fields):
    """This class has sent the name."""

    def record(world):
        account = world.evidence.load.classes[class_name]
        account.count_request(name, latency.OK)
        for field, value in fields.items():
            setattr(account, field, value)

    return record
