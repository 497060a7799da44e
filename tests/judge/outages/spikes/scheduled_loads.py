"""Simulated runs whose schedule has a spike."""

from tests.judge.outages.simulator.play import play
from tests.judge.outages.simulator.scenario import READ, Load, Scenario, Server

SPIKE = "4 for 10s, 20 for 5s, 4"
#: It serves five requests a second.
QUEUE = Server(takes_s=0.2, spread=0.05, workers=1)


def run_of(*rates, timeout_s=float("inf"), **fields):
    loads = tuple(Load(users=200, names=(READ,), rate=rate, timeout_s=timeout_s) for rate in rates)
    return play(Scenario(loads, **{"run_time_s": 40} | fields))


def spikes_in(case):
    spikes = (fault for fault in case.faults_and_spikes if fault.is_scheduled_load)
    return [(round(case.seconds(spike.requested_ns)), round(case.seconds(spike.healed_ns))) for spike in spikes]
