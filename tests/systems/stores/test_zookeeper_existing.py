"""ZooKeeper servers that belong to someone else: chroots, ACLs, TLS, and what a run leaves of the owner's znodes."""

import ssl
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from kazoo.client import KazooClient
from kazoo.security import make_acl, make_digest_acl

from swarmproof.systems.zookeeper.store import DELETE_BATCH
from swarmproof.systems.zookeeper.target import JAVA, JAVA_OPTIONS, LIBRARY, LOGGER, MAIN, ZooKeeperTarget
from swarmproof.targets.base import LOOPBACK, Context
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.targets.stores.housekeeping import ClusterError, Housekeeper, listens
from tests.support.certificates import Certificates, make_certificates
from tests.support.components import require_zookeeper
from tests.support.processes import wait_until
from tests.systems.stores.brokers import MARK, OTHER_MARK, connected, during_run, run_load

pytestmark = pytest.mark.stores

APP_ONLY = [make_digest_acl("app", "p@ss", all=True)]


class Server(NamedTuple):
    address: str  # plain text, on IPv6
    tls_address: str
    certificates: Certificates
    owner: KazooClient


@contextmanager
def _owner(address: str) -> Iterator[KazooClient]:
    client = KazooClient(address, auth_data=[("digest", "app:p@ss")])
    client.start(60)
    try:
        yield client
    finally:
        client.stop()
        client.close()


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    require_zookeeper()
    folder = tmp_path_factory.mktemp("zookeeper")
    files = make_certificates(folder)
    (folder / "keys.pem").write_text(files.server_key.read_text() + files.server_cert.read_text())
    port, tls_port = free_ports(2)
    (folder / "zoo.cfg").write_text(f"""
        dataDir={folder}/data
        forceSync=no
        admin.enableServer=false
        clientPort={port}
        clientPortAddress=::1
        secureClientPort={tls_port}
        secureClientPortAddress={LOOPBACK}
        serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory
        ssl.keyStore.location={folder}/keys.pem
        ssl.trustStore.location={files.ca}
        ssl.hostnameVerification=false
    """)
    netty = [LIBRARY.with_name(f"netty-{part}.jar") for part in ("codec", "resolver", "transport-native-unix-common")]
    jars = ":".join(map(str, [LIBRARY, LOGGER, *netty]))
    with subprocess.Popen([JAVA, *JAVA_OPTIONS, "-cp", jars, MAIN, folder / "zoo.cfg"]) as process:
        try:
            wait_until(lambda: listens(LOOPBACK, tls_port), "the server", 60)
            with _owner(f"[::1]:{port}") as owner:
                yield Server(f"[::1]:{port}", f"{LOOPBACK}:{tls_port}", files, owner)
        finally:
            process.kill()


def _tree(owner: KazooClient, path: str = "/") -> dict[str, Any]:
    data, stat = owner.get(path)
    found = {path: (data, stat.mzxid, owner.get_acls(path)[0])}
    for child in owner.get_children(path):
        found |= _tree(owner, f"{path.rstrip('/')}/{child}")
    return found


def test_a_run_stays_in_its_chroot_under_its_login_and_leaves_nothing(server: Server) -> None:
    server.owner.create("/apps/staging/orders", b"the owner's", APP_ONLY, makepath=True)
    before = _tree(server.owner)
    with during_run(f"zookeeper://app:p%40ss@{server.address}/apps/staging/") as store:
        for number in range(DELETE_BATCH + 1):
            store.put(f"{MARK}/{number}", "v")
        created = {path: found[2] for path, found in _tree(server.owner).items() if path not in before}
        assert all(path.startswith(f"/apps/staging/swarmproof-{MARK}") for path in created)
        assert list(created.values()) == [APP_ONLY] * (DELETE_BATCH + 2)
    assert _tree(server.owner) == before


def test_a_wrong_login_or_chroot_is_refused(server: Server) -> None:
    server.owner.create("/private", acl=APP_ONLY)
    server.owner.create("/readable", acl=[*APP_ONLY, make_acl("world", "anyone", read=True)])
    before = _tree(server.owner)
    for chroot, cause in [("private", "READ"), ("readable", "CREATE"), ("typo", "/typo")]:
        for login in ("app:wrong@", ""):
            with pytest.raises(ClusterError, match=cause), during_run(f"zk://{login}{server.address}/{chroot}"):
                pass
    assert _tree(server.owner) == before


def test_a_hard_quota_is_refused(server: Server) -> None:
    server.owner.create("/hard/app", makepath=True)
    limits = b"count=-1,bytes=-1=;byteHardLimit=-1;countHardLimit=50"
    server.owner.create("/zookeeper/quota/hard/zookeeper_limits", limits, makepath=True)
    with pytest.raises(ClusterError, match="hard quota"):
        Housekeeper.at(f"zk://{server.address}/hard/app", MARK).preflight()


def test_the_preflight_warns_and_changes_nothing(server: Server) -> None:
    server.owner.create("/limited/app", makepath=True)
    server.owner.create("/zookeeper/quota/limited/zookeeper_limits", b"count=50,bytes=-1", makepath=True)
    server.owner.create("/forever", acl=[make_acl("world", "anyone", read=True, create=True)])
    before = _tree(server.owner)
    assert Housekeeper.at(f"zk://{server.address}", MARK).preflight().warnings == []
    for chroot, word in [("limited/app", "count=50"), ("forever", "DELETE")]:
        (warning,) = Housekeeper.at(f"zk://{server.address}/{chroot}", MARK).preflight().warnings
        assert word in warning
    assert _tree(server.owner) == before


def test_clean_finds_and_removes_only_znodes_of_runs(server: Server) -> None:
    url = f"zookeeper://{server.address}"
    server.owner.create("/swarmproof-deadbeef/orders", b"the owner's", makepath=True)
    before, cleaner = _tree(server.owner), Housekeeper.at(url)
    with during_run(url):
        Housekeeper.at(url, OTHER_MARK).register()
        assert set(cleaner.runs()) == {MARK, OTHER_MARK}
        assert [len(cleaner.remove(mark)) for mark in (OTHER_MARK, OTHER_MARK, "deadbeef")] == [1, 0, 0]
        assert set(cleaner.runs()) == {MARK}
    with pytest.raises(ClusterError, match="swarmproof-deadbeef"):
        Housekeeper.at(url, "deadbeef").preflight()
    assert _tree(server.owner) == before


def test_tls_verifies_both_sides(server: Server) -> None:
    files = server.certificates
    acl = [*APP_ONLY, make_acl("x509", "CN=app,O=tests", all=True)]
    server.owner.create("/certified", acl=acl)
    base = f"zookeeper+tls://{server.tls_address}/certified"
    url = f"{base}?{files.query}"
    wrong_name = url.replace(LOOPBACK, "localhost")
    for bad in (wrong_name, url.replace(str(files.ca), str(files.other_ca))):
        with pytest.raises(ssl.SSLCertVerificationError), connected(bad):
            pass
    for bad in (f"{base}?tls_ca={files.ca}", f"zk://{server.tls_address}", f"zookeeper+tls://{server.address}"):
        with pytest.raises((ssl.SSLError, ConnectionError)), connected(bad):
            pass
    assert Housekeeper.at(url, MARK).preflight().roles == {server.tls_address: "standalone"}
    with during_run(f"{wrong_name}&tls_hostname={LOOPBACK}") as store:
        store.put("k", "v")
        assert server.owner.get_acls(f"/certified/swarmproof-{MARK}/k")[0] == acl


@pytest.mark.stores
def test_a_whole_run_over_tls(server: Server, tmp_path: Path) -> None:
    server.owner.create("/run", acl=APP_ONLY)
    before = _tree(server.owner)
    run_load(f"zookeeper+tls://app:p%40ss@{server.tls_address}/run?{server.certificates.query}", tmp_path)
    assert _tree(server.owner) == before


@pytest.mark.slow
def test_roles_are_found_and_replication_is_intact(tmp_path: Path) -> None:
    require_zookeeper()
    with Guard() as guard:
        target = ZooKeeperTarget(3, Context(guard, tmp_path), settings={"syncLimit": 50})
        target.start()
        roles = Housekeeper.at(target.address, MARK).preflight().roles
        assert sorted(roles.values()) == ["follower", "follower", "leader"]
        with _owner(next(iter(roles))) as owner:
            owner.create("/orders", b"the owner's")
            before = _tree(owner)
            with during_run(target.address) as store:
                store.put("k", "v")
            owner.create("/later", b"replicated")
        for address in roles:
            with _owner(address) as owner:
                owner.sync("/")
                after = _tree(owner)
                assert after.pop("/later")[0] == b"replicated"
                assert after == before
        target.stop()
