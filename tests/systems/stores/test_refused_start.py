"""In the web UI, a preflight that does not pass starts no user."""

import pytest

from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.real_runs import RealRun

SCRIPT = """
from pathlib import Path
from swarmproof.users.store import by_scheme

class Client(by_scheme.SchemeStoreUser):
    @classmethod
    def housekeeper(cls, environment, host, mark):
        if Path("broken").exists():
            raise RuntimeError("no-such-certificate")
        return super().housekeeper(environment, host, mark)
"""


@pytest.mark.further
def test_an_unreachable_cluster_and_an_exception_are_shown_and_start_nothing(tmp_path):
    (tmp_path / "client.py").write_text(SCRIPT)
    address = f"127.0.0.1:{free_ports(1)[0]}"
    with RealRun(tmp_path) as run:
        run.start("client.py", command="locust", web=True)
        for cause in (address, "no-such-certificate"):
            run.swarm(2, host=f"redis://{address}")
            run.wait_for(lambda: cause in run.request("swarmproof/live")["problem"])  # noqa: B023
            run.wait_for(lambda: run.request("stats/requests")["state"] != "spawning")
            assert run.request("stats/requests")["user_count"] == 0
            assert not (tmp_path / "runs").exists()
            (tmp_path / "broken").touch()
