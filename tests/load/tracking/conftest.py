import pytest

from tests.load.tracking.process import Process


@pytest.fixture
def process():
    return Process()


@pytest.fixture
def user(process):
    return process.user()
