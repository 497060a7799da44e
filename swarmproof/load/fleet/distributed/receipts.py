"""Keeps a worker alive until the master has its backlog of records. An exit would discard what is still queued."""

import contextlib
import logging
from typing import Any, Final

import gevent
import zmq
from locust.exception import RPCError

from swarmproof.records.step_progress import StallTimer

logger = logging.getLogger("swarmproof.fleet")

#: Master to worker: it has written a report that asked for a receipt.
RECEIPT: Final = "swarmproof_receipt"
_POLL_S: Final = 0.01


class Receipts:
    """The worker's side. `awaited` counts the reports that have asked for a receipt and have none yet."""

    def __init__(self, runner: Any) -> None:
        self._runner, self._progress = runner, StallTimer()
        self.awaited = 0
        runner.register_message(RECEIPT, self._on_receipt)

    def _on_receipt(self, **_: Any) -> None:
        self.awaited -= 1
        self._progress.restart()

    def wait(self, **_: Any) -> None:
        """Wait for as long as receipts arrive."""
        runner = self._runner
        self._progress.restart()
        while self.awaited > 0:
            if self._progress.has_expired:
                logger.error("the master has confirmed no records for %g s; exiting", self._progress.limit_s)
                return
            # Once the master has said "quit", Locust reads no further message.
            if not len(runner.greenlet) and runner.client.socket.get(zmq.EVENTS) & zmq.POLLIN:
                with contextlib.suppress(RPCError):
                    if runner.client.recv().type == RECEIPT:
                        self._on_receipt()
            else:
                gevent.sleep(_POLL_S)
