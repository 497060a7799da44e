import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from tests.support.processes import Process


@pytest.fixture(scope="module")
def host() -> Iterator[str]:
    with closing(Process([sys.executable, str(Path(__file__).with_name("application.py")), "0"])) as server:
        yield f"http://127.0.0.1:{int(server.read_line())}"
