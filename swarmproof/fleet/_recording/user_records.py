"""What a process does for the users that run in it: their records are written down, and it is known how it stands
itself. A master has no users, and none of this."""

import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from swarmproof.fleet._load.busy_poll import BusyPoll
from swarmproof.fleet._recording.destinations import Destinations
from swarmproof.fleet._recording.generator_health import HealthProbe
from swarmproof.fleet._recording.littles_law import LittlesLaw, lanes_of
from swarmproof.fleet._startup.launch import is_planned
from swarmproof.own_options import own_option
from swarmproof.records.latency import Delta
from swarmproof.records.recorder import recorder

#: Takes what was written down to where it is added up, or on its way there.
Sink = Callable[[Delta], None]


class Loading:
    """Of one test after the other: `start`, `reckon` once a second, `stopping`, a last `reckon`, `stop`."""

    def __init__(self, environment: Any, add: Sink) -> None:
        self._environment = environment
        self._add = add
        self.busy_poll = BusyPoll(environment)
        self.probe = HealthProbe(self.busy_poll.idle_ns)
        self.little = LittlesLaw()
        self._written: list[Delta] = []  # and not yet added up
        self._stopping_ns = 0
        self._destinations = Destinations()

    def start(self, directory: Path, process: str) -> None:
        """Records go to the files named `process` in that run directory."""
        self._stopping_ns = 0
        recorder.start(directory, process)
        if own_option(self._environment.parsed_options, "busy_poll", False):
            self.busy_poll.start()
        if is_planned(self._environment.parsed_options):
            self._destinations.start()
        self.probe.start()
        self.little.start()

    def stopping(self, now_ns: int) -> None:
        """The users are told to stop. Those that wait then do not wait for the server any more, but for their end."""
        self._stopping_ns = now_ns
        self._destinations.stop()
        recorder.latency.stopped_ns = now_ns + int((self._environment.stop_timeout or 0.0) * 1e9)

    def reckon(self) -> Iterator[None]:
        """In parts. Whoever does not go on to the end loses nothing: the next call does it."""
        yield from recorder.gathering()
        yield
        self._destinations.report(recorder.evidence)
        self._written.append(recorder.flush())
        yield
        self._add_up()
        yield
        users = 0 if self._stopping_ns else self._environment.runner.user_count
        lanes = lanes_of(self._environment, users)
        self.little.look(users, lanes, recorder.think_ns, self._stopping_ns or time.monotonic_ns())

    def hand_on(self) -> None:
        """What was recorded by now is written down and added up at once."""
        if recorder.run:
            self._written.append(recorder.flush())
            self._add_up()

    def stop(self) -> None:
        self._destinations.stop()
        self.probe.stop()
        recorder.stop()

    def _add_up(self) -> None:
        written, self._written = self._written, []
        for delta in written:
            self.little.gather(delta)
            self._add(delta)
