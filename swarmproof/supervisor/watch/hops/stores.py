"""Asks the targets for their `activity` during the load. Each has a thread, since a paused store may not answer."""

import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Final

from swarmproof.records.store_activity import StoreActivity
from swarmproof.targets.base import Target

_INTERVAL_S: Final = 1.0


class StorePoller:
    """`note` gets a target's name and each of its answers."""

    def __init__(self, targets: Sequence[Target], note: Callable[[str, StoreActivity], None]) -> None:
        self._targets = [target for target in targets if type(target).activity is not Target.activity]
        self._note = note
        self._stopping = threading.Event()

    def start(self) -> None:
        self.stop()
        self._stopping = threading.Event()
        for target in self._targets:
            threading.Thread(target=self._poll, args=(target, self._stopping), name="activity", daemon=True).start()

    def stop(self) -> None:
        self._stopping.set()

    def _poll(self, target: Target, stopping: threading.Event) -> None:
        while not stopping.is_set():
            began = time.monotonic()
            with suppress(Exception):  # a store under a fault may fail in any way, and this is only shown
                if (activity := target.activity()) is not None:
                    self._note(target.name, activity.bounded())
            stopping.wait(max(began + _INTERVAL_S - time.monotonic(), 0.0))
