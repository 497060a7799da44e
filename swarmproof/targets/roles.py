"""Turns what the nodes of a user's cluster claim into roles, with terms that grow at each change of leader."""

import threading
from typing import NamedTuple

from swarmproof.targets.kv_client import NodeStatus
from swarmproof.targets.leader_watch import LEADER

FOLLOWER = "follower"


class _Claim(NamedTuple):
    start: int  # which start of the node's process made it
    reported_term: int
    line: int | None
    term: int


class Roles:
    """A program may report no terms, or forget them in a restart, and a deposed leader may still claim to lead."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._claims: dict[int, _Claim] = {}
        self._newest = _Claim(0, 0, None, 0)
        self._newest_node = 0
        self._first_lines: dict[int, int | None] = {}  # written before the watch began, in an unknown order

    def judge(self, node: int, start: int, said: NodeStatus, line: int | None = None) -> NodeStatus:
        """The status to show for what a node said. `line`: the place of the claim, if it comes from a log."""
        with self._lock:
            self._first_lines.setdefault(node, line)
            if said.role != LEADER:
                self._claims.pop(node, None)
                return said._replace(term=max(said.term, self._newest.term))
            old, claim = self._claims.get(node), _Claim(start, said.term, line, 0)
            if self._continues(node, claim):
                claim = self._newest = claim._replace(term=self._newest.term)
            elif self._takes_over(old, claim):
                claim = claim._replace(term=max(said.term, self._newest.term + 1))
                self._newest, self._newest_node = claim, node
            self._claims[node] = claim
            return said._replace(role=LEADER if claim.term else FOLLOWER, term=self._newest.term)

    def forget(self, node: int) -> None:
        """Its process has ended."""
        with self._lock:
            self._claims.pop(node, None)

    def rivals(self) -> list[int]:
        """The nodes whose claims nothing puts in order; empty if there is at most one."""
        with self._lock:
            term = self._newest.reported_term
            nodes = [
                n
                for n, one in self._claims.items()
                if one.reported_term == term and (term or one.line == self._first_lines[n])
            ]
            return sorted(nodes) if len(nodes) > 1 and self._newest_node in nodes else []

    def _continues(self, node: int, claim: _Claim) -> bool:
        """A new leader of etcd reports its predecessor's term for a moment, and then the one assigned here."""
        newest = self._newest
        is_same_process = (node, claim.start) == (self._newest_node, newest.start)
        return is_same_process and claim.reported_term in (newest.reported_term, newest.term)

    def _takes_over(self, old: _Claim | None, claim: _Claim) -> bool:
        is_new = old is None or old[:3] != claim[:3]
        if claim.reported_term < self._newest.reported_term:
            # After a restart the terms may begin again. A repeated line of the same term is no new election.
            newest = self._claims.get(self._newest_node)
            is_vacant = newest is None or newest is old
            return is_vacant and claim.start > 1 and (old is None or old[:2] != claim[:2])
        # A node that is asked, and still leads when its successor has resigned, has taken the role back.
        return is_new or (claim.line is None and self._newest_node not in self._claims)
