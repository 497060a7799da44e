"""Keeps a worker alive until the master has its backlog of records. An exit would discard what is still queued."""

import contextlib
import logging
from typing import Any, Final

import gevent
from locust.exception import RPCError
from locust.runners import WorkerRunner

from swarmproof.load.fleet.distributed.record_transfer import RESEND
from swarmproof.load.locust_adapter.channel.sockets import has_message
from swarmproof.records.step_progress import StallTimer

logger = logging.getLogger("swarmproof.fleet")

#: Master to worker: it has written a report that asked for a receipt.
RECEIPT: Final = "swarmproof_receipt"
_POLL_S: Final = 0.01


class Receipts:
    """The worker's side. `awaited` counts the reports that have asked for a receipt and have none yet."""

    def __init__(self, runner: WorkerRunner) -> None:
        self._runner, self._progress = runner, StallTimer()
        self.awaited = 0
        runner.register_message(RECEIPT, self._on_receipt)

    def _on_receipt(self, **_: Any) -> None:
        self.awaited -= 1
        self._progress.restart()

    def wait(self, limit_s: float | None = None) -> bool:
        """Wait for as long as receipts arrive within `limit_s` of each other. Returns whether all have."""
        runner, self._progress = self._runner, StallTimer(limit_s)
        while self.awaited > 0:
            if self._progress.has_expired:
                logger.error("the master has confirmed no records for %g s; exiting", self._progress.limit_s)
                return False
            # Once the master has said "quit", Locust reads no further message.
            if not len(runner.greenlet) and has_message(runner.client):
                with contextlib.suppress(RPCError):
                    if (message := runner.client.recv()).type in (RECEIPT, RESEND):
                        runner.handle_message(message)
            else:
                gevent.sleep(_POLL_S)
        return True
