"""Runs in a container. Sends its name to its neighbours from its first moment, echoes, and reports what it sees."""

import collections
import contextlib
import json
import os
import socket
import socketserver
import struct
import sys
import threading
import time
from pathlib import Path

CONTROL, ECHO, BEACON = 7000, 7001, 7002
senders = collections.Counter()
connections = {}


def announce():
    routes = [int(line.split()[1], 16) for line in Path("/proc/net/route").read_text().splitlines()[1:]]
    nearby = [socket.inet_ntoa(struct.pack("I", net)[:3] + bytes([n])) for net in routes if net for n in (2, 3, 4)]
    sockets = {address: socket.socket(type=socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) for address in nearby}
    while True:
        for address, sender in sockets.items():
            with contextlib.suppress(OSError):
                sender.sendto(sys.argv[1].encode(), (address, BEACON))
        time.sleep(0.02)


def listen():
    while True:
        senders[udp.recv(9000).decode().strip()] += 1


def heard(name):
    return senders[name]


def send(host, text, count, size=0):
    address = socket.gethostbyname(host), BEACON
    for _ in range(count):
        udp.sendto(text.ljust(size).encode(), address)
        time.sleep(0.001)


def echo(host, size=1):
    """Seconds for a round trip on a connection that stays open, or the name of the error."""
    line, began = os.urandom(size).hex().encode() + b"\n", time.monotonic()
    try:
        connection = connections.pop(host, None) or socket.create_connection((host, ECHO), 40)
        connection.sendall(line)
        assert connection.makefile("rb").readline() == line
    except OSError as error:
        return type(error).__name__
    connections[host] = connection
    return time.monotonic() - began


def burn(seconds):
    """The share of a core that a busy loop gets."""
    used, began = time.process_time(), time.monotonic()
    while time.monotonic() - began < seconds:
        pass
    return (time.process_time() - used) / (time.monotonic() - began)


class Echo(socketserver.StreamRequestHandler):
    def handle(self):
        self.wfile.writelines(self.rfile)


class Control(socketserver.StreamRequestHandler):
    def handle(self):
        name, *arguments = json.loads(self.rfile.readline())
        self.wfile.write(json.dumps(globals()[name](*arguments)).encode())


if __name__ == "__main__":
    udp = socket.socket(type=socket.SOCK_DGRAM)
    udp.bind(("", BEACON))
    for job in announce, listen, socketserver.ThreadingTCPServer(("", ECHO), Echo).serve_forever:
        threading.Thread(target=job).start()
    socketserver.ThreadingTCPServer(("", CONTROL), Control).serve_forever()
