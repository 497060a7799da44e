import threading
from contextlib import contextmanager

import pytest

from tests.commands.new.api.application import Application


@contextmanager
def serving(server):
    with server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()


@pytest.fixture
def app():
    with serving(Application()) as server:
        yield server


@pytest.fixture
def other():
    """A second host, which no request may reach."""
    with serving(Application()) as server:
        yield server
