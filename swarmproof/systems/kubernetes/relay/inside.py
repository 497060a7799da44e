"""The program in the relay's pod, whose standard input and output are the tunnel."""

import json
import os
import signal
import socket
import sys
import time

from swarmproof.targets.kubernetes_api.multiplexer import (
    HEARTBEAT,
    HELLO,
    OPEN,
    PIECE_BYTES,
    SILENCE_S,
    Multiplexer,
    allow_connections,
)

_AGAIN_S = 0.05


def main() -> None:
    """The argument names the socket of the container's main process, which ends when this process does."""
    signal.alarm(SILENCE_S)
    allow_connections()
    with socket.socket(socket.AF_UNIX) as container:
        while container.connect_ex("\0" + sys.argv[1]):
            time.sleep(_AGAIN_S)
        _serve(Multiplexer(_write, 0))


def _serve(tunnel: Multiplexer) -> None:
    tunnel.send(HELLO)
    while True:
        if not tunnel.step(SILENCE_S):
            continue
        if not (data := os.read(0, PIECE_BYTES)):
            return
        signal.alarm(SILENCE_S)
        for kind, number, payload in tunnel.receive(data):
            if kind == HEARTBEAT:
                tunnel.send(kind, number)
            elif kind == OPEN:
                tunnel.connect(number, *json.loads(payload))


def _write(data: bytes) -> None:
    while data:
        data = data[os.write(1, data) :]
