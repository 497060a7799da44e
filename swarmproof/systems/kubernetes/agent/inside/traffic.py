"""Impairs the packets that the pod sends and receives. The pod's address is the first argument.

A request is the list of all `Rule`s that are wanted, and is answered with the `Counts` since the previous one.
Packets are marked when they are sent on, so that the agent at their destination does not impair them again.
"""

import errno
import select
import socket
import struct
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Any

from swarmproof.systems.kubernetes.agent.inside.lease import serve
from swarmproof.systems.kubernetes.agent.inside.netfilter import PacketQueue
from swarmproof.targets.network.impairing import Impairer
from swarmproof.targets.network.interception import marked
from swarmproof.targets.network.packets import Impairment, PacketCounts, total

#: A number that identifies it, the source and destination address, the seed, and the fields of `Impairment`.
Rule = tuple[int, str, str, int, Sequence[Any]]
#: The number of a rule, and the fields of `PacketCounts`. Rules without new packets are left out.
Counts = list[tuple[int, Sequence[int]]]
_BATCH = 256
#: Fits the MTU of any pod network, and is a multiple of 8.
_FRAGMENT_BYTES = 1024
_MORE_FRAGMENTS = 0x2000


class Traffic:
    def __init__(self) -> None:
        self._address = sys.argv[1]
        self._output = socket.socket(socket.AF_INET, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.IPPROTO_RAW)
        self._queue = PacketQueue()
        self._impairer = Impairer()
        self._reported: dict[int, PacketCounts] = {}

    def answer(self, request: Sequence[Rule]) -> Counts:
        counts = self._new_counts()
        rules = {rule[0]: rule for rule in request}
        if rules.keys() != self._reported.keys():
            for number in rules.keys() - self._reported.keys():
                _, source, destination, seed, fields = rules[number]
                pair = socket.inet_aton(source) + socket.inet_aton(destination)
                self._impairer.apply(number, {pair: Impairment(*fields)}, seed)
                self._reported[number] = PacketCounts()
            for number in self._reported.keys() - rules.keys():
                self._impairer.withdraw(number, time.monotonic())
                del self._reported[number]
            self._send_due()  # what was delayed goes before what no longer is
            own = {self._address}
            self._queue.divert({rule[1] for rule in request} - own, {rule[2] for rule in request} - own)
        return counts

    def work_until_readable(self, descriptor: int, deadline_s: float) -> bool:
        while time.monotonic() < deadline_s:
            wake_s = min(self._impairer.next_due_s() or deadline_s, deadline_s)
            watched = [descriptor, self._queue.socket.fileno()]
            ready = select.select(watched, [], [], max(wake_s - time.monotonic(), 0))[0]
            self._forward()
            if descriptor in ready:
                return True
        return False

    def undo(self) -> None:
        self.answer([])
        self._forward()

    def _new_counts(self) -> Counts:
        counts: Counts = []
        for number, before in self._reported.items():
            now = self._reported[number] = total(self._impairer.counts(number).values())
            if now != before:
                counts.append((number, [a - b for a, b in zip(now, before, strict=True)]))
        if self._queue.overflow and self._reported:  # their route is unknown
            counts.append((min(self._reported), PacketCounts(overflowed=self._queue.overflow)))
        self._queue.overflow = 0
        return counts

    def _forward(self) -> None:
        for packet in self._queue.take(_BATCH):
            self._impairer.receive(packet, time.monotonic())
        self._send_due()

    def _send_due(self) -> None:
        for packet in map(marked, self._impairer.due(time.monotonic())):
            destination = socket.inet_ntoa(packet[16:20]), 0
            try:
                self._output.sendto(packet, destination)
            except OSError as error:
                for fragment in _fragments(packet) if error.errno == errno.EMSGSIZE else ():
                    with suppress(OSError):
                        self._output.sendto(fragment, destination)


def _fragments(packet: bytes) -> Iterator[bytes]:
    """A datagram is taken before the kernel fragments it, and a raw socket does not do that."""
    start = (packet[0] & 15) * 4
    for at in range(start, len(packet), _FRAGMENT_BYTES):
        more = _MORE_FRAGMENTS if at + _FRAGMENT_BYTES < len(packet) else 0
        header = packet[:6] + struct.pack("!H", more | (at - start) // 8) + packet[8:start]
        yield header + packet[at : at + _FRAGMENT_BYTES]


def main() -> None:
    serve(Traffic)
