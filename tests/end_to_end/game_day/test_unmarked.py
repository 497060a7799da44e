"""A failover by hand that nobody marked: only the `recovery` limit judges it, and the result says how to mark it."""

import re
import shlex

import pytest

from swarmproof.report.reading import read_contents
from tests.end_to_end.game_day.failover import EXPECTED, code_of_export, fail_over, game_day, start, swarmproof


@pytest.mark.extended
@pytest.mark.parametrize(
    ("mode", "way", "code", "holds"),
    [
        ("healthy", {}, 4, True),  # without a mark, its failures miss the default limit
        ("slow", {"workers": 2}, 4, False),
        ("slow", {"command": "locust"}, 4, False),
        ("lossy", {}, 1, True),
    ],
)
def test_the_printed_command_marks_the_outage(tmp_path, mode, way, code, holds):
    with game_day(tmp_path, mode) as (run, url):
        start(run, url, **way)
        failover_s = fail_over(run, url)
        result = run.finish()
        stored = read_contents(result.directory).stored
        assert (result.returncode, stored.check("thresholds").limits.results[0].holds) == (code, holds)
        assert stored.check("liveness").verdict == "valid"
        output = " ".join((result.stdout + result.stderr).split())
        _, *words = shlex.split(re.search("`(swarmproof mark .*?)`", output)[1])
        assert float(words[-1]) == pytest.approx(failover_s, abs=1)
        assert swarmproof(run, *words).returncode == 0
        assert swarmproof(run, "check", result.directory.path).returncode == EXPECTED[mode][0]


@pytest.mark.extended
def test_a_lasting_step_is_in_doubt_until_its_moment_is_marked(tmp_path):
    with game_day(tmp_path, "step") as (run, url):
        start(run, url)
        step_s = fail_over(run, url)
        result = run.finish()
        path = result.directory.path
        assert result.returncode == 2
        assert read_contents(result.directory).stored.check("thresholds").limits.results[0].holds is None
        for at_s, code in (step_s + 10, 2), (step_s - 0.5, 1):
            assert swarmproof(run, "mark", "failover", "--run", path, "--at", at_s).returncode == 0
            assert swarmproof(run, "check", path).returncode == code_of_export(run, path) == code
