"""`--engine` where users have no engine mode: said in a sentence, and not silently something else."""

import pytest

from tests.support.processes import ROOT
from tests.support.programs import LOCUST

DEADLINE_S = 60


@pytest.mark.extended
@pytest.mark.parametrize(
    ("scenario", "host", "why"),
    [
        ("websocket_tools", "ws://127.0.0.1:9", "WebSocketTools: leave it out"),
        ("raft_kv", "kv://127.0.0.1:9", "RaftKv: leave it out"),
        ("f00d", "tcp://127.0.0.1:9", "Device: it needs persistent connections; add --f00d-connections reuse"),
    ],
)
def test_engine_is_refused_where_no_user_has_one(scenario: str, host: str, why: str) -> None:
    arguments = ["-f", f"locustfiles/{scenario}.py", "--headless", "--engine"]
    arguments += ["-u", "1", "-t", "1s", "--host", host]
    done = LOCUST.run(*arguments, cwd=ROOT, timeout=DEADLINE_S)
    assert done.returncode == 1
    assert f"locust: error: --engine is not supported for {why}" in done.stderr + done.stdout
    assert "Traceback" not in done.stderr
