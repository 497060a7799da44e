"""While some users wait for their store the others go on, whichever way its client library waits."""

import subprocess
import sys
from collections.abc import Iterator

import pytest

from swarmproof.systems.postgres.target import PostgresTarget
from swarmproof.targets.base import Context
from swarmproof.targets.runtime.guard import Guard
from tests.support.components import require_postgres
from tests.support.processes import ROOT
from tests.users.store.lateness import USERS, WAIT_S
from tests.users.store.small_store import Node, serving

# A busy machine holds up everything now and then; a library that blocks does it for all of WAIT_S, and for each user.
HELD_UP_MS = WAIT_S * 1000 * 0.75


def measured(way: str, host: str) -> tuple[int, int]:
    """The longest time in ms that all were held up, and how many users had their answer."""
    command = [sys.executable, "-m", "tests.users.store.lateness", way, host]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False, cwd=ROOT)
    assert done.returncode == 0, done.stderr
    held_up_ms, answered = map(int, done.stdout.split())
    return held_up_ms, answered


@pytest.fixture(scope="module")
def small() -> Iterator[str]:
    with serving(Node()) as host:
        yield host


@pytest.mark.extended
@pytest.mark.parametrize("way", ["sockets", "asyncio"])
def test_others_go_on(way: str, small: str) -> None:
    held_up_ms, answered = measured(way, small)
    assert answered == USERS
    assert held_up_ms < HELD_UP_MS


@pytest.mark.extended
def test_others_go_on_with_psycopg(tmp_path_factory: pytest.TempPathFactory) -> None:
    require_postgres()
    with Guard() as guard:
        target = PostgresTarget(1, Context(guard, tmp_path_factory.mktemp("postgres")))
        target.start()
        try:
            held_up_ms, answered = measured("psycopg", target.address)
        finally:
            target.stop()
    assert answered == USERS
    assert held_up_ms < HELD_UP_MS


@pytest.mark.extended
def test_a_library_that_blocks_is_seen(small: str) -> None:
    held_up_ms, _ = measured("blocks", small)
    assert held_up_ms >= WAIT_S * 1000
