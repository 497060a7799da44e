"""A server that stops answering before the end of a run: no failure, and no reason to call it fast."""

from pathlib import Path

import pytest

from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run_directory import RUN_JSON
from tests.locustfiles.runs import run_locust
from tests.users.dishonest.tcp import Peer
from tests.users.line_server import SCENARIO, LineServer

ANSWERED = 200
USERS = 8


class TiringServer(LineServer):
    """Answers so many requests, and then none."""

    def on_data(self, peer: Peer) -> None:
        if self.requests < ANSWERED:
            super().on_data(peer)
        else:
            peer.received.clear()


@pytest.mark.extended
@pytest.mark.parametrize("options", [(), ("--depth", "2"), ("--stop-timeout", "1")])
def test_what_is_left_unanswered_is_told_with_the_time_it_waited(tmp_path: Path, options: tuple[str, ...]) -> None:
    with TiringServer() as server:
        host = f"tcp://127.0.0.1:{server.port}"
        result = run_locust(SCENARIO, tmp_path, "--host", host, *options, users=USERS, seconds=3)
    waiting = USERS * (2 if "--depth" in options else 1)
    unanswered = result.run.read_json(RUN_JSON)["load"]["unanswered"]
    assert unanswered["count"] == waiting
    assert 0.2 < unanswered["longest_s"] < 6
    store = LatencyStore.load(result.run)
    assert store.outcomes("line capitals")[1:] == (0, waiting, 0)
    assert store.summary("line capitals").max_us == unanswered["longest_s"] * 1e6
    assert store.summary("line capitals").p99_us > 200_000


@pytest.mark.extended
def test_replies_on_their_way_at_the_end_are_not_called_unanswered(tmp_path: Path) -> None:
    with LineServer() as server:
        result = run_locust(SCENARIO, tmp_path, "--host", f"tcp://127.0.0.1:{server.port}", users=USERS, seconds=1)
    assert result.run.read_json(RUN_JSON)["load"]["unanswered"]["count"] == 0
    assert LatencyStore.load(result.run).outcomes("line capitals")[1:3] == (0, 0)
