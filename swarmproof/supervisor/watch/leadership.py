"""Writes down every change of leader that the supervisor sees, for the ribbon under the charts."""

from collections.abc import Sequence

from swarmproof.records.run.leadership import Leader, append_leader
from swarmproof.records.run_directory import RunDirectory
from swarmproof.targets.cluster import ClusterTarget


class LeadershipLog:
    """Asked to look often; writes only what has changed."""

    def __init__(self, run: RunDirectory, clusters: Sequence[ClusterTarget]) -> None:
        self._run = run
        self._clusters = [cluster for cluster in clusters if cluster.has_leader]
        self._last: dict[str, tuple[str | None, int]] = {}

    def look(self, now_ns: int) -> None:
        """Compare with what was seen last. A leader counts from when its node first said so, nobody from now."""
        for cluster in self._clusters:
            found = cluster.leader()
            last_leader, last_term = self._last.get(cluster.name, ("", 0))
            leader, term = (None, last_term) if found is None else (cluster.member_of(found.node).name, found.term)
            if (leader, term) != (last_leader, last_term):
                # A leader that was briefly unreachable counts from now, not from its election.
                since_ns = now_ns if found is None or (last_leader is None and term == last_term) else found.since_ns
                self._last[cluster.name] = (leader, term)
                append_leader(self._run, Leader(since_ns, cluster.name, leader, term))
