"""A Raft key-value store under the mix that finds bugs: mostly append and cas, reads at every node.

    python -m swarmproof.servers.raft --port 9001
    locust -f locustfiles/raft_kv.py --headless -u 20 -r 20 -t 10s --host kv://127.0.0.1:9001

That is a single node; for a cluster, list the addresses: kv://127.0.0.1:9001,127.0.0.1:9002,127.0.0.1:9003.
`--mix append=8,get=8,cas=6,put=2,delete=1` chooses another mix; keys, reads and read-backs have options too (--help).
"""

from typing import Any

from locust import constant

from swarmproof import RaftKvUser
from swarmproof.load import options
from swarmproof.users.kv.mix import DEFAULT_MIX, parse_mix, tasks_of


class RaftKv(RaftKvUser):
    """One client of the cluster: a connection to each node that it needs, `--depth` operations in flight."""

    wait_time = constant(0)
    tasks = tasks_of(parse_mix(DEFAULT_MIX), RaftKvUser.operations)

    def configure(self, parsed_options: Any) -> None:
        super().configure(parsed_options)
        mix = options.value(parsed_options, "mix")
        if mix != DEFAULT_MIX:  # a scenario built on this one may have tasks of its own
            self.tasks = tasks_of(parse_mix(mix), self.operations)
