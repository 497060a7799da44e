"""Reads the workers' final reports. Locust waits only half a second, too short for many workers or large reports."""

import logging
import time
from typing import Any, Final

import gevent
import zmq
from locust.exception import RPCError
from locust.runners import STATE_MISSING

logger = logging.getLogger("swarmproof.fleet")

#: Nothing for so long, and whoever is still to report does not.
SILENCE_S: Final = 3.0
LOOK_EVERY_S: Final = 0.01
#: Together, however much comes.
WITHIN_S: Final = 60.0
#: Less than the supervisor waits for the end of a test.
AFTER_STOP_WITHIN_S: Final = 20.0


class Outstanding:
    """The workers whose records of a test have not all arrived; for the web UI, where workers stop but do not quit."""

    def __init__(self) -> None:
        self._heard_at: dict[str, float] = {}

    def heard(self, worker: str, *, is_last: bool) -> None:
        if is_last:
            self._heard_at.pop(worker, None)
        else:
            self._heard_at[worker] = time.monotonic()

    def wait(self) -> set[str]:
        """Wait while any of them still reports; returns those whose records remain incomplete."""
        deadline = time.monotonic() + AFTER_STOP_WITHIN_S
        while self._heard_at and time.monotonic() < min(deadline, max(self._heard_at.values()) + 3 * SILENCE_S):
            gevent.sleep(LOOK_EVERY_S)
        return set(self._heard_at)


def wait_for_last_reports(runner: Any) -> set[str]:
    """To be called on a master when it quits: tell the workers, and hear what they still have to say.

    Gives the ids of those that said nothing more: one that died in the last seconds of a run is noticed only here.
    """
    if len(runner.greenlet):  # not headless to its end, but stopped by a signal: nobody has told the workers yet
        runner.quit()
    waited_for = {client.id for client in runner.clients.all if client.state != STATE_MISSING}
    silence_s = SILENCE_S + (runner.environment.stop_timeout or 0.0)
    deadline = time.monotonic() + WITHIN_S + silence_s
    heard = time.monotonic()
    while waited_for and (now := time.monotonic()) < deadline:
        # Not a read that waits: the master's own reader was stopped in one, and its socket takes that for going on.
        if not runner.server.socket.get(zmq.EVENTS) & zmq.POLLIN:
            if now - heard > silence_s:
                logger.warning("%d workers did not send a final report", len(waited_for))
                break
            gevent.sleep(LOOK_EVERY_S)
            continue
        heard = now
        try:
            client_id, message = runner.server.recv_from_client()
        except RPCError as error:
            logger.warning("cannot read a final report: %s", error)
            continue
        if message.type == "stats":
            runner.environment.events.worker_report.fire(client_id=client_id, data=message.data)
        elif message.type == "quit":
            waited_for.discard(client_id)
    return waited_for
