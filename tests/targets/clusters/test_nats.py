"""Real NATS servers: another replica leads after a kill, the old one catches up, mistakes in a sentence."""

import stat
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from swarmproof.protocols.kv import APPEND, GET, OK, PUT, KvRequest
from swarmproof.systems.nats.target import NatsTarget, configuration, find_nats
from swarmproof.targets.base import Context
from swarmproof.targets.runtime.errors import TargetNotStarted
from tests.support.components import require_nats

# A server waits up to 9 s before it asks to lead.
DEADLINE_S = 40.0


@pytest.fixture(autouse=True)
def _forget_the_program() -> Iterator[None]:
    find_nats.cache_clear()
    yield
    find_nats.cache_clear()


@pytest.mark.stores
def test_another_server_leads_after_a_kill_and_the_old_one_catches_up(around: Context) -> None:
    require_nats()
    nats = NatsTarget(3, around, settings={"sync_interval": "always"})
    nats.start()
    try:
        first = nats.leader()
        assert first is not None
        assert sorted((row.role, row.term) for row in nats.rows()) == [
            ("follower", first.term),
            ("follower", first.term),
            ("leader", first.term),
        ]
        old = nats.member_of(first.node)
        with old.connect() as connection:
            assert connection.call(KvRequest(PUT, "k", "v")).result == OK
        assert nats.wait_until_all_answer(DEADLINE_S) == []

        killed_ns = time.monotonic_ns()
        old.process.kill()
        assert nats.watch is not None
        second = nats.watch.wait_for_leader(DEADLINE_S, after_ns=killed_ns, min_term=first.term + 1)
        assert second is not None
        assert second.node != first.node
        with nats.member_of(second.node).connect() as connection:
            assert connection.call(KvRequest(APPEND, "k", "w")).result == OK
        old.start()
        assert nats.wait_until_all_answer(DEADLINE_S) == [], "it takes what it missed"
        for member in nats.members:
            with member.connect() as connection:
                assert connection.call(KvRequest(GET, "k")).value == "vw"
    finally:
        nats.stop()


@pytest.mark.stores
def test_a_cluster_that_one_server_does_not_join_is_started_again(around: Context) -> None:
    class WithStuckServer(NatsTarget):
        def _introduce(self) -> None:
            self.members[-1].process.pause()
            super()._introduce()

    require_nats()
    nats = WithStuckServer(3, around)
    nats.start()
    try:
        assert nats.wait_until_all_answer(DEADLINE_S) == []
        assert sorted(row.role for row in nats.rows()) == ["follower", "follower", "leader"]
        with nats.members[-1].connect() as connection:
            assert connection.call(KvRequest(PUT, "k", "v")).result == OK
    finally:
        nats.stop()


# -- mistakes ------------------------------------------------------------------------------------------------------


@pytest.mark.stores
def test_a_setting_that_nats_does_not_take_is_told_in_its_words(around: Context) -> None:
    require_nats()
    nats = NatsTarget(1, around, settings={"max_paylod": "2MB"})
    with pytest.raises(TargetNotStarted, match=r'^cannot start nats: .* unknown field "max_paylod"$') as caught:
        nats.start()
    assert "\n" not in str(caught.value)
    assert [member.process.pid for member in nats.members] == [None]


def test_settings_are_written_as_nats_reads_them() -> None:
    settings = {"max_payload": "2MB", "sync_interval": "always", "write_deadline": "2s", "debug": True, "max_subs": 7}
    top, jetstream = configuration(settings)
    assert top == ["max_payload: 2MB", 'write_deadline: "2s"', "debug: true", "max_subs: 7"]
    assert jetstream == ['sync_interval: "always"']


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        ({"port": 4222}, "its setting 'port' is managed"),
        ({"tls": "x"}, "its setting 'tls' is managed"),
        ({"debug": "x\nport: 1"}, "its setting 'debug' contains an invalid"),
        ({"a { b": 1}, "its setting 'a { b' contains an invalid"),
    ],
)
def test_settings_that_are_not_the_plans_are_refused_before_anything_starts(
    settings: dict[str, str | int], words: str, around: Context
) -> None:
    with pytest.raises(TargetNotStarted, match=words):
        NatsTarget(1, around, settings=settings)


@pytest.mark.parametrize(
    ("says", "words"),
    [
        ("nats-server: v2.9.10", r"is version 2\.9\.10, and 2\.10 is the oldest .* apt install nats-server"),
        ("hello", "prints no version; is it NATS"),
    ],
)
def test_another_program_or_an_old_version_is_one_sentence(
    says: str, words: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, around: Context
) -> None:
    path = tmp_path / "nats-server"
    path.write_text(f"#!/bin/sh\necho '{says}'\n")
    path.chmod(path.stat().st_mode | stat.S_IXUSR)
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(TargetNotStarted, match=words):
        NatsTarget(3, around)


def test_a_missing_program_is_told_with_the_command_that_installs_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, around: Context
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(TargetNotStarted, match="install it: apt install nats-server"):
        NatsTarget(3, around)
