"""Broken streams in engine mode. tests/users/dishonest has the wrong replies, for both kinds of users."""

from pathlib import Path

import pytest

from swarmproof.records.measurements import violations
from tests.locustfiles.runs import SHORT_TIMEOUT, LocustRun, run_locust
from tests.users.dishonest import envelope_server
from tests.users.dishonest.envelope_server import EnvelopeServer

QUOTA = 10


def run(server: EnvelopeServer, directory: Path, until: tuple[int, int], requests: int) -> LocustRun:
    """Until so many violations, failures and successful requests."""
    server.throttles = True
    command = ("--engine", "--host", f"tcp://127.0.0.1:{server.port}", *SHORT_TIMEOUT)
    return run_locust(
        "envelope", directory, *command, seconds=30, until=until, requests=requests, condition=server.is_settled
    )


@pytest.mark.further
def test_broken_streams_are_told_apart_and_the_users_reconnect(tmp_path: Path) -> None:
    kinds = (envelope_server.CLOSE_MID_FRAME, envelope_server.OVERSIZE, envelope_server.STUTTER)
    with EnvelopeServer(kinds, quota=QUOTA) as server:
        result = run(server, tmp_path, until=(2 * QUOTA, 3 * QUOTA), requests=1001)
    assert server.is_done
    assert result.violations == {violations.SHAPE: 2 * QUOTA}
    assert result.errors == {
        "connection closed inside a reply": QUOTA,
        "malformed reply: frame too large": QUOTA,
        "malformed reply: envelope payload too large": QUOTA,  # two headers, one inside the other
    }
    assert result.requests("echo") > 1000
    assert "Traceback" not in result.log
