"""An envelope server that says that it is busy."""

import math

from tests.users.dishonest.envelope_server import EnvelopeServer, pack, take_messages
from tests.users.dishonest.tcp import Peer

BUSY = "busy"
ERROR = 2


class BusyServer(EnvelopeServer):
    """Answers `busy` often times in a row with ERROR "server busy"."""

    most_in_a_row = math.inf

    def on_data(self, peer: Peer) -> None:
        for message in take_messages(peer.received):
            refusals = peer.state.get("refusals", 0)
            busy = refusals < self.most_in_a_row and self.misdeed() == BUSY
            peer.state["refusals"] = refusals + 1 if busy else 0
            self.send(peer, pack((1, ERROR, message[2], 0, b"server busy") if busy else message))
