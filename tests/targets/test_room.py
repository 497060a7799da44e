"""Targets that we start let in everybody whom we send, unless their plan says how many."""

from pathlib import Path

import pytest

from swarmproof.servers import envelope, websocket_load, websocket_serving
from swarmproof.servers.f00d import __main__ as f00d
from swarmproof.servers.raft import options
from swarmproof.servers.websocket_tools import service
from swarmproof.systems.raft.target import RaftTarget
from swarmproof.systems.reference.target import MOST_OF_ONE_ADDRESS, SCHEMES, ServerTarget
from swarmproof.targets.base import FITS_ANYWHERE, LARGE_ROOM, Context, room_for
from swarmproof.targets.runtime.guard import Guard

DEFAULTS = [
    *(envelope.MAX_CLIENTS, websocket_load.MAX_CLIENTS, websocket_serving.MAX_CLIENTS, f00d.MAX_CLIENTS),
    options.DEFAULT_MAX_CLIENTS,
]


def test_few_users_fit_into_every_server_and_no_room_is_made_smaller() -> None:
    assert min(DEFAULTS) >= 2 * FITS_ANYWHERE
    assert max(DEFAULTS) <= LARGE_ROOM
    assert service.MAX_ADDRESS_CONNECTIONS == MOST_OF_ONE_ADDRESS


def test_a_limit_of_the_plan_is_the_experiment() -> None:
    assert room_for(2000, [], "--max-clients") == ["--max-clients", "20000"]
    assert room_for(30_000, [], "--max-clients") == ["--max-clients", "60000"]
    assert room_for(20, [], "--max-clients") == []
    assert room_for(2000, ["--max-clients", "7"], "--max-clients") == []
    assert room_for(2000, ["--max-clients=7"], "--max-clients") == []


@pytest.mark.extended
@pytest.mark.parametrize("kind", sorted(SCHEMES))
def test_every_reference_server_takes_the_option(kind: str, tmp_path: Path) -> None:
    with Guard() as guard:
        around = Context(guard, tmp_path, users=2000)
        target = ServerTarget(kind, around)
        command = target.members[0].process.command
        assert command[command.index("--max-clients") + 1] == "20000"
        target.start()
        target.stop()


def test_every_node_takes_the_option(tmp_path: Path) -> None:
    with Guard() as guard:
        target = RaftTarget(1, Context(guard, tmp_path, users=2000))
        assert "--max-clients" in target.members[0].process.command
        target.start()
        target.stop()
