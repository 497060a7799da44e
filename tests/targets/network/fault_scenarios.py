"""Injects each fault of its arguments through a supervisor, and prints which datagrams were lost, as JSON."""

import itertools
import json
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from swarmproof.faults.schedule import parse_fault
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.plan.networks import choose_network
from swarmproof.supervisor.plan.schema import parse_plan
from swarmproof.supervisor.private_network import enter_if_chosen
from swarmproof.supervisor.testbed import Testbed
from tests.targets.network.hub_scenarios import Traffic, pending

PLAN = """
network = "namespaces"
load = {locustfile = "raft_kv", run_time = "9s"}
target = [
    {kind = "command", name = "db", nodes = 3, command = "sh -c 'sleep 300' {host}:{port}", ready = "log:^"},
    {kind = "command", name = "app", command = "sh -c 'sleep 300' {db.nodes}", ready = "log:^"},
]
"""
IDLE = "partition n1 for 0.1s"


def observe(engine, hub, sockets, text):
    last_passed_ns = {}

    def sweep():
        stamp, pairs = time.monotonic_ns(), [] if text == IDLE else itertools.permutations(sockets, 2)
        sent = {f"{a}>{b} {stamp}": (sockets[a], sockets[b]) for a, b in pairs}
        for message, (sender, receiver) in sent.items():
            sender.sendto(message.encode(), receiver.getsockname())
        hub.counts(0)  # the detour handles earlier packets before it answers
        arrived = {data.decode() for receiver in sockets.values() for data in pending(receiver)}
        last_passed_ns.update({message.split()[0]: stamp for message in sent.keys() & arrived})
        return [message.split()[0] for message in sent.keys() - arrived]

    lost = []
    with ThreadPoolExecutor() as pool:
        injected = pool.submit(engine.inject_spec, parse_fault(f"{text} @0s"))
        while not injected.done():
            lost += sweep()
            time.sleep(0.01)
    lost += sweep()
    leaked_ns = max((last_passed_ns.get(route, 0) for route in lost), default=0)
    engine.heal()
    while engine.active():
        time.sleep(0.01)
    record = injected.result()
    return {
        "lost": lost,
        "leaked_after_effect": leaked_ns > (record.effect_ns or 0),
        "after": sweep(),
        "took_effect": record.took_effect,
        "is_withdrawn": record.is_withdrawn,
        "chosen": record.chosen,
        **record.figures,
    }


def main(directory, *faults):
    plan = parse_plan(PLAN, "plan")
    choice = choose_network(plan)
    private = enter_if_chosen(plan, choice, print)
    run = RunDirectory.create(directory, "packets")
    with Testbed(run, choice.tables, seed=1, say=print, private=private) as supervisor:
        supervisor.start()
        hub = supervisor.targets[0].packet_network
        sockets = {name: Traffic(hub).bound(name, socket.SOCK_DGRAM) for name in (*hub.endpoints, hub.PROBES)}
        seen = {text: observe(supervisor.engine, hub, sockets, text) for text in faults}
    print(json.dumps(seen))


if __name__ == "__main__":
    main(*sys.argv[1:])
