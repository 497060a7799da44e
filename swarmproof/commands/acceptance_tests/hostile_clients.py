"""Threads that cycle through `protocols.hostile`, each from a different attack, until the good clients finish."""

import contextlib
import socket
import threading
import time
from collections import Counter
from dataclasses import dataclass, field
from random import Random

from swarmproof.core.listing import and_more
from swarmproof.protocols.hostile import KINDS, NO_CONNECTION, Outcome, attack, play
from swarmproof.protocols.hostile_wire import SocketWire


@dataclass
class HostileResult:
    """What came of one hostile client's attacks: how often each kind ended how."""

    client: int
    outcomes: Counter[tuple[str, str]] = field(default_factory=Counter)
    unhandled: list[tuple[str, str]] = field(default_factory=list)

    @property
    def handled(self) -> bool:
        return bool(self.outcomes) and not self.unhandled

    def add(self, kind: str, outcome: Outcome) -> None:
        self.outcomes[kind, outcome.how] += 1
        if not outcome.handled:
            self.unhandled.append((kind, outcome.how))

    def describe(self) -> str:
        """One line: `hostile   3  NOT HANDLED  partial header: held open beyond the server's timeouts`."""
        kind, how = self.unhandled[0] if self.unhandled else ("no attack", "started")
        more = and_more(len(self.unhandled) - 1, before="; ")
        return f"hostile {self.client:>3}  NOT HANDLED  {kind}: {how}{more}"


class HostileClients:
    """`start` all, `await_begun`, and `finish` once the good ones are done: no attack is begun after that."""

    def __init__(
        self, address: tuple[str, int], clients: int, *, patience_s: float, protocol: str = "envelope"
    ) -> None:
        self.results = [HostileResult(number) for number in range(1, clients + 1)]
        self._address = address
        self._patience_s = patience_s
        self._protocol = protocol
        self._done = threading.Event()
        self._begun = threading.Barrier(clients + 1)
        self._threads = [threading.Thread(target=self._attack, args=(result,), daemon=True) for result in self.results]

    def start(self) -> None:
        for thread in self._threads:
            thread.start()

    def await_begun(self, timeout_s: float | None) -> None:
        """Wait until every hostile client is ready for its first attack."""
        with contextlib.suppress(threading.BrokenBarrierError):
            self._begun.wait(timeout_s)

    def finish(self) -> list[HostileResult]:
        """No new attacks; wait for those under way (at most about the server's timeouts)."""
        self._done.set()
        for thread in self._threads:
            if thread.ident is not None:  # started at all
                thread.join()
        return self.results

    def _attack(self, result: HostileResult) -> None:
        random = Random(result.client)
        self.await_begun(None)
        turn = result.client - 1
        while True:
            kind = KINDS[turn % len(KINDS)]
            wire = SocketWire(self._address, socket, time.sleep)
            outcome = play(attack(kind, self._protocol, random, self._patience_s), wire)
            result.add(kind, outcome)
            turn += 1
            if self._done.is_set() or outcome == NO_CONNECTION:
                return
