"""The sidecar's main loop: impairs the packets that its container receives. Standard library only.

Each line of input is the whole wanted `Settings` as JSON, and is answered with a line of `Counts`. The end of the
input removes all impairments.
"""

import json
import select
import socket
import sys
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, TypedDict

from swarmproof.systems.compose.network.tap import Tap
from swarmproof.targets.network.impairing import Impairer
from swarmproof.targets.network.interception import marked
from swarmproof.targets.network.packets import Impairment, PacketCounts, total

_BATCH = 256
#: The owner, the sending container, and the fields of `PacketCounts`.
Counts = list[tuple[int, str, Sequence[int]]]


class Settings(TypedDict):
    #: The owner, the sending container, the seed, and the fields of `Impairment`.
    rules: list[tuple[int, str, int, Sequence[Any]]]
    #: The container that has each address; "" for a gateway.
    names: Mapping[str, str]
    #: Subnets in which all other addresses are blocked.
    closed: Sequence[str]


NO_FAULTS = Settings(rules=[], names={}, closed=())


class _Peer:
    """One address of another container, for as long as that container has it."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.impairer = Impairer()
        self.impairments: dict[int, Impairment] = {}

    @property
    def is_cut(self) -> bool:
        return any(one.loss >= 1 or one.reject for one in self.impairments.values())


class Agent:
    def __init__(self, addresses: Sequence[str]) -> None:
        self._own = [socket.inet_aton(address) for address in addresses]
        self._taps = {tap.socket.fileno(): tap for tap in map(Tap, addresses)}
        self._output = socket.socket(socket.AF_INET, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.IPPROTO_RAW)
        self._peers: dict[str, _Peer] = {}
        self._settings = NO_FAULTS
        self._reported: dict[tuple[str, int], PacketCounts] = {}

    def configure(self, settings: Settings) -> Counts:
        """Returns the packets since the previous call."""
        counts = self._new_counts()
        if settings != self._settings:
            self._settings = settings
            self._update_peers(settings)
            self._send_due()  # what was delayed goes before what no longer is
            sources = [address for address, peer in self._peers.items() if peer.impairments]
            cut = [address for address in sources if self._peers[address].is_cut]
            for tap in self._taps.values():
                tap.divert(sources, cut, settings["closed"], settings["names"])
        return counts

    def forward_until_readable(self, descriptor: int) -> None:
        ready: list[int] = []
        while descriptor not in ready:
            due = [at_s for peer in self._peers.values() if (at_s := peer.impairer.next_due_s()) is not None]
            timeout_s = max(0.0, min(due) - time.monotonic()) if due else None
            ready = select.select([descriptor, *self._taps], [], [], timeout_s)[0]
            for number in self._taps.keys() & ready:
                try:
                    self._receive(self._taps[number])
                except OSError:  # the container has stopped; its counts are still wanted
                    del self._taps[number]
            self._send_due()

    def _update_peers(self, settings: Settings) -> None:
        before, self._peers = self._peers, {}
        for address, name in settings["names"].items():
            peer = before[address] if address in before and before[address].name == name else _Peer(name)
            self._peers[address] = peer
            wanted = {owner: (seed, fields) for owner, source, seed, fields in settings["rules"] if source == name}
            for owner in wanted.keys() - peer.impairments.keys():
                seed, fields = wanted[owner]
                impairment = peer.impairments[owner] = Impairment(*fields)
                peer.impairer.apply(owner, {socket.inet_aton(address) + own: impairment for own in self._own}, seed)
                self._reported[address, owner] = PacketCounts()
            for owner in peer.impairments.keys() - wanted.keys():
                peer.impairer.withdraw(owner, time.monotonic())
                del peer.impairments[owner], self._reported[address, owner]

    def _new_counts(self) -> Counts:
        overflow = sum(tap.overflow() for tap in self._taps.values())
        counts: Counts = []
        for address, peer in self._peers.items():
            for owner in peer.impairments:
                now = total(peer.impairer.counts(owner).values())
                counts.append(
                    (owner, peer.name, [a - b for a, b in zip(now, self._reported[address, owner], strict=True)])
                )
                self._reported[address, owner] = now
        once_per_owner = {owner: name for owner, name, _ in counts}
        counts.extend((owner, name, PacketCounts(overflowed=overflow)) for owner, name in once_per_owner.items())
        return counts

    def _receive(self, tap: Tap) -> None:
        for _ in range(_BATCH):
            if (packet := tap.read()) is None:
                return
            peer = self._peers.get(socket.inet_ntoa(packet[12:16]))
            if peer is not None and (packet[16:20] in self._own or not peer.is_cut):
                peer.impairer.receive(packet, time.monotonic())

    def _send_due(self) -> None:
        """Packets for the container itself go through its loopback device, and so are not taken again."""
        for peer in self._peers.values():
            for packet in peer.impairer.due(time.monotonic()):
                destination = socket.inet_ntoa(packet[16:20])
                with suppress(OSError):
                    self._output.sendto(marked(packet) if packet[12:16] in self._own else packet, (destination, 0))


def main() -> None:
    agent, requests = Agent(sys.argv[1:]), sys.stdin.buffer
    counts: Counts = []
    try:
        while True:
            sys.stdout.write(json.dumps(counts) + "\n")
            sys.stdout.flush()
            agent.forward_until_readable(requests.fileno())
            if not (line := requests.readline()):
                return
            counts = agent.configure(json.loads(line))
    finally:
        agent.configure(NO_FAULTS)
