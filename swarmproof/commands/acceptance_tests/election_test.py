"""`swarmproof election-test`: kills the leader of three nodes, and checks for a new leader and for lost writes."""

import contextlib
import itertools
import secrets
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from swarmproof.protocols.kv import OK, PUT, KvReply, KvRequest
from swarmproof.systems.raft.target import RaftTarget
from swarmproof.targets.base import LOOPBACK, Context
from swarmproof.targets.kv_client import KvConnection, KvUnavailable
from swarmproof.targets.leader_watch import Leadership
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.sockets.ports import is_free

NODES = 3
FIRST_PORT = 9001  # other free ports when one of them is taken
ELECTION_WITHIN_S = 2.0
NODE_WITHIN_S = 30.0
STEP_WITHIN_S = 5.0
BEFORE_THE_KILL = (("key1", "value1"), ("key2", "value2"), ("key3", "value3"))
AFTER_THE_KILL = (("key4", "value4"), ("key5", "value5"))


class _StepFailed(Exception):
    """The script cannot go on; the text is why."""


@contextlib.contextmanager
def _step(write: Callable[[str], None], what: str) -> Iterator[list[str]]:
    """Print `what... `, then the outcome that the block has put into the list, or `OK`."""
    write(f"{what}... ")
    outcome: list[str] = []
    try:
        yield outcome
    except BaseException as error:
        write("FAILED\n" if isinstance(error, (_StepFailed, TargetError, KvUnavailable)) else "\n")
        raise
    write((outcome[0] if outcome else "OK") + "\n")


def election_test(
    write: Callable[[str], None], *, ports: list[int] | None = None, directory: Path | None = None
) -> bool:
    """Run the script, printed piece by piece through `write`; whether it passed.

    `directory` keeps the nodes' logs and data; by default a temporary one that is removed. Ctrl-C leaves nothing.

    Errors: TargetError when `directory` cannot be used.
    """
    if directory is not None:
        _must_be_new(directory)
    with Guard() as guard:
        if directory is None:
            directory = Path(tempfile.mkdtemp(prefix="swarmproof-"))
            guard.protect(directory)
        usual = list(range(FIRST_PORT, FIRST_PORT + NODES))
        cluster = RaftTarget(
            NODES, Context(guard, directory), ports=ports or (usual if all(map(is_free, usual)) else None)
        )
        try:
            _run(cluster, write)
        except (_StepFailed, TargetError, KvUnavailable) as error:
            write(f"FAIL: {error}\n")
            return False
        finally:
            cluster.stop()
    write("PASS: all checks passed\n")
    return True


def _must_be_new(directory: Path) -> None:
    """What an earlier cluster has written must not become this one's history."""
    try:
        directory.mkdir(parents=True, exist_ok=True)
        if any(directory.iterdir()):
            raise TargetError(f"{directory} is not empty; use a new or empty directory for --keep")
    except OSError as error:
        raise TargetError(f"cannot use {directory}: {error.strerror}; use another directory for --keep") from None


def _run(cluster: RaftTarget, write: Callable[[str], None]) -> None:
    session, numbers = secrets.randbits(64), itertools.count(1)  # within a session, a retry is applied once

    def put_all(leader: Leadership, pairs: tuple[tuple[str, str], ...]) -> None:
        with KvConnection(LOOPBACK, cluster.member_of(leader.node).port, STEP_WITHIN_S) as connection:
            for key, value in pairs:
                with _step(write, f"Writing {key}={value}"):
                    request = KvRequest(PUT, key, value, client_id=session, seq=next(numbers))
                    reply = _until_definite(connection, request)
                    if reply.result != OK:
                        raise _StepFailed(f"node {leader.node} answered {reply.result} {reply.error}".rstrip())

    cluster.prepare()
    for member in cluster.members:
        if not is_free(member.port):
            raise _StepFailed(f"port {member.port} is in use; stop the program that uses it or choose other ports")
        with _step(write, f"Starting node {member.node_id} on port {member.port}"):
            member.start(NODE_WITHIN_S)
    with _step(write, "Waiting for leader") as outcome:
        leader = cluster.start_watching().wait_for_leader(ELECTION_WITHIN_S)
        if leader is None:
            raise _StepFailed(f"no leader within {ELECTION_WITHIN_S:g} s")
        outcome.append(f"node {leader.node} elected (term {leader.term})")
    put_all(leader, BEFORE_THE_KILL)
    with _step(write, f"Killing leader (node {leader.node})"):
        killed_ns = time.monotonic_ns()
        victim = cluster.member_of(leader.node)
        victim.process.terminate()  # SIGTERM
        watch = cluster.start_watching()
        if not victim.process.wait_for_exit(STEP_WITHIN_S):
            raise _StepFailed(f"node {leader.node} did not exit within {STEP_WITHIN_S:g} s of SIGTERM")
    with _step(write, "Waiting for new leader") as outcome:
        found = watch.wait_for_leader(ELECTION_WITHIN_S, after_ns=killed_ns, not_node=leader.node)
        if found is None:
            raise _StepFailed(f"no new leader within {ELECTION_WITHIN_S:g} s")
        outcome.append(f"node {found.node} elected (term {found.term})")
    put_all(found, AFTER_THE_KILL)
    follower = next(m for m in cluster.members if m.node_id not in (leader.node, found.node))
    with KvConnection(LOOPBACK, follower.port, STEP_WITHIN_S) as connection:
        for key, value in (*BEFORE_THE_KILL, *AFTER_THE_KILL):
            with _step(write, f"Reading {key} from follower") as outcome:
                reply = _until_definite(connection, KvRequest("get", key))
                if reply.result != OK or reply.value != value:
                    raise _StepFailed(f"{key} reads {reply.value!r} ({reply.result}), expected {value!r}")
                outcome.append(f"{value} OK")


def _until_definite(connection: KvConnection, request: KvRequest) -> KvReply:
    """One request, again while the node is busy or unsure (the session makes that safe), for STEP_WITHIN_S."""
    deadline = time.monotonic() + STEP_WITHIN_S
    while True:
        try:
            reply = connection.call(request)
        except KvUnavailable:
            if time.monotonic() > deadline:
                raise
        else:
            if reply.result in (OK, "NOT_FOUND", "ERROR") or time.monotonic() > deadline:
                return reply
        time.sleep(0.02)
