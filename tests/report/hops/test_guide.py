"""The retry storm of the guide and its fix, as they are printed there."""

import os
import sys
from pathlib import Path

import pytest

from swarmproof.records.hops import Hop
from swarmproof.report.reading import read_contents
from swarmproof.report.topics.waiting import waiting_of
from tests.documents.commands import files_of
from tests.support.real_runs import real_run

pytestmark = pytest.mark.further


def run_guide(folder, attempts):
    for name, text in files_of("docs/guides/waiting.md").items():
        (folder / name).write_text(text.replace("ATTEMPTS = 4", f"ATTEMPTS = {attempts}"))
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    return real_run(folder, "storm.toml", rate=None, env={"PATH": path})


def lines_with(label, result):
    return [line for line in result.stdout.splitlines() if line.startswith(f"{label} ")]


def test_a_retry_storm_waits_at_the_service_that_gets_the_retries(tmp_path):
    result = run_guide(tmp_path, 4)
    assert result.returncode == 1
    waiting = waiting_of(read_contents(result.directory))
    assert (waiting.service, waiting.multiplied.hop) == ("stock", Hop("shop", "stock"))
    assert "stock" in lines_with("waiting", result)[0]
    assert "stock" in lines_with("next", result)[0]


def test_without_retries_it_recovers_and_has_no_waiting_line(tmp_path):
    result = run_guide(tmp_path, 1)
    assert result.returncode == 0
    assert Hop("shop", "stock") in read_contents(result.directory).hops.rows[-3].hops
    assert not lines_with("waiting", result)
