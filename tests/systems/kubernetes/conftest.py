"""Fixtures for the tests marked `kubernetes`. Each image fixture returns the image's name."""

from collections.abc import Iterator

import pytest

from tests.systems.kubernetes import images
from tests.systems.kubernetes.cluster import network, new_namespace, require_cluster


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    if item.get_closest_marker("kubernetes"):
        require_cluster()


@pytest.fixture
def namespace() -> Iterator[str]:
    """An empty namespace that permits faults."""
    with new_namespace(**{"swarmproof/faults": "allowed"}) as name:
        yield name


@pytest.fixture
def on_node() -> Iterator[None]:
    """The test and its runs reach pods and cluster IPs. Others reach only the API server."""
    with network("node"):
        yield


@pytest.fixture
def beside_node() -> Iterator[None]:
    """The test and its runs reach node ports."""
    with network("lan"):
        yield


@pytest.fixture(scope="session")
def python_image() -> str:
    return images.python()


@pytest.fixture(scope="session")
def image() -> str:
    """For workers."""
    return images.swarmproof()
