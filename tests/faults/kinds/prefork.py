"""A pre-forking service that logs what happens to it: `prefork.py NAME PORT [OPTION ...]`, in a shared folder."""

import os
import signal
import socket
import sys
import time
from pathlib import Path

NAME, PORT, *OPTIONS = sys.argv[1:]
WATCHED = {signal.SIGTERM, signal.SIGHUP, signal.SIGCHLD}


def note(event: str) -> None:
    with Path("events").open("a") as file:
        file.write(f"{NAME} {event}\n")


def fork_worker() -> None:
    parent = os.getpid()
    if os.fork():
        return
    listener.close()
    while os.getppid() == parent:
        if signal.sigtimedwait(WATCHED, 0.02):
            note("child-signalled")
    note("drained")
    os._exit(0)


if Path(f"broken-{NAME}").exists():
    sys.exit("cannot start")
signal.signal(signal.SIGUSR2, signal.SIG_IGN)
signal.pthread_sigmask(signal.SIG_BLOCK, WATCHED)
listener = socket.socket()
fork_worker()
fork_worker()
time.sleep(0.1)
note("ready")
listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
listener.bind(("127.0.0.1", int(PORT)))
listener.listen()
while True:
    number = signal.Signals(signal.sigwait(WATCHED))
    note(number.name)
    if number == signal.SIGCHLD:
        os.wait()
        if "fragile" in OPTIONS:
            sys.exit(1)
        if "careless" not in OPTIONS:
            fork_worker()
    elif number == signal.SIGTERM and "stubborn" not in OPTIONS:
        sys.exit(0)
