"""A slow server, and the records of an open load on it."""

import time
from typing import Any

from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run_directory import RunDirectory
from tests.users.dishonest.envelope_server import EnvelopeServer, pack, take_messages
from tests.users.dishonest.tcp import Peer


class SlowServer(EnvelopeServer):
    """Takes half a second over every message, one after the other."""

    def on_data(self, peer: Peer) -> None:
        for message in take_messages(peer.received):
            time.sleep(0.5)
            self.send(peer, pack(message))


def load_of(run: RunDirectory) -> dict[str, Any]:
    load: dict[str, Any] = run.read_json("run.json")["load"]
    return load


def ended(run: RunDirectory) -> int:
    """Requests that ended, well or not, or were stopped: connecting is none."""
    store = LatencyStore.load(run)
    return sum(sum(store.outcomes(name)) for name in store.operations() if not name.endswith(" connect"))
