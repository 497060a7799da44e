"""What the tests of NATS, ZooKeeper and RabbitMQ as existing clusters share."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from swarmproof.targets.stores.address import parse_store_host
from swarmproof.targets.stores.asyncio_store import LoneAsyncioStore, is_asyncio
from swarmproof.targets.stores.housekeeping import Housekeeper
from swarmproof.targets.stores.schemes import store_class
from swarmproof.targets.stores.url_check import check_url
from tests.support.programs import SWARMPROOF

MARK, OTHER_MARK = "0123abcd", "4567cdef"


@contextmanager
def connected(url: str, mark: str = MARK) -> Iterator[Any]:
    """A user's connection to the URL's first node."""
    host, login = parse_store_host(url)
    kind = store_class(host.scheme)
    check_url(kind, host, login)
    store = kind()
    store.run_mark = mark
    if is_asyncio(kind):
        store = LoneAsyncioStore(store)
    store.connection = store.connect(login.nodes(host, 20.0)[0])
    try:
        yield store
    finally:
        store.disconnect()


@contextmanager
def during_run(url: str, mark: str = MARK) -> Iterator[Any]:
    """A user's connection, between the preflight and the cleanup."""
    keeper = Housekeeper.at(url, mark)
    keeper.preflight()
    try:
        keeper.register()
        with connected(url, mark) as store:
            yield store
    finally:
        keeper.remove()


def run_load(url: str, folder: Path, *options: str) -> None:
    """A short `swarmproof run`, which must be valid."""
    arguments = ["run", "store", "--host", url, "-u", "2", "-t", "2s", *options]
    done = SWARMPROOF.run(*arguments, cwd=folder, timeout=120)
    assert done.returncode == 0, done.stdout + done.stderr
    assert re.search(r"\bVALID\b", done.stdout), done.stdout
