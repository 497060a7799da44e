"""Who insists on the kernel's word when replies came hears whether it was given."""

import socket
from pathlib import Path

import pytest

from swarmproof.report.topics.generator import generator_lines
from tests.locustfiles.runs import run_locust
from tests.support.processes import ServerProcess

WITHOUT = str(Path(__file__).parents[3] / "users/no_kernel_times_scenario.py")


@pytest.mark.extended
@pytest.mark.skipif(not hasattr(socket, "CMSG_SPACE"), reason="no kernel here gives such times")
@pytest.mark.parametrize(("scenario", "given"), [("envelope", True), (WITHOUT, False)], ids=["given", "not given"])
def test_it_is_told_whether_the_kernel_gave_them(tmp_path: Path, scenario: str, given: bool) -> None:
    with ServerProcess("envelope") as server:
        host = f"tcp://127.0.0.1:{server.port}"
        result = run_locust(scenario, tmp_path, "--host", host, "--receive-times", "kernel", users=1, seconds=1)
    assert result.exit_code == 0, result.log
    load = result.run.read_json("run.json")["load"]
    assert load["kernel_times"] is given
    assert ("--receive-times" in "\n".join(generator_lines(load))) is not given
