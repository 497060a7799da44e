"""The server for line_scenario.py."""

from pathlib import Path

from tests.users.dishonest.tcp import MisbehavingServer, Peer

SCENARIO = str(Path(__file__).with_name("line_scenario.py"))

LOWER, TWICE, GARBAGE = "answer in lower case", "answer twice", "answer with something else"


class LineServer(MisbehavingServer):
    def on_data(self, peer: Peer) -> None:
        while b"\n" in peer.received:
            line, _, rest = bytes(peer.received).partition(b"\n")
            peer.received[:] = rest
            number, text = line.split(b" ", 1)
            kind = self.misdeed()
            reply = b"%s %s\n" % (number, text if kind == LOWER else text.upper())
            self.send(peer, b"what?\n" if kind == GARBAGE else reply * 2 if kind == TWICE else reply)
