"""Starts the application of a style of API."""

import sys
from contextlib import closing, contextmanager
from pathlib import Path

from tests.support.processes import Process

HERE = Path(__file__).parent


@contextmanager
def application():
    with closing(Process([sys.executable, str(HERE / "styled_application.py")])) as server:
        yield f"http://127.0.0.1:{int(server.read_line())}"
