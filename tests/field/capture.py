"""What an application was sent and what it answered, from the packets on the loopback of the case's namespace.

Access logs lack the bodies, and lose their end in a kill. A proxy would change what clients see of that kill.
Every client here waits for its reply, so an exchange ends when the client sends again.
"""

import socket
import struct
from dataclasses import dataclass

from tests.field.marking.sitecustomize import USER_MARK

#: Linux's constants that the socket module lacks.
_ETH_P_IP, _SO_RCVBUFFORCE, _SOL_PACKET, _PACKET_STATISTICS = 0x0800, 33, 263, 6
_FIN, _SYN, _RST = 1, 2, 4
#: Holds all packets of a run, however late they are read.
_BUFFER_BYTES = 256 << 20
_MAX_PACKET_BYTES = 1 << 17


@dataclass
class Exchange:
    request: bytes = b""
    reply: bytes = b""
    #: Whether Locust's HTTP client sent it.
    is_marked: bool = False
    #: The next one on its connection.
    successor: Exchange | None = None


class Capture:
    def __init__(self, port: int) -> None:
        self.exchanges: list[Exchange] = []
        self._port = port
        self._socket = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)
        self._socket.setsockopt(socket.SOL_SOCKET, _SO_RCVBUFFORCE, _BUFFER_BYTES)
        self._socket.bind(("lo", _ETH_P_IP))
        #: By the client's port, its latest exchange; by both ports, the next sequence number.
        self._latest: dict[int, Exchange] = {}
        self._expected: dict[tuple[int, int], int] = {}

    def newly_answered(self) -> list[Exchange]:
        """Read all packets that wait, and return the exchanges whose replies have begun in them."""
        found = []
        while True:
            try:
                packet = self._socket.recv(_MAX_PACKET_BYTES, socket.MSG_DONTWAIT)
            except BlockingIOError:
                return found
            if packet[9] == socket.IPPROTO_TCP and (answered := self._add(packet)):
                found.append(answered)

    def close(self) -> None:
        with self._socket:
            _, dropped = struct.unpack("II", self._socket.getsockopt(_SOL_PACKET, _PACKET_STATISTICS, 8))
        assert not dropped, f"the capture lacks {dropped} packets"

    def _add(self, packet: bytes) -> Exchange | None:
        segment = packet[(packet[0] & 15) * 4 :]
        source, destination, sequence, _, offset, flags = struct.unpack_from("!HHIIBB", segment)
        if self._port not in (source, destination):
            return None
        if flags & _SYN:
            self._expected[source, destination] = sequence + 1
        if flags & (_SYN | _FIN | _RST):  # a reply to a client that has left acknowledges nothing
            self._latest.pop(source, None)
        data = segment[(offset >> 4) * 4 :]
        repeated = (self._expected.get((source, destination), sequence) - sequence) % 2**32
        if repeated >= len(data):
            return None
        self._expected[source, destination] = sequence + len(data)
        data = data[repeated:]
        if source == self._port:
            if exchange := self._latest.get(destination):
                exchange.reply += data
                return exchange if exchange.reply == data else None
        elif (latest := self._latest.get(source)) and not latest.reply:
            latest.request += data
        else:
            self._latest[source] = Exchange(data, is_marked=packet[1] == USER_MARK)
            if latest:
                latest.successor = self._latest[source]
            self.exchanges.append(self._latest[source])
        return None
