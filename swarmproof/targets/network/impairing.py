"""Applies impairments to IPv4 packets. No sockets or clocks, and only the standard library.

After a long cut, TCP waits about as long again before it retransmits. So the last dropped segments of each connection
are delivered when the cut ends, as if they had been delayed, and their acknowledgement ends the backoff.
"""

import random
import struct
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from swarmproof.targets.network.packets import Impairment, PacketCounts

ICMP, TCP, UDP = 1, 6, 17
FIN, SYN, RST, ACK = 0x01, 0x02, 0x04, 0x10
HEADER_BYTES = 20  # the minimum, of both IP and TCP
# For all delayed packets together, including what Python needs for each.
MAX_QUEUE_BYTES = 64 << 20
ENTRY_BYTES = 128
# Dropped segments that are kept for the heal: two per direction of a connection, of at most one MTU.
MAX_KEPT_SEGMENTS = 32_768

#: The source and destination address, as the eight bytes of the IP header.
Pair = bytes


class _Layer(NamedTuple):
    impairment: Impairment
    rng: random.Random
    counts: Counter[str]


class _Segment(NamedTuple):
    ports: bytes
    seq: int
    ack: int
    flags: int
    length: int  # in sequence numbers, so SYN and FIN count


class Impairer:
    """Takes packets with `receive`, and returns those to send with `due`. Refusals are addressed to the sender."""

    def __init__(self) -> None:
        self._layers: defaultdict[Pair, dict[int, _Layer]] = defaultdict(dict)
        self._queues: defaultdict[Pair, deque[tuple[float, bytes]]] = defaultdict(deque)
        self._queued_bytes = 0
        self._ready: deque[bytes] = deque()
        self._kept: OrderedDict[tuple[Pair, bytes, bool], bytes] = OrderedDict()

    def apply(self, owner: int, impairments: Mapping[Pair, Impairment], seed: int = 0) -> None:
        rng = random.Random(seed)
        for pair, impairment in impairments.items():
            self._layers[pair][owner] = _Layer(impairment, rng, Counter())

    def counts(self, owner: int) -> dict[Pair, PacketCounts]:
        return {pair: PacketCounts(**layers[owner].counts) for pair, layers in self._layers.items() if owner in layers}

    def withdraw(self, owner: int, now_s: float) -> dict[Pair, PacketCounts]:
        """Returns the final counts. Call `due` afterwards."""
        counts = self.counts(owner)
        removed = {pair: self._layers[pair].pop(owner).impairment for pair in counts}
        for pair in removed.keys() & self._queues.keys():
            latest_s = now_s + sum(one.delay_s + one.jitter_s for one in self._impairments(pair))
            self._queues[pair] = deque((min(due_s, latest_s), packet) for due_s, packet in self._queues[pair])
        for key in [key for key in self._kept if key[0] in removed]:
            remaining = self._impairments(key[0])
            if removed[key[0]].aborts:
                self._abort(self._kept.pop(key))
            elif not any(one.loss >= 1 or one.reject for one in remaining):
                self._enqueue(self._kept.pop(key), now_s + sum(one.delay_s for one in remaining))
        return counts

    def receive(self, packet: bytes, now_s: float) -> None:
        layers = self._layers.get(packet[12:20], {}).values()
        dropping = [layer for layer in layers if layer.rng.random() < layer.impairment.loss]
        rejecting = [layer for layer in layers if layer.impairment.reject]
        for layer in dropping:
            layer.counts["dropped"] += 1
        if rejecting:
            answer = refusal(packet)
            self._ready.extend([answer] if answer else [])
            for layer in rejecting:
                layer.counts["rejected" if answer else "dropped"] += 1
        elif dropping:
            self._keep(packet)
        else:
            delays = [max(0.0, one.delay_s + rng.uniform(-one.jitter_s, one.jitter_s)) for one, rng, _ in layers]
            fits = self._enqueue(packet, now_s + sum(delays))
            for layer, delay_s in zip(layers, delays, strict=True):
                layer.counts["overflowed" if not fits else "delayed" if delay_s else "passed"] += 1

    def note_overflow(self, packets: int) -> None:
        """Count packets that were lost before `receive`. Their route is unknown, so they count once for each owner."""
        for layer in {owner: layer for layers in self._layers.values() for owner, layer in layers.items()}.values():
            layer.counts["overflowed"] += packets

    def due(self, now_s: float) -> Iterator[bytes]:
        while self._ready:
            yield self._ready.popleft()
        for pair, queue in list(self._queues.items()):
            while queue and queue[0][0] <= now_s:
                packet = queue.popleft()[1]
                self._queued_bytes -= len(packet) + ENTRY_BYTES
                yield packet
            if not queue:
                del self._queues[pair]

    def next_due_s(self) -> float | None:
        """When to call `due` again; None if nothing is queued."""
        return min((queue[0][0] for queue in self._queues.values()), default=None)

    def _impairments(self, pair: Pair) -> list[Impairment]:
        return [layer.impairment for layer in self._layers[pair].values()]

    def _enqueue(self, packet: bytes, due_s: float) -> bool:
        if self._queued_bytes + len(packet) + ENTRY_BYTES > MAX_QUEUE_BYTES:
            self._keep(packet)
            return False
        self._queued_bytes += len(packet) + ENTRY_BYTES
        self._queues[packet[12:20]].append((due_s, packet))
        return True

    def _keep(self, packet: bytes) -> None:
        """Data and bare acknowledgements are kept apart: in a one-way cut, each ends the backoff of one side."""
        if segment := _segment(packet):
            # A reset replaces the data, which its sender would never retransmit.
            key = packet[12:20], segment.ports, bool(segment.length or segment.flags & RST)
            self._kept[key] = packet
            self._kept.move_to_end(key)
            if len(self._kept) > MAX_KEPT_SEGMENTS:
                self._kept.popitem(last=False)

    def _abort(self, packet: bytes) -> None:
        """Reset the sender's socket. The peer answers a segment outside its window, and is reset in turn."""
        if answer := refusal(packet):
            self._ready.appendleft(answer)
        if segment := _segment(packet):
            probe = _tcp(packet[12:20], segment.ports, segment.seq - (1 << 30), segment.ack, ACK)
            if any(one.loss >= 1 for one in self._impairments(packet[12:20])):
                self._keep(probe)
            else:
                self._ready.append(probe)


def refusal(packet: bytes) -> bytes | None:
    """What a closed port answers: a TCP reset (RFC 9293, 3.10.7.1), ICMP port unreachable, or nothing."""
    back = packet[16:20] + packet[12:16]
    if (segment := _segment(packet)) and not segment.flags & RST:
        ports = segment.ports[2:] + segment.ports[:2]
        if segment.flags & ACK:
            return _tcp(back, ports, segment.ack, 0, RST)
        return _tcp(back, ports, 0, segment.seq + segment.length, RST | ACK)
    if len(datagram := _payload(packet, UDP)) >= 8:
        kind, quoted = b"\3\3", bytes(4) + packet[: len(packet) - len(datagram) + 8]
        return _ip(back, ICMP, kind + _checksum(kind + quoted) + quoted)
    return None


def _payload(packet: bytes, protocol: int) -> bytes:
    """Empty for another protocol, and for fragments after the first."""
    if len(packet) < HEADER_BYTES or packet[9] != protocol or packet[6] & 0x1F or packet[7]:
        return b""
    return packet[(packet[0] & 0x0F) * 4 :]


def _segment(packet: bytes) -> _Segment | None:
    payload = _payload(packet, TCP)
    if len(payload) < HEADER_BYTES:
        return None
    ports, seq, ack, offset, flags = struct.unpack_from("!4sIIBB", payload)
    return _Segment(ports, seq, ack, flags, len(payload) - (offset >> 4) * 4 + bool(flags & (SYN | FIN)))


def _tcp(pair: Pair, ports: bytes, seq: int, ack: int, flags: int) -> bytes:
    head = struct.pack("!4sIIBB2x", ports, seq % (1 << 32), ack % (1 << 32), HEADER_BYTES // 4 << 4, flags)
    return _ip(pair, TCP, head + _checksum(pair + struct.pack("!HH", TCP, HEADER_BYTES) + head) + bytes(2))


def _ip(pair: Pair, protocol: int, payload: bytes) -> bytes:
    head = struct.pack("!BxH4xBB", 0x45, HEADER_BYTES + len(payload), 64, protocol)
    return head + _checksum(head + pair) + pair + payload


def _checksum(words: bytes) -> bytes:
    """The one's complement sum of 16-bit words equals their value modulo 0xFFFF."""
    return struct.pack("!H", -int.from_bytes(words, "big") % 0xFFFF)
