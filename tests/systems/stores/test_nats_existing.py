"""NATS servers that belong to someone else: logins, TLS, permissions, and what a run leaves of the owner's buckets."""

import asyncio
import json
import ssl
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import nats
import pytest
from nats.js.errors import APIError

from swarmproof.systems.nats.target import NatsTarget
from swarmproof.targets.base import LOOPBACK, Context
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.targets.stores.housekeeping import ClusterError, Housekeeper, listens
from tests.support.certificates import Certificates, make_certificates
from tests.support.components import require_nats
from tests.support.processes import wait_until
from tests.support.programs import swarmproof
from tests.systems.stores.brokers import MARK, OTHER_MARK, connected, during_run, run_load

pytestmark = pytest.mark.stores

ACCOUNTS = """accounts {
  main { jetstream: enabled, users: [
    {user: owner, password: pw}
    {user: app, password: "p@ss", permissions: {publish: ["$JS.API.>", "$KV.>"], subscribe: "_INBOX.>"}}
    {user: inbox, password: pw, permissions: {subscribe: "mine.>"}}
    {user: narrow, password: pw, permissions: {publish: ["$JS.API.>", "$KV.orders.>"]}}
    {user: indirect, password: pw, permissions: {publish: {deny: "$JS.API.DIRECT.>"}}}
    {user: blind, password: pw, permissions: {publish: {deny: "$JS.API.INFO"}}}
    {user: keeper, password: pw, permissions: {publish: {deny: "$JS.API.STREAM.DELETE.*"}}}
  ]}
  small { jetstream: {max_file: 100000}, users: [{user: small, password: pw}] }
  core { users: [{user: core, password: pw}] }
}"""


@contextmanager
def _server(folder: Path, settings: str, host: str = LOOPBACK) -> Iterator[int]:
    require_nats()
    (port,) = free_ports(1)
    (folder / "conf").write_text(f'host: "{host}"\nport: {port}\njetstream {{store_dir: "{folder}"}}\n{settings}\n')
    with subprocess.Popen(["nats-server", "-c", "conf", "-l", "log"], cwd=folder) as process:
        try:
            wait_until(lambda: listens(host, port), "the server")
            yield port
        finally:
            process.kill()


@pytest.fixture(scope="module")
def address(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with _server(tmp_path_factory.mktemp("nats"), ACCOUNTS) as port:
        yield f"{LOOPBACK}:{port}"


@pytest.fixture(scope="module")
def certificates(tmp_path_factory: pytest.TempPathFactory) -> Certificates:
    return make_certificates(tmp_path_factory.mktemp("certificates"))


def _tls(files: Certificates, more: str = "") -> str:
    paths = f'cert_file: "{files.server_cert}", key_file: "{files.server_key}", ca_file: "{files.ca}"'
    return f"tls {{{paths}, verify: true, timeout: 20\n{more}}}"


def _request(url: str, subject: str, body: Any = None) -> Any:
    """As the owner, without the code under test."""

    async def ask() -> Any:
        async with await nats.connect(url) as client:
            return json.loads((await client.request(subject, json.dumps(body).encode() if body else b"", 20)).data)

    answer = asyncio.run(ask())
    assert "error" not in answer
    return answer


def _create(url: str, name: str, **settings: Any) -> None:
    config = {"name": f"KV_{name}", "subjects": [f"$KV.{name}.>"], "max_msgs_per_subject": 10, "discard": "new"}
    _request(url, f"$JS.API.STREAM.CREATE.KV_{name}", config | settings)
    _request(url, f"$KV.{name}.first", "the owner's")


def _streams(url: str) -> dict[str, Any]:
    found = _request(url, "$JS.API.STREAM.LIST")["streams"] or ()
    return {one["config"]["name"]: (one["config"], one["state"]) for one in found}


def _fill(store: Any) -> None:
    with suppress(APIError):
        for number in range(200):
            store.put(f"{MARK}/{number}", "x" * 1000)
        pytest.fail("the bucket has no limit")


def test_a_named_bucket_only_lends_its_settings(address: str) -> None:
    owner = f"nats://owner:pw@{address}"
    _request(owner, "$JS.API.STREAM.CREATE.audit", {"name": "audit", "subjects": ["audit.>"]})
    _create(owner, "orders", max_bytes=20_000, republish={"src": ">", "dest": "audit.>"})
    wait_until(lambda: _streams(owner)["audit"][1]["messages"], "the republished write")
    before = _streams(owner)
    with during_run(f"nats://app:p%40ss@{address}/orders") as store:
        _fill(store)
        config = _streams(owner)[f"KV_swarmproof-{MARK}"][0]
        assert (config["max_bytes"], config["max_msgs_per_subject"], config["allow_direct"]) == (20_000, 10, False)
    assert _streams(owner) == before
    assert _request(owner, "$KV.orders.next", "x" * 2000)["seq"] == 2


def test_a_run_leaves_room_in_the_accounts_quota(address: str) -> None:
    url = f"nats://small:pw@{address}"
    _create(url, "orders")
    with during_run(url) as store:
        _fill(store)
        assert _request(url, "$KV.orders.next", "x" * 20_000)["seq"] == 2


def test_the_preflight_warns_and_changes_nothing(address: str) -> None:
    owner = f"nats://owner:pw@{address}"
    _create(owner, "sessions", max_age=3600 * 10**9)
    before = _streams(owner)
    assert Housekeeper.at(owner, MARK).preflight().warnings == []
    keeper = f"nats://keeper:pw@{address}"
    for url, word in [(f"{owner}/sessions", "3600 s"), (f"{owner}/typo", "typo"), (keeper, "STREAM.DELETE")]:
        (warning,) = Housekeeper.at(url, MARK).preflight().warnings
        assert word in warning
    assert _streams(owner) == before


def test_clean_finds_and_removes_only_buckets_of_runs(address: str) -> None:
    url = f"nats://owner:pw@{address}"
    _create(url, "swarmproof-deadbeef")
    before, cleaner = _streams(url), Housekeeper.at(url)
    with during_run(url):
        Housekeeper.at(url, OTHER_MARK).register()
        assert set(cleaner.runs()) == {MARK, OTHER_MARK}
        assert [len(cleaner.remove(mark)) for mark in (OTHER_MARK, OTHER_MARK, "deadbeef")] == [1, 0, 0]
        assert set(cleaner.runs()) == {MARK}
    with pytest.raises(ClusterError, match="swarmproof-deadbeef"):
        Housekeeper.at(url, "deadbeef").preflight()
    assert _streams(url) == before


@pytest.mark.parametrize(
    ("login", "cause"),
    [
        ("owner:no", "authorization"),
        ("narrow:pw", r"\$KV.swarmproof"),
        ("blind:pw", r"\$JS.API.INFO"),
        ("inbox:pw", "_INBOX"),
        ("core:pw", "jetstream"),
    ],
)
def test_a_missing_permission_is_named(address: str, login: str, cause: str) -> None:
    with pytest.raises(ClusterError, match=f"(?i){cause}"), during_run(f"nats://{login}@{address}"):
        pass


def test_a_run_that_may_not_read_directly_is_refused(address: str, tmp_path: Path) -> None:
    url = f"nats://indirect:pw@{address}"
    before = _streams(url)
    done = swarmproof("run", "store", "--host", url, "-u", "1", "-t", "2s", "-o", "reads=anywhere", directory=tmp_path)
    assert (done.returncode, "$JS.API.DIRECT" in done.stderr.upper()) == (3, True), done.stdout + done.stderr
    assert _streams(url) == before


@pytest.mark.parametrize("url", ["nats://app:p%40ss@{}", "nats://inbox:pw@{}?inbox_prefix=mine"])
def test_a_restricted_user_finds_the_leader(address: str, url: str) -> None:
    with connected(url.format(address), mark="") as store:
        store.prepare()
        assert store.standing().leads


def test_a_token_over_ipv6(tmp_path: Path) -> None:
    with _server(tmp_path, "authorization {token: letmein}", "::1") as port:
        for url in (f"nats://letmein@[::1]:{port}", f"nats://[::1]:{port}?token=letmein"):
            with during_run(url) as store:
                assert store.cas("k", None, "v")


@pytest.mark.parametrize("first", ["false", "true"])
def test_tls_verifies_both_sides(first: str, certificates: Certificates, tmp_path: Path) -> None:
    with _server(tmp_path, _tls(certificates, f"handshake_first: {first}")) as port:
        base = f"tls://{LOOPBACK}:{port}?tls_handshake_first={first}"
        url = f"{base}&{certificates.query}"
        wrong_name = url.replace(LOOPBACK, "localhost")
        for good in (url, f"{wrong_name}&tls_hostname={LOOPBACK}"):
            with during_run(good) as store:
                assert store.cas("k", None, "v")
        for bad in (wrong_name, url.replace(str(certificates.ca), str(certificates.other_ca))):
            with pytest.raises(ssl.SSLCertVerificationError), connected(bad):
                pass
        with pytest.raises((ssl.SSLError, ConnectionError)), connected(f"{base}&tls_ca={certificates.ca}"):
            pass


def test_tls_never_falls_back_to_plain_text(address: str) -> None:
    with pytest.raises(nats.errors.SecureConnWantedError), connected(f"tls://owner:pw@{address}"):
        pass


@pytest.mark.stores
def test_a_whole_run_over_tls(certificates: Certificates, tmp_path: Path) -> None:
    with _server(tmp_path, _tls(certificates)) as port:
        url = f"tls://{LOOPBACK}:{port}?{certificates.query}"
        run_load(url, tmp_path)
        assert Housekeeper.at(url).runs() == {}


@pytest.mark.slow
def test_any_server_of_a_cluster_will_do_and_replication_is_intact(tmp_path: Path) -> None:
    require_nats()
    with Guard() as guard:
        target = NatsTarget(3, Context(guard, tmp_path))
        target.start()
        urls = [f"nats://{LOOPBACK}:{member.port}" for member in target.members]
        _create(urls[0], "orders", num_replicas=3)
        before = _streams(urls[0])
        roles = Housekeeper.at(f"{target.address}/orders", MARK).preflight().roles
        assert sorted(roles.values()) == ["leader of orders", "server", "server"]
        with during_run(f"{urls[0]}/orders") as store:
            store.put("k", "v")
            assert _streams(urls[0])[f"KV_swarmproof-{MARK}"][0]["num_replicas"] == 3
            assert [set(Housekeeper.at(url).runs()) for url in urls] == [{MARK}] * 3
            assert len(Housekeeper.at(target.address).remove(MARK)) == 1
        assert _streams(urls[0]) == before
        assert _request(urls[0], "$KV.orders.next", "x")["seq"] == 2

        def current() -> int:
            replicas = _request(urls[0], "$JS.API.STREAM.INFO.KV_orders")["cluster"]["replicas"]
            return sum(replica["current"] and not replica.get("lag") for replica in replicas)

        wait_until(lambda: current() == 2, "the owner's write at both replicas")
        target.stop()
