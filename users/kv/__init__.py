"""Users of replicated key-value stores."""

from swarmproof.users.kv.raft import RaftKvClient, RaftKvUser

__all__ = ["RaftKvClient", "RaftKvUser"]
