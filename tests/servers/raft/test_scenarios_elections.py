"""Elections and reads on a simulated cluster: the first part of the MIT 6.5840 list, and etcd's."""

import pytest

from swarmproof.protocols.kv import NOT_LEADER, UNKNOWN
from swarmproof.servers.raft.types import Role
from tests.servers.raft.simulator.profile import MS, SECOND
from tests.servers.raft.simulator.scenario import Scenario

SEEDS = range(5)


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("nodes", [1, 3, 5])
class TestElections:
    def test_initial_election(self, seed, nodes):
        """A leader is elected, and without failures the term does not change."""
        story = Scenario(seed, nodes)
        leader = story.elected()
        term = story.core(leader).term
        story.run_for(2 * SECOND)
        assert story.elected() is leader
        assert {story.core(node).term for node in story.nodes} == {term}
        story.finish()


@pytest.mark.parametrize("seed", SEEDS)
class TestReElection:
    def test_a_new_leader_is_elected_and_the_old_one_follows_it(self, seed):
        """If the leader disconnects, a new one is elected; the old one's return does not disturb it. Without a quorum
        nobody leads; with one again, somebody does."""
        story = Scenario(seed)
        first = story.elected()
        story.disconnect(first)
        rest = story.others(first)
        second = story.elected(rest)
        story.connect(first)
        assert story.elected() is second
        third = next(i for i in rest if i != second.node_id)
        story.disconnect(second, third, first)
        story.run_for(1 * SECOND)
        assert story.leader() is None
        story.connect(third, first)
        story.disconnect(second)
        story.elected([third, first.node_id])
        story.finish()

    def test_many_elections(self, seed):
        """Two of five nodes cut off, again and again: whoever can talk to a quorum elects."""
        story = Scenario(seed, nodes=5)
        story.elected()
        for _ in range(8):
            away = story.rng.sample(sorted(story.nodes), 2)
            story.disconnect(*away)
            story.elected([i for i in story.nodes if i not in away])
            story.connect(*away)
            story.elected()
        story.finish()

    def test_the_leader_is_replaced_within_two_election_timeouts(self, seed):
        """The product promises a new leader within 2 s at 300-600 ms; here 120-240 ms are configured."""
        story = Scenario(seed)
        story.elected().crash()
        began_us = story.now_us
        story.elected()
        assert story.now_us - began_us < 800 * MS

    def test_a_partitioned_node_returns_without_disturbing_the_leader(self, seed):
        """etcd, pre-vote with check-quorum: thesis 9.6, "a partitioned server won't be able to increase its term, since
        it can't receive permission from a majority of the cluster"."""
        story = Scenario(seed)
        leader = story.elected()
        term = story.core(leader).term
        lonely = story.followers(leader)[0]
        story.disconnect(lonely)
        story.run_for(3 * SECOND)
        assert (story.core(lonely).role, story.core(lonely).term) == (Role.PRE_CANDIDATE, term)
        story.connect(lonely)
        assert story.elected() is leader
        assert story.core(leader).term == term
        story.finish()

    def test_a_follower_that_only_hears_nobody_cannot_depose_the_leader(self, seed):
        """One-way partition: the follower's own messages get out, but nothing reaches it."""
        story = Scenario(seed)
        leader = story.elected()
        deaf = story.followers(leader)[0]
        story.network.cut = {(other, deaf.node_id) for other in story.others(deaf)}
        story.run_for(2 * SECOND)
        assert story.leader() is leader
        story.write(leader)
        story.finish()

    def test_a_leader_that_hears_nobody_steps_down(self, seed):
        """One-way partition the other way round: heartbeats get out, answers do not come back (CheckQuorum)."""
        story = Scenario(seed)
        leader = story.elected()
        story.network.cut = {(other, leader.node_id) for other in story.others(leader)}
        waiting = story.submit(leader)
        story.wait("it steps down", lambda: not story.core(leader).is_leader, 200 * MS)
        assert waiting.reply is not None
        assert waiting.reply.result == UNKNOWN
        story.elected(story.others(leader))
        story.finish()

    def test_leadership_is_handed_over_without_an_election_timeout(self, seed):
        story = Scenario(seed)
        leader = story.elected()
        story.write(leader)
        began_us = story.now_us
        leader.transfer()
        story.wait("another leads", lambda: story.leader() not in {leader, None})
        assert story.now_us - began_us < 60 * MS
        story.finish()


@pytest.mark.parametrize("seed", SEEDS)
class TestReads:
    def test_every_node_reads_what_was_acknowledged(self, seed):
        story = Scenario(seed)
        leader = story.elected()
        written = story.write(leader)
        for node in story.nodes.values():
            read = story.read(node)
            story.wait("the read is answered", lambda read=read: read.acknowledged)
            assert read.reply.value == written.op.value
        story.finish()

    def test_a_cut_off_leader_answers_no_read(self, seed):
        """A deposed leader must not answer from its own state, even before it knows (thesis 6.4)."""
        story = Scenario(seed)
        old = story.elected()
        story.write(old)
        old.clock = 1000  # it does not even notice that time passes
        story.disconnect(old)
        new = story.elected(story.others(old))
        story.write(new)
        read, write = story.read(old), story.submit(old)
        story.run_for(2 * SECOND)
        assert (read.reply, write.reply) == (None, None)
        story.finish()
        assert read.reply is not None
        assert read.reply.result == UNKNOWN

    def test_a_paused_leader_that_wakes_up_serves_nothing_stale(self, seed):
        story = Scenario(seed)
        old = story.elected()
        story.write(old)
        old.pause()
        new = story.elected_among_running()
        newer = story.write(new)
        read, write = story.read(old), story.submit(old)
        old.resume()
        story.wait("both are answered", lambda: None not in {read.reply, write.reply})
        assert write.reply.result in {NOT_LEADER, UNKNOWN}
        assert read.reply.value is None or read.reply.value.endswith(newer.op.value)
        story.finish()
