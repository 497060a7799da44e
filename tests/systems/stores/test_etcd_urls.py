"""A real etcd that somebody else owns, with TLS, logins and a small quota, and its data afterwards."""

import subprocess
from base64 import b64decode
from collections.abc import Iterator
from contextlib import ExitStack, closing, suppress
from typing import Any, NamedTuple

import gevent
import pytest

from swarmproof.load.options.run_settings import RunSettings
from swarmproof.systems.etcd import store as etcd_store
from swarmproof.systems.etcd.store import EtcdError, Gateway
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.targets.stores.address import parse_store_host
from swarmproof.targets.stores.housekeeping import ClusterError, Housekeeper
from swarmproof.users.kv.raft import RaftKvUser
from tests.load.in_process import in_process
from tests.support.certificates import Certificates, make_certificates
from tests.support.components import require
from tests.support.processes import wait_until

pytestmark = pytest.mark.stores

MARK = "0123abcd"
QUOTA = 8 * 2**20
OWNERS = (
    b"/orders",
    b"/staging/k",
    b"/staging/swarmproof/0123abcd0",
    b"/staging/swarmproof/0123abce/r1",
    b"0123abcd/k",
)


class Etcd(NamedTuple):
    ports: list[int]
    files: Certificates

    def url(self, path: str = "/staging", login: str = "app:p%40ss@") -> str:
        return f"etcds://{login}{','.join(f'127.0.0.1:{port}' for port in self.ports)}{path}?{self.files.query}"

    def as_root(self, path: str, member: int = 0, /, **body: Any) -> dict[str, Any]:
        host, login = parse_store_host(self.url("", "root:rootpw@"))
        with closing(Gateway(login.nodes(host, 20.0)[member])) as gateway:
            gateway.log_in()
            return gateway.post(f"/v3/{path}", body)

    def contents(self, member: int = 0) -> dict[bytes, Any]:
        return {
            b64decode(one["key"]): one for one in self.as_root("kv/range", member, key=b"\0", range_end=b"\0")["kvs"]
        }


@pytest.fixture(scope="module")
def etcd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Etcd]:
    require("etcd")
    require("openssl")
    folder = tmp_path_factory.mktemp("etcd")
    files = make_certificates(folder, client="")
    cluster = Etcd(free_ports(2), files)
    peers = {f"n{port}": f"http://127.0.0.1:{port}" for port in free_ports(2)}

    def is_up() -> bool:
        with suppress(OSError, EtcdError):
            return all(cluster.as_root("kv/range", member, key=b"k") for member in (0, 1))
        return False

    with ExitStack() as stack:
        log = stack.enter_context((folder / "log").open("w"))
        for port, (name, peer) in zip(cluster.ports, peers.items(), strict=True):
            flags = {
                "name": name,
                **dict.fromkeys(("listen-client-urls", "advertise-client-urls"), f"https://127.0.0.1:{port}"),
                **dict.fromkeys(("listen-peer-urls", "initial-advertise-peer-urls"), peer),
                "initial-cluster": ",".join(map("=".join, peers.items())),
                "cert-file": files.server_cert,
                "key-file": files.server_key,
                "trusted-ca-file": files.ca,
                "client-cert-auth": "true",
                "bcrypt-cost": 4,
                "quota-backend-bytes": QUOTA,
            }
            command = ["etcd", *(f"--{flag}={value}" for flag, value in flags.items())]
            stack.callback(stack.enter_context(subprocess.Popen(command, cwd=folder, stderr=log)).kill)
        wait_until(is_up, "etcd")
        for name, password in (("root", "rootpw"), ("app", "p@ss")):
            cluster.as_root("auth/user/add", name=name, password=password)
            cluster.as_root("auth/role/add", name=name)
            cluster.as_root("auth/user/grant", user=name, role=name)
        right = {"permType": "READWRITE", "key": b"/staging/", "range_end": b"/staging0"}
        cluster.as_root("auth/role/grant", name="app", perm=right)
        cluster.as_root("auth/enable")
        for key in OWNERS:
            cluster.as_root("kv/put", key=key, value=b"theirs")
        yield cluster


def test_a_run_stays_below_its_prefix_and_leaves_nothing(etcd: Etcd, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(etcd_store, "BATCH", 3)

    def settings() -> list[Any]:
        return [etcd.as_root("cluster/member/list")["members"], etcd.as_root("auth/role/get", role="app")["perm"]]

    before, settings_before = etcd.contents(1), settings()
    keeper = Housekeeper.at(etcd.url(), MARK)
    assert sorted(keeper.preflight().roles.values()) == ["follower", "leader"]
    assert etcd.contents() == before
    keeper.register()
    with in_process(RaftKvUser, etcd.url(), timeout=30, **RunSettings(cluster_marks={"": MARK}).as_options()) as (
        user,
        _,
    ):
        key = f"{MARK}/k"
        assert user.client.put(key, "a")
        etcd.as_root("auth/user/changepw", name="app", password="p@ss")  # invalidates the token
        assert user.client.append(key, "b")
        assert user.client.cas(key, "ab", "c")
        assert user.client.get(key).value == "c"
    created = etcd.contents().keys() - before
    assert f"/staging/swarmproof/{key}".encode() in created
    assert list(Housekeeper.at(etcd.url("") + "&prefix=/staging/").runs()) == [MARK]
    assert (keeper.remove(), keeper.remove()) == ([f"{len(created)} keys"], [])
    assert etcd.contents(0) == etcd.contents(1) == before
    assert settings() == settings_before


@pytest.mark.parametrize(
    ("right", "wrong", "problem"),
    [
        ("/ca.pem", "/other-ca.pem", "CERTIFICATE_VERIFY_FAILED"),
        ("127.0.0.1", "localhost", "CERTIFICATE_VERIFY_FAILED"),
        ("p%40ss", "wrong", "authentication failed"),
        ("/staging", "/production", "/production/swarmproof/"),
        ("/client.", "/server.", "common name"),
    ],
)
def test_the_preflight_names_what_is_wrong(etcd: Etcd, right: str, wrong: str, problem: str) -> None:
    with pytest.raises(ClusterError, match=problem):
        Housekeeper.at(etcd.url().replace(right, wrong), MARK).preflight()


def test_an_unknown_quota_is_refused(etcd: Etcd, monkeypatch: pytest.MonkeyPatch) -> None:
    request = etcd_store.Gateway._request

    def without_the_quota(gateway: Any, method: str, path: str, body: str | None = None) -> tuple[int, bytes]:
        status, data = request(gateway, method, path.replace("/metrics", "/hidden"), body)
        return status, data.replace(b"dbSizeQuota", b"hidden")

    monkeypatch.setattr(etcd_store.Gateway, "_request", without_the_quota)
    with pytest.raises(ClusterError, match="--no-preflight"):
        Housekeeper.at(etcd.url(), MARK).preflight()


def test_the_load_verifies_the_certificate_too(etcd: Etcd) -> None:
    with in_process(RaftKvUser, etcd.url(login="").replace("/ca.pem", "/other-ca.pem")) as (user, _):
        client = user.client
        wait_until(
            lambda: not client.read_at(client.cluster.nodes[0], "k") and "certificate" in client.last_error, "a refusal"
        )


def fill(etcd: Etcd, timeout_s: float) -> None:
    """Eight users write as fast as they can, more than the quota in all, until each has had a failure."""

    def write(key: str) -> None:
        with in_process(
            RaftKvUser, etcd.url(), timeout=timeout_s, **RunSettings(cluster_marks={"": MARK}).as_options()
        ) as (user, _):
            assert not all(user.client.put(key, "x" * 30_000) for _ in range(400))

    gevent.joinall([gevent.spawn(write, f"{MARK}/k{number}") for number in range(8)], raise_error=True)


def test_writes_stop_while_the_size_is_unknown(etcd: Etcd, monkeypatch: pytest.MonkeyPatch) -> None:
    def time_out(_: Gateway) -> int:
        raise TimeoutError

    monkeypatch.setattr(Gateway, "size", time_out)
    fill(etcd, 1)
    assert int(etcd.as_root("maintenance/status")["dbSize"]) < QUOTA / 4


def test_writes_stop_before_the_quota_alarm(etcd: Etcd) -> None:
    """The last test of the module: it uses up the space."""
    fill(etcd, 60)
    largest = max(int(etcd.as_root("maintenance/status", member)["dbSize"]) for member in (0, 1))
    assert 0.8 <= largest / QUOTA < 0.9
    etcd.as_root("kv/put", key=b"/orders", value=b"x" * 200_000)
    with pytest.raises(ClusterError, match="quota"):
        Housekeeper.at(etcd.url(), MARK).preflight()
    assert Housekeeper.at(etcd.url()).remove(MARK)
    assert etcd.as_root("kv/put", key=b"/orders", value=b"later")
    assert "errors" not in etcd.as_root("maintenance/status")
