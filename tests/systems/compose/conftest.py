"""Fixtures for the tests marked `containers`. Each image fixture returns the image's name."""

from collections.abc import Iterator

import pytest

from tests.systems.compose import images
from tests.systems.compose.engine import inventory, require_engine


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    if item.get_closest_marker("containers"):
        require_engine()


@pytest.fixture(scope="session")
def busybox_image() -> str:
    return images.busybox()


@pytest.fixture(scope="session")
def redis_image() -> str:
    return images.redis()


@pytest.fixture(scope="session")
def python_image() -> str:
    return images.python()


@pytest.fixture
def nothing_left() -> Iterator[None]:
    """The test must leave the engine's containers, networks and volumes as it found them."""
    before = inventory()
    yield
    assert inventory() == before
