"""Reads the workers' final reports. Locust waits only half a second, too short for many workers or large reports."""

import logging
import time
from collections.abc import Callable
from typing import Final

import gevent
from locust.exception import RPCError
from locust.runners import STATE_MISSING, MasterRunner

from swarmproof.load.locust_adapter.channel.sockets import has_message
from swarmproof.records.step_progress import StallTimer
from swarmproof.records.steps import advance

logger = logging.getLogger("swarmproof.fleet")

#: After this long without any message, the remaining workers are assumed not to report. A worker sends no heartbeats
#: while a blocking `on_stop` or a listener of `quitting` runs.
SILENCE_S: Final = 9.0
LOOK_EVERY_S: Final = 0.01
_RECEIVING: Final = "receiving the workers' records"


class Outstanding:
    """The workers whose records of a test have not all arrived."""

    def __init__(self) -> None:
        self._heard_at: dict[str, float] = {}
        #: Restarted by each part of a backlog. Other messages do not count: a worker that never stops sends them too.
        self.progress = StallTimer()

    def heard(self, worker: str, *, is_last: bool) -> None:
        """Note a report from `worker`. `is_last` means that it completes that worker's records."""
        if is_last:
            self._heard_at.pop(worker, None)
        else:
            self._heard_at[worker] = time.monotonic()

    def is_reporting(self, worker: str) -> bool:
        """Whether `worker` has more to send, and has reported recently."""
        return worker in self._heard_at and time.monotonic() <= self._heard_at[worker] + SILENCE_S

    def wait(self, awaits_return: Callable[[], bool] = bool) -> set[str]:
        """Wait while any of them still reports or can return; returns those whose records remain incomplete."""
        self.progress.restart()
        while self._heard_at:
            if self.progress.has_expired or not (any(map(self.is_reporting, self._heard_at)) or awaits_return()):
                logger.warning("%d workers did not send a final report", len(self._heard_at))
                break
            advance(_RECEIVING)
            gevent.sleep(LOOK_EVERY_S)
        return set(self._heard_at)


def wait_for_last_reports(
    runner: MasterRunner,
    progress: StallTimer | None = None,
    expects_more: Callable[[], bool] = bool,
    awaits_return: Callable[[], bool] = bool,
) -> set[str]:
    """Tell the workers to quit and process their remaining messages. Call it on a master that is quitting.

    Returns the ids of the workers that never confirmed. A worker that died in the last seconds of a run is noticed only
    here. The caller restarts `progress` while a backlog of records arrives. `expects_more` returns whether a worker
    that has already confirmed still has records to send, and `awaits_return` whether a silent one may be cut off.
    """
    if len(runner.greenlet):  # stopped by a signal, so Locust has not told the workers to quit yet
        runner.quit()
    waited_for = {client.id for client in runner.clients.all if client.state != STATE_MISSING}
    silence_s = SILENCE_S + (runner.environment.stop_timeout or 0.0)
    progress = progress or StallTimer()
    progress.limit_s += silence_s
    progress.restart()
    heard = time.monotonic()
    while (waited_for or expects_more() or awaits_return()) and not progress.has_expired:
        advance(_RECEIVING)
        # Poll first: Locust's reader was killed in a blocking read, which the socket still considers in progress.
        if not has_message(runner.server):
            if time.monotonic() - heard > silence_s and not awaits_return():
                break
            gevent.sleep(LOOK_EVERY_S)
            continue
        heard = time.monotonic()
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
    if waited_for:
        logger.warning("%d workers did not send a final report", len(waited_for))
    return waited_for
