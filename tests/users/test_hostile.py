"""The hostile scenario: good users and attackers on three servers at once."""

from pathlib import Path

import pytest

from swarmproof.protocols.hostile import KINDS
from swarmproof.records.run.progress import ProgressReader
from swarmproof.records.run_directory import RunDirectory
from tests.locustfiles.runs import run_locust
from tests.support.processes import ServerProcess
from tests.users.dishonest.envelope_server import EnvelopeServer

GOOD = ("echo", "toggle", "echo text")


@pytest.mark.extended
def test_good_users_see_no_failure_while_hostile_ones_attack(tmp_path: Path) -> None:
    def has_tried_everything() -> bool:
        lines = ProgressReader(RunDirectory(tmp_path / "run")).read_new()
        counts = {name: row["count"] for line in lines for name, row in line["operations"].items()}
        good = [count for name, count in counts.items() if name.partition(" ")[2] in GOOD]
        return all(counts.get(f"hostile {kind}") for kind in KINDS) and sum(count > 20 for count in good) >= len(GOOD)

    # The attacks saturate the generator. The servers' timeouts must be longer than its lag.
    silence = ("--idle-timeout", "3", "--write-timeout", "3")
    with (
        ServerProcess("envelope", *silence) as envelope,
        ServerProcess("f00d", *silence) as f00d,
        ServerProcess(
            "websocket_echo",
            *("--ping-interval", "1", "--ping-timeout", "3", "--handshake-timeout", "3", "--write-timeout", "3"),
        ) as echo,
    ):
        hosts = ("--envelope-host", f"tcp://127.0.0.1:{envelope.port}", "--f00d-host", f"tcp://127.0.0.1:{f00d.port}")
        hosts += ("--echo-host", f"ws://127.0.0.1:{echo.port}")
        options = "--patience=30", "--tolerate=lag"
        result = run_locust("hostile", tmp_path, *hosts, *options, users=40, condition=has_tried_everything)
        assert result.errors == {}
        assert result.violations == {}
        assert result.exit_code == 0, result.log
        for kind in KINDS:
            assert result.requests(kind) > 0, kind
        for good in GOOD:
            assert result.requests(good) > 20, good


@pytest.mark.extended
def test_a_server_that_holds_silent_clients_open_is_told(tmp_path: Path) -> None:
    scenario = tmp_path / "vandals.py"
    scenario.write_text(
        "from locust import constant, task\n"
        "from swarmproof.protocols.hostile import PARTIAL_HEADER\n"
        "from swarmproof.load.process import always_record\n"
        "from swarmproof.users.hostile import HostileEnvelopeUser\n"
        "class Vandal(HostileEnvelopeUser):\n"
        "    wait_time = constant(0)\n"
        "    @task\n"
        "    def attack(self):\n"
        "        assert not self.client.attack(PARTIAL_HEADER)\n"
    )
    with EnvelopeServer() as server:  # it has no timeouts
        host = f"tcp://127.0.0.1:{server.port}"
        result = run_locust(str(scenario), tmp_path, "--host", host, "--patience", "0.3", users=2, until=(0, 1))
    assert result.errors.keys() == {"held open beyond the server's timeouts"}
    assert result.exit_code == 1
