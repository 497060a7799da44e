"""Reads the workers' final reports. Locust waits only half a second, too short for many workers or large reports."""

import logging
import time
from typing import Any, Final

import gevent
import zmq
from locust.exception import RPCError
from locust.runners import STATE_MISSING

logger = logging.getLogger("swarmproof.fleet")

#: After this long without any message, the remaining workers are assumed not to report. A worker sends no heartbeats
#: while a blocking `on_stop` or a listener of `quitting` runs.
SILENCE_S: Final = 9.0
LOOK_EVERY_S: Final = 0.01
#: The limit for all final reports together, even if messages keep arriving.
WITHIN_S: Final = 60.0
#: The limit after a stop in the web UI. It is shorter than the supervisor's wait for the end of a test.
AFTER_STOP_WITHIN_S: Final = 20.0


class Outstanding:
    """The workers whose records of a test have not all arrived; for the web UI, where workers stop but do not quit."""

    def __init__(self) -> None:
        self._heard_at: dict[str, float] = {}

    def heard(self, worker: str, *, is_last: bool) -> None:
        """Note a report from `worker`. `is_last` means that it completes that worker's records."""
        if is_last:
            self._heard_at.pop(worker, None)
        else:
            self._heard_at[worker] = time.monotonic()

    def wait(self) -> set[str]:
        """Wait while any of them still reports; returns those whose records remain incomplete."""
        deadline = time.monotonic() + AFTER_STOP_WITHIN_S
        while self._heard_at and time.monotonic() < min(deadline, max(self._heard_at.values()) + SILENCE_S):
            gevent.sleep(LOOK_EVERY_S)
        return set(self._heard_at)


def wait_for_last_reports(runner: Any) -> set[str]:
    """Tell the workers to quit and process their remaining messages. Call it on a master that is quitting.

    Returns the ids of the workers that never confirmed. A worker that died in the last seconds of a run is noticed only
    here.
    """
    if len(runner.greenlet):  # stopped by a signal, so Locust has not told the workers to quit yet
        runner.quit()
    waited_for = {client.id for client in runner.clients.all if client.state != STATE_MISSING}
    silence_s = SILENCE_S + (runner.environment.stop_timeout or 0.0)
    deadline = time.monotonic() + WITHIN_S + silence_s
    heard = time.monotonic()
    while waited_for and (now := time.monotonic()) < deadline:
        # Poll first: Locust's reader was killed in a blocking read, which the socket still considers in progress.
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
        elif message.type == "exception" or message.type in runner.custom_messages:  # from on_stop or test_stop
            runner.handle_message(client_id, message)
    return waited_for
