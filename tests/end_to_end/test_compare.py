"""`swarmproof compare` on real runs of a fast and a slow server."""

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from swarmproof.core.exit_codes import EXIT_THRESHOLD, EXIT_VALID
from tests.end_to_end.conclusions.servers import serve
from tests.support.programs import swarmproof
from tests.support.real_runs import real_run

SCENARIO = Path(__file__).with_name("conclusions") / "threshold_scenario.py"


@pytest.mark.further
def test_only_a_change_to_the_slower_server_fails(tmp_path: Path) -> None:
    def run(outcome: str, users: int) -> str:
        (folder := tmp_path / outcome).mkdir()
        with serve("threshold", outcome) as server:  # both serve about 25 pages a second
            result = real_run(
                folder, SCENARIO, "-H", server.url, users=users, rate=None, until=lambda: server.replies >= 400
            )
        assert result.returncode == EXIT_VALID
        return str(result.directory.path)

    with ThreadPoolExecutor() as pool:
        fast, slow = pool.map(run, ("valid", "invalid"), (1, 20))
    for before, after, code in ((slow, fast, EXIT_VALID), (fast, slow, EXIT_THRESHOLD)):
        done = swarmproof("compare", before, after, "--fail-if", "p50 > +10%", directory=tmp_path)
        assert done.returncode == code, done.stdout + done.stderr
