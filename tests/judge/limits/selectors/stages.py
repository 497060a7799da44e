"""Records of a load with stages."""

from swarmproof.judge.case import Case
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.history import read_history
from swarmproof.records.loads.profile import LoadGroup, LoadProfile, stored
from swarmproof.records.rates import parse_stages
from swarmproof.records.run.load_info import LoadInfo
from tests.judge.limits.selectors.given_requests import ZERO, case_of, delta_of
from tests.judge.synthetic import S


def group(name, users, start_s=0.0, **more):
    stages = parse_stages(users)
    end_s = None if stages[-1].duration_s is None else start_s + sum(stage.duration_s for stage in stages)
    return LoadGroup(name=name, classes=[name], users=stored(stages), start_s=start_s, end_s=end_s, **more)


THREE = group("A", "1 for 3s, 2 for 4s, 3 for 3s")


def load_of(groups, **more):
    return LoadInfo(start_ns=ZERO, end_ns=ZERO + 10 * S, profile=LoadProfile(groups=groups)) | LoadInfo(**more)


def staged_case(limits, requests, groups=(THREE,), faults=(), has_shape=False, **records):
    case = case_of(limits, delta_of(requests, **records), faults)
    facts = case.facts | {"load": load_of(groups, has_shape=has_shape).to_json()}
    return Case(read_history(()), latency=case.latency, faults=case.faults, facts=facts)


def judged(limit, requests, groups=(THREE,), **more):
    row = thresholds.assess(staged_case(limit, requests, groups, **more)).evidence["results"][0]
    return row["holds"], row["measured"] and round(row["measured"], 2)
