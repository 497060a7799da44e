"""Fixtures for a real PostgreSQL server."""

from collections.abc import Callable, Iterator

import pytest

from swarmproof.systems.postgres.node import PostgresMember
from swarmproof.systems.postgres.store import PostgresStore
from swarmproof.systems.postgres.target import PostgresTarget
from swarmproof.targets.base import Context
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.stores.store import Node
from tests.support.components import require_postgres

Connect = Callable[..., PostgresStore]
PREFIX = "it's \\ %m "


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[PostgresMember]:
    require_postgres()
    with Guard() as guard:
        around = Context(guard, tmp_path_factory.mktemp("postgres"))
        target = PostgresTarget(1, around, settings={"log_line_prefix": PREFIX, "fsync": False, "work_mem": 1024})
        target.start()
        yield target.members[0]
        target.stop()


@pytest.fixture
def connect(server: PostgresMember) -> Iterator[Connect]:
    stores = []

    def connected(*, timeout_s: float | None = 20.0, database: str = "") -> PostgresStore:
        store = PostgresStore()
        store.connection = store.connect(Node(1, "127.0.0.1", server.port, timeout_s, "swarmproof", "", database))
        stores.append(store)
        return store

    yield connected
    for store in stores:
        store.disconnect()
