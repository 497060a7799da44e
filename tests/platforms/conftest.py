import ctypes
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.platforms.project import IS_WINDOWS, Project


@pytest.fixture
def project(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Project]:
    if IS_WINDOWS:  # a CI runner may ignore Ctrl-C, and children inherit that
        ctypes.WinDLL("kernel32").SetConsoleCtrlHandler(None, False)
    with Project(tmp_path) as project:
        failures = request.session.testsfailed
        yield project
        if request.session.testsfailed == failures:
            project.await_no_files_left()
