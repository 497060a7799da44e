"""The plan of examples/chat."""

import shutil
from pathlib import Path

import pytest

from swarmproof import run_plan

PLAN = Path(__file__).parents[2] / "examples/chat/plan.toml"


@pytest.mark.slow
@pytest.mark.extended
def test_the_restart_cuts_answers_and_the_limits_hold(tmp_path: Path) -> None:
    result = run_plan(PLAN, out=tmp_path)
    assert result.exit_code == 0, result.output
    first_s, gap_s, tokens_per_s, recovery_s, _ = (
        one["measured"] for one in result.checks["thresholds"].evidence["results"]
    )
    # The server sleeps for 0.2 to 0.4 s before the first token, and for 10 to 30 ms after each.
    assert (first_s > 0.3, gap_s > 0.025, tokens_per_s < 55, recovery_s > 0) == (True,) * 4
    assert "response cut short" in {one["kind"] for one in result.observations}


@pytest.mark.slow
@pytest.mark.extended
def test_late_first_tokens_and_empty_answers_miss_the_limits(tmp_path: Path) -> None:
    server = shutil.copytree(PLAN.parent, tmp_path / "chat") / "server.py"
    late = server.read_text().replace("random.uniform(0.2, 0.4)", "1.5")
    server.write_text(late.replace("range(random.randint(", "range(random.randrange(2) * random.randint("))
    result = run_plan(server.with_name(PLAN.name), out=tmp_path / "runs")
    first_token, *_, failures = result.checks["thresholds"].evidence["results"]
    assert (first_token["holds"], failures["holds"]) == (False, False), result.output
    assert first_token["measured"] >= 1.5
