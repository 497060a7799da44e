"""`swarmproof compare` on real runs of a fast and a slow server."""

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from swarmproof import run_plan
from swarmproof.core.exit_codes import EXIT_THRESHOLD, EXIT_VALID
from tests.end_to_end.conclusions.servers import serve
from tests.support.leftovers import swarmproof

SCENARIO = Path(__file__).with_name("conclusions") / "threshold_scenario.py"


@pytest.mark.further
def test_only_a_change_to_the_slower_server_fails(tmp_path: Path) -> None:
    def run(outcome: str, users: int) -> str:
        with serve("threshold", outcome) as server:
            load = {"users": users, "spawn_rate": 100, "run_time": "15s"}
            result = run_plan(SCENARIO, host=server.url, out=tmp_path / outcome, **load)
        assert result.exit_code == EXIT_VALID, result.output
        return str(result.directory)

    with ThreadPoolExecutor() as pool:
        fast, slow = pool.map(run, ("valid", "invalid"), (1, 20))
    for before, after, code in ((slow, fast, EXIT_VALID), (fast, slow, EXIT_THRESHOLD)):
        done = swarmproof("compare", before, after, "--fail-if", "p50 > +10%", directory=tmp_path)
        assert done.returncode == code, done.stdout + done.stderr
