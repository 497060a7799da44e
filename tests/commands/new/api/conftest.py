import threading
from contextlib import contextmanager

import pytest

from tests.commands.new.api.application import Application


@contextmanager
def serving():
    with Application() as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()


@pytest.fixture
def app():
    with serving() as server:
        yield server


@pytest.fixture
def other():
    """A second host, which no request may reach."""
    with serving() as server:
        yield server
