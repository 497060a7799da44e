"""Real Redis nodes with their Sentinels: the master replaced, the old one back as a replica, mistakes in a sentence."""

import stat
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from swarmproof.protocols.kv import APPEND, GET, NOT_LEADER, OK, PUT, KvRequest
from swarmproof.supervisor.building import build_targets, table_for
from swarmproof.supervisor.services import start_all, stop_all
from swarmproof.systems.redis.sentinel_target import SentinelTarget
from swarmproof.systems.redis.store import RedisStore
from swarmproof.systems.redis.target import RedisTarget, find_redis
from swarmproof.targets.base import LOOPBACK, Context
from swarmproof.targets.runtime.errors import TargetNotStarted
from swarmproof.targets.stores.store import Node
from tests.support.components import require
from tests.support.processes import wait_until

DEADLINE_S = 30.0


@pytest.fixture(autouse=True)
def _forget_the_program() -> Iterator[None]:
    find_redis.cache_clear()
    yield
    find_redis.cache_clear()


@pytest.mark.extended
def test_sentinels_replace_a_killed_master_which_returns_as_a_replica(around: Context) -> None:
    require("redis-server")
    targets = build_targets([table_for("redis")], around)
    redis, sentinels = targets
    assert isinstance(redis, RedisTarget)
    assert isinstance(sentinels, SentinelTarget)
    try:
        start_all(targets, lambda text: None)
        first = redis.leader()
        assert first is not None
        assert [(row.name, row.role, row.term) for row in redis.rows()] == [
            ("n1", "leader", 1),
            ("n2", "follower", 1),
            ("n3", "follower", 1),
        ]
        assert [row.name for row in sentinels.rows()] == ["sentinel1", "sentinel2", "sentinel3"]
        old = redis.member_of(first.node)
        with old.connect() as connection:
            assert connection.call(KvRequest(PUT, "k", "v")).result == OK
        assert redis.wait_until_all_answer(DEADLINE_S) == []

        killed_ns = time.monotonic_ns()
        old.process.kill()
        watch = redis.watch
        assert watch is not None
        second = watch.wait_for_leader(DEADLINE_S, after_ns=killed_ns, min_term=first.term + 1)
        assert second is not None
        assert (second.node != first.node, second.term) == (True, 2)
        addresses = redis.client_options["sentinels"].split(",")
        wait_until(lambda: any(_master_port(one) != old.port for one in addresses), "a Sentinel names the new master")
        first_to_know = next(one for one in addresses if _master_port(one) != old.port)
        assert _ask(redis.member_of(second.node).port, first_to_know).standing().leads, "clients go there at once"
        with redis.member_of(second.node).connect() as connection:
            assert connection.call(KvRequest(APPEND, "k", "w")).result == OK

        old.start()
        alone, told = _ask(old.port), _ask(old.port, **redis.client_options)
        assert alone.standing().leads, "it has not heard of the failover"
        wait_until(lambda: not told.standing().leads, "the Sentinels name another master")
        assert _ask(redis.member_of(second.node).port, **redis.client_options).standing().leads
        assert redis.wait_until_all_answer(DEADLINE_S) == [], "it takes the new master's data"
        with old.connect() as connection:
            assert connection.call(KvRequest(GET, "k")).value == "vw"
            refused = connection.call(KvRequest(PUT, "k", "x"))
            assert (refused.result, "read only" in refused.error) == (NOT_LEADER, True)
    finally:
        assert stop_all(targets) == []


def _master_port(sentinel: str) -> int:
    """Where this Sentinel sends clients."""
    with closing(_ask(int(sentinel.rpartition(":")[2])).connection) as connection:
        (name,) = connection.sentinel_masters()
        return int(connection.sentinel_get_master_addr_by_name(name)[1])


def _ask(port: int, sentinels: str = "") -> RedisStore:
    store = RedisStore()
    store.sentinels = sentinels
    store.connection = store.connect(Node(1, LOOPBACK, port, 1.0))
    return store


# -- mistakes ------------------------------------------------------------------------------------------------------


@pytest.mark.further(keep=1)
@pytest.mark.parametrize(
    ("settings", "words"),
    [
        ({"appendonyl": "yes"}, r"^cannot start redis: invalid setting 'appendonyl yes': (Bad directive|Module Conf)"),
        ({"maxmemory-policy": "all"}, r"^cannot start redis: invalid setting 'maxmemory-policy all': argument"),
    ],
)
def test_a_setting_that_redis_does_not_take_is_told_in_its_words(
    settings: dict[str, str], words: str, around: Context
) -> None:
    require("redis-server")
    redis = RedisTarget(1, around, settings=settings)
    with pytest.raises(TargetNotStarted, match=words) as caught:
        redis.start()
    assert "\n" not in str(caught.value)
    assert [member.process.pid for member in redis.members] == [None]


@pytest.mark.extended
def test_settings_reach_each_node(around: Context) -> None:
    require("redis-server")
    redis = RedisTarget(1, around, settings={"save": "", "appendonly": True, "maxmemory": 12_000_000})
    redis.start()
    try:
        with redis.members[0].connect() as connection:
            connection.node_status()
            store = connection._store  # type: ignore[attr-defined]
            said = store.connection.config_get("save", "appendonly", "maxmemory")
        assert said == {"save": "", "appendonly": "yes", "maxmemory": "12000000"}
    finally:
        redis.stop()


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        ({"port": 6379}, "its setting 'port' is managed"),
        ({"save": "900 1\nport 1"}, "its setting 'save' contains an invalid"),
    ],
)
def test_settings_that_are_not_the_plans_are_refused_before_anything_starts(
    settings: dict[str, str | int], words: str, around: Context
) -> None:
    with pytest.raises(TargetNotStarted, match=words):
        RedisTarget(1, around, settings=settings)


def _program(folder: Path, text: str, name: str = "redis-server") -> None:
    path = folder / name
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(path.stat().st_mode | stat.S_IXUSR)


@pytest.mark.parametrize(
    ("says", "words"),
    [
        ("Redis server v=4.0.9 sha=0 malloc=libc", r"is version 4\.0\.9; install 5\.0 or newer"),
        ("hello", "prints no version; is it Redis"),
    ],
)
def test_another_program_or_an_old_version_is_one_sentence(
    says: str, words: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, around: Context
) -> None:
    _program(tmp_path, f"echo '{says}'")
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(TargetNotStarted, match=words):
        RedisTarget(3, around)


def test_valkey_does_where_there_is_no_redis(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    _program(tmp_path, "echo 'Valkey server v=9.1.0 sha=0 malloc=libc'", "valkey-server")
    monkeypatch.setenv("PATH", str(tmp_path))
    assert find_redis() == str(tmp_path / "valkey-server")


def test_a_missing_program_is_told_with_the_command_that_installs_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, around: Context
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(TargetNotStarted, match="apt-get install redis-server"):
        RedisTarget(3, around)


def test_a_missing_library_is_told_with_the_command_that_installs_it(
    monkeypatch: pytest.MonkeyPatch, around: Context
) -> None:
    monkeypatch.setattr("importlib.util.find_spec", lambda name: None)
    with pytest.raises(TargetNotStarted, match=r"pip install 'swarmproof\[stores\]'"):
        RedisTarget(3, around)
