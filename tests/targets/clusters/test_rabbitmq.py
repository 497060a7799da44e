"""Real RabbitMQ servers: another leads the queue after a kill, the old one comes back, mistakes in a sentence."""

import socket
import time
from pathlib import Path

import pytest

from swarmproof.protocols.kv import OK, PUT, KvRequest
from swarmproof.systems.rabbitmq.target import RabbitMqTarget, configuration, find_rabbitmq
from swarmproof.targets.base import LOOPBACK, Context
from swarmproof.targets.runtime.errors import TargetNotStarted
from swarmproof.targets.runtime.sockets.ports import is_free
from tests.support.components import require_rabbitmq
from tests.support.processes import wait_until

DEADLINE_S = 60.0


@pytest.mark.stores
def test_another_server_leads_after_a_kill_and_the_old_one_comes_back(around: Context) -> None:
    require_rabbitmq()
    rabbitmq = RabbitMqTarget(3, around)
    rabbitmq.start()
    try:
        first = rabbitmq.leader()
        assert first is not None
        assert sorted(row.role for row in rabbitmq.rows()) == ["follower", "follower", "leader"]
        old = rabbitmq.member_of(first.node)
        killed_ns = time.monotonic_ns()
        old.process.kill()
        assert rabbitmq.watch is not None
        second = rabbitmq.watch.wait_for_leader(DEADLINE_S, after_ns=killed_ns, min_term=first.term + 1)
        assert second is not None
        assert second.node != first.node
        with rabbitmq.member_of(second.node).connect() as connection:
            wait_until(lambda: connection.call(KvRequest(PUT, "", "hello")).result == OK, "a message to be taken")
        old.start()
        assert rabbitmq.wait_until_all_answer(DEADLINE_S) == []
        assert rabbitmq.leader() == second, "who comes back does not lead"
    finally:
        rabbitmq.stop()


@pytest.mark.stores
def test_a_name_server_whose_port_was_taken_meanwhile_gets_another(
    around: Context, monkeypatch: pytest.MonkeyPatch
) -> None:
    require_rabbitmq()
    rabbitmq = RabbitMqTarget(1, around)
    tried: list[int] = []

    def start_once() -> None:
        tried.append(rabbitmq._epmd_port)
        if not is_free(rabbitmq._epmd_port):
            raise TargetNotStarted("n1 did not start: nodistribution")

    monkeypatch.setattr(rabbitmq, "_start_once", start_once)
    with socket.create_server((LOOPBACK, rabbitmq._epmd_port)):
        rabbitmq.start()
    assert len(set(tried)) == 2


# -- mistakes ------------------------------------------------------------------------------------------------------


@pytest.mark.stores
def test_a_setting_that_rabbitmq_does_not_take_is_told_in_its_words(around: Context) -> None:
    require_rabbitmq()
    rabbitmq = RabbitMqTarget(1, around, settings={"vm_memory_high_watermrk": 0.4})
    with pytest.raises(TargetNotStarted, match="vm_memory_high_watermrk") as caught:
        rabbitmq.start()
    assert "\n" not in str(caught.value)
    assert [member.process.pid for member in rabbitmq.members] == [None]


def test_settings_are_written_as_rabbitmq_reads_them() -> None:
    settings = {"vm_memory_high_watermark.relative": 0.4, "queue_master_locator": "min-masters", "mqtt.retain": True}
    assert configuration(settings) == [
        "vm_memory_high_watermark.relative = 0.4",
        "queue_master_locator = min-masters",
        "mqtt.retain = true",
    ]


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        ({"listeners.tcp.default": 5672}, "its setting 'listeners.tcp.default' is managed"),
        ({"load_definitions": "x"}, "its setting 'load_definitions' is managed"),
        ({"heartbeat": "1\nlisteners.tcp.1 = 1"}, "its setting 'heartbeat' contains an invalid"),
        ({"a = 1\nb": 1}, "contains an invalid"),
    ],
)
def test_settings_that_are_not_the_plans_are_refused_before_anything_starts(
    settings: dict[str, str | int], words: str, around: Context
) -> None:
    with pytest.raises(TargetNotStarted, match=words):
        RabbitMqTarget(1, around, settings=settings)


def test_a_missing_program_is_told_with_the_command_that_installs_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, around: Context
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr("swarmproof.systems.rabbitmq.target.SBIN", str(tmp_path))
    with pytest.raises(TargetNotStarted, match="apt-get install rabbitmq-server"):
        RabbitMqTarget(3, around)


def test_an_old_version_is_one_sentence(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, around: Context) -> None:
    install(tmp_path, "lib/rabbitmq_server-3.7.28", "3.7.28")
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    with pytest.raises(TargetNotStarted, match=r"is version 3\.7; install 3\.8 or newer"):
        RabbitMqTarget(3, around)


@pytest.mark.parametrize("home", [".", "lib/rabbitmq_server-4.2.5"])
def test_the_program_behind_a_packages_wrapper_is_found(
    home: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    install(tmp_path, home, "4.2.5")
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    assert find_rabbitmq() == (str(tmp_path / "rabbitmq" / home / "sbin" / "rabbitmq-server"), (4, 2))


def install(folder: Path, home: str, version: str) -> None:
    """As packages do: a wrapper in PATH, the program itself in `home` below a folder of its own."""
    itself = folder / "rabbitmq"
    for path in (folder / "bin" / "epmd", itself / "bin" / "wrapper", itself / home / "sbin" / "rabbitmq-server"):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch(0o755)
    (itself / home / "plugins" / f"rabbit-{version}").mkdir(parents=True)
    (folder / "bin" / "rabbitmq-server").symlink_to(itself / "bin" / "wrapper")
