"""Without a stated claim, a store with asynchronous replicas is read at its leader, and any other at all nodes."""

import shutil
import subprocess
from argparse import ArgumentParser
from contextlib import ExitStack
from unittest.mock import Mock

import pytest

from swarmproof.client.recording.servers_words import servers_words
from swarmproof.judge.read_back import REPLICAS_NOT_READ
from swarmproof.load.options.run_settings import RunSettings
from swarmproof.load.options.table import OPTIONS
from swarmproof.systems.zookeeper import store as zookeeper
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.targets.stores.store import Standing
from swarmproof.users.store.workloads import WORKLOADS
from tests.load.in_process import in_process
from tests.support.components import require
from tests.support.processes import wait_until
from tests.support.real_runs import RealRun
from tests.users.store.small_store import Node, serving
from tests.users.store.small_user import Small

#: With two nodes, a random choice misses one of them once in 10**12 times.
READS = 40


class Counting(Node):
    reads = 0

    def answer(self, request):
        if request[0] == "leads":
            return {"answer": not self.follows}
        self.reads += request[0] == "get"
        return super().answer(request)


class Consensus(Small):
    def standing(self):
        return Standing(self.connection.ask("leads", ""), 1, 0)


class Replicated(Consensus):
    has_async_replicas = True

    def still_leads(self):
        return self.standing().leads


@pytest.mark.parametrize(
    ("store", "options", "reads_replica"),
    [
        (Replicated, {}, False),
        (Replicated, RunSettings(may_read_replicas=True).as_options(), True),
        (Consensus, {}, True),
    ],
)
def test_which_nodes_are_read(store, options, reads_replica) -> None:
    replica = Counting(follows=True)
    with serving(replica, Counting()) as host, in_process(store, host, **options) as (user, requests):
        for read in (user.read_register, lambda: user.client.get("key")):
            replica.reads = 0
            for _ in range(READS):
                read()
            assert bool(replica.reads) == reads_replica
        assert WORKLOADS["counter"](user).anywhere == reads_replica
    assert (requests.good["get"], requests.bad) == (2 * READS, {})


@pytest.mark.parametrize("words", [[], ["--reads", "anywhere"]])
def test_the_option_counts_only_if_it_is_given(words) -> None:
    parser = ArgumentParser()
    parser.add_argument("--reads", action=OPTIONS["reads"].action, default=OPTIONS["reads"].default)
    parsed = parser.parse_args(words)
    assert (parsed.reads, RunSettings.of(parsed).may_read_replicas) == ("anywhere", bool(words))


def test_a_leader_that_has_become_a_replica_is_no_longer_believed() -> None:
    old, new = Counting(), Counting(follows=True)
    with serving(old, new) as host, in_process(Replicated, host) as (user, _):
        user.client.put("key", "old")
        old.follows, new.follows, new.data = True, False, {"key": "new"}
        assert user.client.get("key").value == "new"


def test_a_host_of_replicas_alone_is_still_read() -> None:
    with serving(Counting(follows=True), Counting(follows=True)) as host, in_process(Replicated, host) as (user, told):
        user.read_register()
    assert (told.good["get"], told.bad) == (1, {})


class Relaying(Replicated):
    """Like the store of NATS, it runs on an asyncio loop."""

    relays_reads = True

    def connect(self, node):
        return object()

    async def standing(self):
        return Standing(True, 1, 0)

    def get(self, key):
        return None


@pytest.mark.parametrize(("store", "has_replicas"), [(Relaying, True), (Replicated, False)])
def test_one_address_has_unread_replicas_if_its_node_relays_reads(store, has_replicas) -> None:
    with serving(Counting()) as host, in_process(store, host) as (user, _):
        user.read_register()
        assert (user.spares_replicas, user.client.cluster.has_async_replicas) == (True, has_replicas)


@pytest.mark.parametrize(
    ("answer", "is_advised"),
    [
        ("srvr is not executed because it is not in the whitelist.\n", True),
        ("", True),
        (ConnectionResetError(), True),
        ("This ZooKeeper instance is not currently serving requests\n", False),
    ],
)
def test_zookeeper_without_srvr_names_the_option(monkeypatch, answer, is_advised) -> None:
    monkeypatch.setattr(zookeeper, "open_session", Mock())
    monkeypatch.setattr(zookeeper, "server_status", Mock(side_effect=[answer, "Zxid: 0x100000002\nMode: leader\n"]))
    store = zookeeper.ZooKeeperStore()
    store.connect(Mock(database=""))
    assert store.standing() is None
    store.reads = "leader"
    with pytest.raises(ConnectionError) as failure:
        store.standing()
    assert ("-o reads=anywhere" in servers_words(str(failure.value))) == is_advised
    assert store.standing().leads


@pytest.mark.extended
@pytest.mark.parametrize(
    "how", ["default", "workers", "failover", "claimed", "claimed with workers", "asked with workers"]
)
def test_redis_with_a_replica_that_lags(tmp_path, how) -> None:
    require("redis-server")
    import redis

    ports = first, second, link = free_ports(3)
    with ExitStack() as servers, RealRun(tmp_path) as run:
        for port in (first, second):
            settings = ["--bind", "127.0.0.1", "--port", str(port), "--save", "", "--repl-diskless-sync-delay", "0"]
            command = [shutil.which("redis-server"), *settings, "--dbfilename", f"{port}.rdb"]
            process = servers.enter_context(subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.DEVNULL))
            servers.callback(process.kill)
        ends = ["--listen", f"127.0.0.1:{link}", "--upstream", f"127.0.0.1:{first}"]
        proxy = servers.enter_context(RealRun(tmp_path)).python(
            "-m", "swarmproof", "proxy", *ends, "--toxic", "latency=50ms"
        )
        wait_until(lambda: proxy.running and all(accepts("127.0.0.1", port) for port in ports), "the servers")
        master, replica = (servers.enter_context(redis.Redis("127.0.0.1", port)) for port in (first, second))
        replica.replicaof("127.0.0.1", first if how == "failover" else link)
        wait_until(lambda: replica.info("replication")["master_link_status"] == "up", "the replication")

        def gets(node):
            return node.info("commandstats").get("cmdstat_get", {}).get("calls", 0)

        claim = ["--claims", "linearizable"] if "claimed" in how else ["-o", "reads=anywhere"] if "asked" in how else []
        host = f"redis://127.0.0.1:{first},127.0.0.1:{second}"
        more = {"workers": 1} if "workers" in how else {}
        run.start("store", "--host", host, "-o", "keys=2", *claim, rate=100, until_stopped=True, **more)
        run.after(150, lambda: gets(master) + gets(replica))
        if how == "failover":
            master.execute_command("FAILOVER")
            wait_until(lambda: replica.info("replication")["role"] == "master", "the failover")
            run.after(150, lambda: gets(replica))
        result = run.stop()
    assert result.verdict["verdict"] == ("invalid" if claim else "valid")
    assert (REPLICAS_NOT_READ in result.verdict["not_checked"]) == (not claim)
