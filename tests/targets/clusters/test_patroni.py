"""A real cluster under Patroni: it replaces a killed primary itself, and takes it back."""

from collections.abc import Iterator

import pytest

from swarmproof.protocols.kv import APPEND, GET, OK, KvRequest
from swarmproof.systems.patroni.target import PatroniTarget
from swarmproof.systems.postgres.programs import find_postgres
from swarmproof.targets.base import Context
from swarmproof.targets.runtime.errors import TargetNotStarted
from tests.support.components import require, require_postgres

DEADLINE_S = 60.0
# Below what its documentation allows: a test need not wait for 20 s.
SOON = {"ttl": 5, "loop_wait": 1, "retry_timeout": 2, "fsync": False}


@pytest.fixture
def patroni(around: Context) -> Iterator[PatroniTarget]:
    require_postgres()
    require("etcd")
    require("patroni")
    target = PatroniTarget(3, around, settings={**SOON, "work_mem": "1MB"})
    target.start()
    yield target
    target.stop()


@pytest.mark.stores
@pytest.mark.timeout(300)
def test_a_killed_primary_is_replaced_and_taken_back(patroni: PatroniTarget) -> None:
    first = patroni.leader()
    assert first is not None
    killed = patroni.member_of(first.node)
    assert patroni.members[0].ask("show work_mem") == "1MB"
    with killed.connect() as connection:
        assert connection.call(KvRequest(APPEND, "k", "a")).result == OK
    assert patroni.wait_until_all_answer(DEADLINE_S) == []

    killed.process.kill()
    second = patroni.start_watching().wait_for_leader(DEADLINE_S, min_term=first.term + 1)
    assert second is not None
    with patroni.member_of(second.node).connect() as connection:
        assert connection.call(KvRequest(APPEND, "k", "b")).result == OK

    killed.start(DEADLINE_S)
    assert patroni.wait_until_all_answer(DEADLINE_S) == []
    assert sorted(row.role for row in patroni.rows()) == ["follower", "follower", "leader"]
    for member in patroni.members:
        with member.connect() as connection:
            assert connection.call(KvRequest(GET, "k")).value == "ab"

    patroni.stop()
    left = [path for member in patroni.members for path in member.data_dir.parent.iterdir()]
    assert {path.name for path in left} <= {"log"}


def test_without_patroni_the_package_is_named(around: Context, monkeypatch: pytest.MonkeyPatch) -> None:
    require_postgres()
    find_postgres()  # found before it is out of sight
    monkeypatch.setenv("PATH", "")
    with pytest.raises(TargetNotStarted, match=r"install the package patroni .*apt-get install patroni"):
        PatroniTarget(3, around)
