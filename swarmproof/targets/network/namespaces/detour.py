"""The process that impairs packets. It needs no privileges: the hub passes it a packet socket.

Requests and replies are lines of JSON on a Unix socket. The process exits when that socket closes.
"""

import errno
import json
import mmap
import select
import socket
import struct
import sys
import time
from collections.abc import Iterator
from typing import Any

from swarmproof.targets.network.impairing import Impairer
from swarmproof.targets.network.packets import Impairment

READY = "detour ready"
DEVICE = "detour-end"
#: The address of every device but DEVICE, so the network needs no ARP and the kernel ignores what arrives at DEVICE.
MAC = bytes.fromhex("020000000001")
ETH_P_IP = 0x0800
SOL_PACKET, PACKET_RX_RING, PACKET_STATISTICS, PACKET_VERSION, TPACKET_V2 = 263, 5, 6, 10, 1
# A ring, because an ordinary user's receive buffer holds only a few hundred packets. A frame fits one MTU.
FRAME_BYTES, BLOCK_BYTES, RING_BYTES = 2048, 64 << 10, 16 << 20
FRAMES = RING_BYTES // FRAME_BYTES
# Packets read in a row, before those that are due are sent.
BATCH = 64
_FRAME_HEADER = struct.Struct("I4xI2xH")  # of tpacket2_hdr: status, captured length, offset of the IP header


class Detour:
    def __init__(self, wire: socket.socket) -> None:
        wire.setsockopt(SOL_PACKET, PACKET_VERSION, TPACKET_V2)
        layout = struct.pack("4I", BLOCK_BYTES, RING_BYTES // BLOCK_BYTES, FRAME_BYTES, FRAMES)
        wire.setsockopt(SOL_PACKET, PACKET_RX_RING, layout)
        self._wire = wire
        self._ring = mmap.mmap(wire.fileno(), RING_BYTES)
        self._offset = 0
        self._impairer = Impairer()

    def serve(self, control: socket.socket) -> None:
        with control.makefile("rb") as requests:
            while True:
                due_s = self._impairer.next_due_s()
                timeout_s = None if due_s is None else max(0.0, due_s - time.monotonic())
                if control not in select.select([self._wire, control], [], [], timeout_s)[0]:
                    self._carry(BATCH)
                elif line := requests.readline():
                    control.sendall(json.dumps(self._answer(**json.loads(line))).encode() + b"\n")
                else:
                    return

    def _answer(self, command: str, owner: int, routes: dict[str, list[Any]], seed: int) -> dict[str, Any]:
        self._carry(FRAMES)  # what was sent before the request falls under the old impairments
        self._impairer.note_overflow(struct.unpack("II", self._wire.getsockopt(SOL_PACKET, PACKET_STATISTICS, 8))[1])
        if command == "apply":
            self._impairer.apply(owner, {bytes.fromhex(pair): Impairment(*how) for pair, how in routes.items()}, seed)
        counts = self._impairer.counts(owner)
        if command == "withdraw":
            self._impairer.withdraw(owner, time.monotonic())
            self._carry(0)
        return {pair.hex(): count for pair, count in counts.items()}

    def _carry(self, limit: int) -> None:
        for packet in self._read(limit):
            self._impairer.receive(packet, time.monotonic())
        for packet in self._impairer.due(time.monotonic()):
            try:
                self._wire.sendto(packet, socket.MSG_DONTWAIT, (DEVICE, ETH_P_IP, 0, 0, MAC))
            except OSError as error:
                if error.errno not in (errno.EAGAIN, errno.ENOBUFS):
                    raise
                self._impairer.note_overflow(1)

    def _read(self, limit: int) -> Iterator[bytes]:
        for _ in range(limit):
            frame = self._offset
            status, size, start = _FRAME_HEADER.unpack_from(self._ring, frame)
            if not status & 1:  # TP_STATUS_USER
                return
            yield self._ring[frame + start : frame + start + size]
            self._ring[frame : frame + 4] = bytes(4)
            self._offset = (frame + FRAME_BYTES) % RING_BYTES


def main(name: str) -> None:
    """`name`: an abstract address, which exists in the hub's namespace only."""
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(f"\0{name}")
        listener.listen(1)
        sys.stdout.write(f"{READY}\n")
        sys.stdout.flush()
        control = listener.accept()[0]
    with control, socket.socket(fileno=socket.recv_fds(control, 1, 1)[1][0]) as wire:
        Detour(wire).serve(control)


if __name__ == "__main__":
    main(sys.argv[1])
