"""Failover for PostgreSQL, which has none of its own.

After a second without an answer, the replicas are detached, the most advanced is promoted, and the others follow it.
The old primary is rewound when it returns. Synchronous replicas must all answer: a commit may be on only one of them.
"""

import contextlib
import shutil
import signal
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

from swarmproof.systems.postgres.node import SIGNAL, PostgresConnection, PostgresMember
from swarmproof.targets.base import LOOPBACK, READY_WITHIN_S
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.process import State

LOOK_EVERY_S: Final = 0.1
GONE_AFTER_S: Final = 1.0
# One that came back beside its successor is noticed as late as one that is gone.
NOTICED_AFTER_S: Final = 1.0
TRY_AGAIN_AFTER_S: Final = 0.5
DETACHED_WITHIN_S: Final = 5.0
PROMOTED_WITHIN_S: Final = 10
CHECKPOINT_WITHIN_S: Final = 30.0
REWOUND_WITHIN_S: Final = 60.0
STOPPED_WITHIN_S: Final = 5.0
# Says pg_rewind, and does nothing.
SAME_TIMELINE: Final = "source and target cluster are on the same timeline"

RECEIVED: Final = (
    "select (greatest(coalesce(pg_last_wal_receive_lsn(), '0/0'), pg_last_wal_replay_lsn()) - '0/0')::bigint"
)

# One that has just started replays what it has on its disk first, and does not count the rest.
_STANDS: Final = """
select not exists(select from pg_stat_wal_receiver) and exists(
    select from pg_stat_activity where backend_type = 'startup' and wait_event_type in ('Activity', 'Timeout'))
"""


class Failover:
    """Looks at the primary until closed, and acts. `say(text)` gets what it does, a line at a time."""

    def __init__(self, members: Sequence[PostgresMember], say: Callable[[str], None]) -> None:
        self.primary = members[0]
        self._members = members
        self._say = say
        self._lock = threading.RLock()  # one change of roles at a time
        self._closed = threading.Event()
        self._outdated: dict[int, float] = {}  # nodes that missed a failover -> since when they are seen to run
        self._stopped: set[int] = set()  # those of them that were ended here, and have to be started again
        self._detached: set[int] = set()  # replicas that may have been told to follow nobody
        self._missing_since: float | None = None
        self._is_promoted = True  # the primary; it may die of something while it becomes one
        self._connections: dict[int, PostgresConnection] = {}
        self._problem = ""
        self._thread = threading.Thread(target=self._look_forever, name="failover", daemon=True)
        self._thread.start()

    def close(self) -> None:
        """Change nothing any more. Idempotent."""
        self._closed.set()
        for member in self._members:
            member.programs.end()
        self._thread.join(GONE_AFTER_S + DETACHED_WITHIN_S)

    def is_settled(self) -> bool:
        """Whether every node that runs has the role that is meant for it."""
        if not self._lock.acquire(blocking=False):
            return False  # something is being changed, or looked at
        try:
            missed = self._outdated.keys() | self._detached
            running = {member.node_id for member in self._members if member.process.state is State.RUNNING}
            return self._missing_since is None and self._is_promoted and not (running | self._stopped) & missed
        finally:
            self._lock.release()

    def bring_back(self, member: PostgresMember, timeout_s: float = READY_WITHIN_S) -> None:
        """Start a node that has ended: as it was, or behind the primary that there is now. Errors: TargetError."""
        deadline = time.monotonic() + timeout_s
        while True:
            with self._lock:
                if member.process.pid is not None:
                    return  # it has rejoined meanwhile
                try:
                    if member.node_id in self._outdated:
                        self._rejoin(member, timeout_s)
                    else:
                        if member is not self.primary:
                            member.will_follow(self.primary)
                        member.start_as_it_was(timeout_s)
                        self._detached.discard(member.node_id)
                    self._missing_since = None
                    return
                except TargetError:
                    is_late = self._closed.is_set() or time.monotonic() > deadline
                    if is_late or member.node_id not in self._outdated or member.process.state is State.RUNNING:
                        raise
            self._closed.wait(TRY_AGAIN_AFTER_S)  # the primary is gone, too: until it is replaced or back

    # Internals.

    def _look_forever(self) -> None:
        while not self._closed.wait(LOOK_EVERY_S):
            with self._lock:
                try:
                    self._look()
                except TargetError as error:
                    if str(error) != self._problem and not self._closed.is_set():  # once, not ten times a second
                        self._problem = str(error)
                        self._say(self._problem)
        for connection in self._connections.values():
            connection.close()

    def _look(self) -> None:
        began = time.monotonic()
        if self._answers(self.primary):
            self._missing_since = None
            if not self._is_promoted:
                self._promote()
            self._attach()
        else:
            if self._missing_since is None:
                self._missing_since = began
            if time.monotonic() - self._missing_since >= GONE_AFTER_S:
                self._fail_over()
        for member in self._members:
            if self._is_due_again(member):
                self._outdated[member.node_id] = time.monotonic()
                self._rejoin(member, READY_WITHIN_S)
            if member.node_id not in self._outdated or member.process.state is not State.RUNNING:
                continue
            since = self._outdated[member.node_id] = self._outdated[member.node_id] or time.monotonic()
            if time.monotonic() - since >= NOTICED_AFTER_S and self._has_way(member):
                self._say(f"{member.name} returned after {self.primary.name} was promoted: stopping it to rejoin")
                member.process.signal(signal.SIGQUIT, ends_it=True)
                if not member.process.wait_for_exit(STOPPED_WITHIN_S):
                    member.process.kill()
                self._stopped.add(member.node_id)
                self._rejoin(member, READY_WITHIN_S)

    def _is_due_again(self, member: PostgresMember) -> bool:
        """Whether it was ended here and then did not rejoin, some time ago."""
        if member.node_id not in self._stopped or member.process.state is not State.EXITED:
            return False
        return time.monotonic() - self._outdated[member.node_id] >= TRY_AGAIN_AFTER_S

    def _answers(self, member: PostgresMember) -> bool:
        """Whether any other node would get an answer from it."""
        ports = {other.ways[member.node_id] for other in self._members if other is not member}
        found = False
        for port in ports:  # all, so that there are connections to each when it stands still: to make one takes 2 s
            connection = self._connections.setdefault(
                port, PostgresConnection(LOOPBACK, port, GONE_AFTER_S / len(ports), member.password)
            )
            found |= connection.answers()
        return found

    def _has_way(self, member: PostgresMember) -> bool:
        """Whether it reaches the primary."""
        with PostgresConnection(LOOPBACK, member.ways[self.primary.node_id], GONE_AFTER_S, member.password) as way:
            return way.answers()

    def _fail_over(self) -> None:
        old, began = self.primary, self._missing_since or time.monotonic()
        replicas: list[PostgresMember] = []
        silent: list[PostgresMember] = []
        for member in self._members:
            if member is not old:
                able = member.node_id not in self._outdated and member.process.state is State.RUNNING
                (replicas if able and member.answers() else silent).append(member)
        if not replicas:
            raise TargetError(f"{old.name} does not answer, and there is no replica to promote")
        if silent and replicas[0].ask("show synchronous_standby_names"):
            names = " and ".join(member.name for member in silent)
            raise TargetError(
                f"{old.name} does not answer, and no replica is promoted: {names} may have acknowledged writes that "
                f"{replicas[0].name} never got"
            )
        best = self._chosen(replicas)
        self.primary, self._missing_since, self._problem = best, None, ""
        self._is_promoted = False
        self._outdated = {member.node_id: 0.0 for member in (old, *silent)}
        while self._connections:
            self._connections.popitem()[1].close()
        with contextlib.suppress(TargetError):  # there is no way back: it is asked again when it answers
            self._promote()
        self._attach()
        rest = [replica for replica in replicas if replica is not best and replica.node_id not in self._detached]
        others = f"; {' and '.join(replica.name for replica in rest)} follows" if len(rest) == 1 else ""
        self._say(
            f"{old.name} did not answer for {time.monotonic() - began:.1f} s: {best.name} was promoted, "
            f"by swarmproof's failover script{others}"
        )

    def _promote(self) -> None:
        """Errors: TargetError."""
        promote = f"select not pg_is_in_recovery() or pg_promote(true, {PROMOTED_WITHIN_S})"
        if not self.primary.ask(promote, PROMOTED_WITHIN_S + 2.0):
            raise TargetError(f"{self.primary.name} was not promoted within {PROMOTED_WITHIN_S} s")
        self._is_promoted = True

    def _chosen(self, replicas: Sequence[PostgresMember]) -> PostgresMember:
        """The one that has most. Errors: TargetError, with all of them behind the old primary again."""
        self._detached |= {replica.node_id for replica in replicas}
        try:
            for replica in replicas:  # nothing may reach one of them any more while they are compared
                replica.follow(None)
            for replica in replicas:
                self._await_detached(replica)
            received = {replica.name: int(replica.ask(RECEIVED)) for replica in replicas}
            return max(replicas, key=lambda replica: received[replica.name])
        except TargetError:
            self._attach()
            raise

    def _attach(self) -> None:
        """Have detached replicas follow the primary; those that do not answer are asked again at the next look."""
        self._detached.discard(self.primary.node_id)
        for member in self._members:
            if member.node_id in self._detached and member.process.state is State.RUNNING:
                with contextlib.suppress(TargetError):
                    member.follow(self.primary)
                    self._detached.discard(member.node_id)

    def _await_detached(self, replica: PostgresMember) -> None:
        deadline = time.monotonic() + DETACHED_WITHIN_S
        while not replica.ask(_STANDS):
            if time.monotonic() > deadline:
                raise TargetError(f"{replica.name} did not finish replaying the WAL from {self.primary.name}")
            time.sleep(0.01)

    def _rejoin(self, member: PostgresMember, timeout_s: float) -> None:
        """Of a node that has ended: undo what only it has, and start it behind the primary."""
        began = time.monotonic()
        self.primary.ask("checkpoint", CHECKPOINT_WITHIN_S)  # before it, pg_rewind sees no new timeline
        self._check_open()
        (member.data_dir / SIGNAL).unlink(missing_ok=True)  # pg_rewind ends its recovery first, which no replica can
        source = f"host={LOOPBACK} port={self.primary.port} user=postgres dbname=postgres"
        home = member.process.directory
        rewind: list[str | Path] = ["pg_rewind", "-D", member.data_dir, "--source-server", source, "--no-sync"]
        program = "pg_rewind"
        if SAME_TIMELINE in member.programs.run(home, rewind, REWOUND_WITHIN_S):
            # It led for so short a time that its successor never heard of its timeline, and began one of that number.
            self._check_open()
            program = "pg_basebackup"
            shutil.rmtree(member.data_dir)
            member.programs.make_data_dir(member.data_dir)
            copy: list[str | Path] = [program, "-D", member.data_dir, "-d", source, "--checkpoint=fast", "--no-sync"]
            member.programs.run(home, copy, REWOUND_WITHIN_S)
        self._check_open()
        member.will_follow(self.primary)
        member.start_as_it_was(timeout_s)
        self._outdated.pop(member.node_id, None)
        self._stopped.discard(member.node_id)
        self._detached.discard(member.node_id)
        took_s = time.monotonic() - began
        self._say(f"{member.name} rejoined as a replica of {self.primary.name} by {program} in {took_s:.1f} s")

    def _check_open(self) -> None:
        """Errors: TargetError when everything is about to be stopped."""
        if self._closed.is_set():
            raise TargetError("the cluster is being stopped")
