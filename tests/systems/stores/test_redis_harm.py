"""Redis where a safety check is hard to make: without INFO, behind a load balancer, and behind a proxy of keys."""

import json
import socket
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import cycle
from pathlib import Path
from select import select
from socketserver import BaseRequestHandler, ThreadingTCPServer

import pytest

from swarmproof.protocols.kv import ERROR, OK, PUT, KvRequest
from swarmproof.systems.redis import safety
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.targets.stores.answering import answer
from swarmproof.targets.stores.housekeeping import ClusterError, Housekeeper
from tests.support.processes import wait_until
from tests.support.programs import LOCUST, SWARMPROOF
from tests.systems.stores.redis_sites import MARK, OWNERS, Site, contents, site

__all__ = ["site"]
WRITE = KvRequest(PUT, f"{MARK}/k", "v")


@contextmanager
def balancer(ports: Sequence[int], closes_at: Sequence[bytes] = (), times: int = 1000) -> Iterator[str]:
    """Round robin. It closes the connection at any of these commands, so many times."""
    turns, cuts = cycle(ports), iter(range(1, times + 1))

    class Relay(BaseRequestHandler):
        def handle(self) -> None:
            with suppress(OSError), socket.create_connection(("127.0.0.1", next(turns))) as server:
                other = {self.request: server, server: self.request}
                while data := (ready := select(list(other), [], [])[0][0]).recv(65536):
                    if any(b"\n%s\r" % command in data for command in closes_at) and next(cuts, 0):
                        return
                    other[ready].sendall(data)

    with ThreadingTCPServer(("127.0.0.1", 0), Relay) as proxy:
        proxy.daemon_threads = True
        threading.Thread(target=proxy.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield f"redis://127.0.0.1:{proxy.server_address[1]}"
        finally:
            proxy.shutdown()


def test_nothing_is_written_where_the_memory_cannot_be_checked(site: Site) -> None:
    server = site.start("user app on >pw ~swarmproof:* +@all -@dangerous")
    url = f"redis://app:pw@127.0.0.1:{server.port}"
    for step in (Housekeeper.preflight, Housekeeper.register):
        with pytest.raises(ClusterError, match=r"\+info"):
            step(Housekeeper.at(url, MARK))
    assert (answer(site.store(url), WRITE).result, server.dbsize()) == (ERROR, 0)
    assert answer(site.store(f"{url}?fill_memory=true"), WRITE).result == OK


def test_writes_stop_at_a_new_limit_and_after_an_eviction(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(safety, "RECHECK_S", -1)
    server = site.start("maxmemory-policy allkeys-random")
    store = site.store(f"redis://127.0.0.1:{server.port}")
    assert answer(store, WRITE).result == OK
    server.config_set("maxmemory", 1)
    assert answer(store, WRITE).result == ERROR
    server.config_set("maxmemory", 0)
    assert (server.info()["evicted_keys"], answer(store, WRITE).result) == (1, ERROR)


@pytest.mark.parametrize("trouble", ["replica", "dead server", "cut"])
def test_the_cleanup_works_behind_a_load_balancer(site: Site, trouble: str) -> None:
    master = site.start()
    master.mset(OWNERS | {f"swarmproof:{MARK}/{number}": "v" for number in range(30)})
    others = free_ports(1) if trouble == "dead server" else []
    if trouble == "replica":
        others = [site.start(f"replicaof 127.0.0.1 {master.port}").port] * 2
    with balancer([*others, master.port], [b"DEL"], times=int(trouble == "cut")) as url:
        assert Housekeeper.at(url).remove(MARK) == ["30 keys"]
    assert contents(master) == OWNERS


def test_a_proxy_of_keys_is_used_only_on_request(site: Site) -> None:
    server = site.start()
    with balancer([server.port], [b"CLIENT", b"HELLO", b"INFO", b"SCAN"]) as url:
        with pytest.raises(ClusterError, match="--no-preflight"):
            Housekeeper.at(url, MARK).preflight()
        assert answer(site.store(url), WRITE).result == ERROR
        assert answer(site.store(f"{url}?fill_memory=true"), WRITE).result == OK
    assert server.dbsize() == 1


@pytest.mark.extended
def test_the_result_counts_evictions(site: Site, tmp_path: Path) -> None:
    server = site.start("maxmemory-policy volatile-random")
    server.set("theirs", "v", ex=600)
    host = f"redis://127.0.0.1:{server.port}"
    arguments = ["run", "store", "-H", host, "-u", "2", "-t", "2s", "--rate", "30"]
    with SWARMPROOF.popen(*arguments, cwd=tmp_path) as run:
        wait_until(lambda: server.dbsize() > 3, "the load")
        server.config_set("maxmemory", 1)
        wait_until(lambda: server.info()["evicted_keys"], "the eviction")
        server.config_set("maxmemory", 0)
        run.wait(60)
    (found,) = {file.resolve() for file in tmp_path.glob("runs/*/clusters.json")}
    assert json.loads(found.read_text())[0]["evicted"] == server.info()["evicted_keys"] == 1
    assert "evicted 1 key" in found.with_name("report.html").read_text()


@pytest.mark.extended
def test_a_script_with_on_start_is_refused_too(site: Site, tmp_path: Path) -> None:
    server = site.start("user default on nopass ~* +@all -info")
    (tmp_path / "script.py").write_text(
        "from swarmproof import StoreUser\n"
        "from swarmproof.systems.redis.store import RedisStore\n"
        "class User(RedisStore, StoreUser):\n    def on_start(self): super().on_start()\n"
    )
    arguments = ["-f", "script.py", "--headless", "-t", "1s"]
    done = LOCUST.run(*arguments, "-H", f"redis://127.0.0.1:{server.port}", cwd=tmp_path)
    assert "+info" in done.stderr.partition("locust: error:")[2], done.stderr
