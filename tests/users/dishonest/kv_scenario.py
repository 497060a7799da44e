"""The scenario raft_kv, with other values for the time limits that have no option."""

import os

from swarmproof.locustfiles.raft_kv import RaftKv
from swarmproof.users.kv import cluster, final_reads

# A stalled machine must cause no further attempts.
RaftKv.client_class.fixed_timeout_s = cluster.NODE_CONNECT_TIMEOUT_S = float(os.environ["ATTEMPT_TIMEOUT_S"])
# A node that is dead or refuses reads stays so in these tests.
final_reads.BACK_WITHIN_S = final_reads.REFUSES_S = 0.0
