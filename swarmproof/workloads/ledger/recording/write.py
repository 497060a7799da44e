"""One `with ledger.write() as ref:` block: its ref, its outcome and its record in the history."""

import itertools
import logging
import secrets
import sys
from collections import defaultdict
from collections.abc import Hashable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from gevent import GreenletExit, getcurrent

from swarmproof.load.locust_adapter.attempts.subscription import observe_imported_clients
from swarmproof.load.script.listener_errors import listener_errors
from swarmproof.load.setups.registry import SETUPS
from swarmproof.load.startup.script_output import warn_on_console
from swarmproof.load.tracking.call_outcomes import GRPC, CallKind, CallOutcome, ScriptDecision
from swarmproof.load.tracking.graphql import is_graphql
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.histories import ledgers as records
from swarmproof.records.histories.attempts import Delivery, ServerAnswer
from swarmproof.records.histories.block_traces import MAX_ATTEMPTS, BlockTrace, Ending, pack_reply
from swarmproof.records.histories.entry_values import Values
from swarmproof.records.histories.ledgers import LedgerLog, as_text
from swarmproof.records.histories.operations import FAIL, INFO, OK
from swarmproof.records.run.traffic import address_of
from swarmproof.workloads.ledger.read_times import note_block
from swarmproof.workloads.ledger.recording.attempts import (
    BlockAttempt,
    Statuses,
    is_ambiguous,
    join_hops,
    outcome,
    storable,
    times_sent,
    writing_attempts,
)
from swarmproof.workloads.ledger.recording.blocks import (
    MIN_SEARCHED_LENGTH,
    OTHER_THREAD,
    SCOPES,
    Block,
    follow_spawned_work,
)
from swarmproof.workloads.ledger.recording.opaque_clients import native_http_client, notice_opaque_clients
from swarmproof.workloads.ledger.recording.untracked import UNTRACKED, note_write

logger = logging.getLogger(__name__)

MAX_KEY_LENGTH: Final = 512
#: The search in the requests of other threads is costly, so it ends at a place when so many blocks have had none.
WATCHED_BLOCKS: Final = 20

_Raised = type[BaseException] | None


@dataclass(slots=True)
class Usual:
    """What earlier blocks at one place in the script have done. A block that does less was left early.

    Without it, a `return` between the login and the order would be a lost write, and a read-back that raises because
    the order is lost would excuse the loss.
    """

    #: The highest `Write._evidence`.
    evidence: int = 0
    #: The fewest steps of a complete block.
    steps: int = 0
    #: The script sets outcomes itself, so an interrupted block may not have got to that.
    overrides: bool = False
    blocks: int = 0
    has_acknowledged: bool = False
    #: A block has used a client that raises on failure.
    has_sent: bool = False
    #: `OTHER_THREAD`, once another thread has sent the ref of a block.
    unobserved: str = ""
    #: The number of imported modules when a block last looked for native clients; 0 until `evidence` is 2.
    modules: int = field(default=0, compare=False)


def key_text(ledger: str, what: str, value: object) -> str:
    has_text = isinstance(value, (str, int, float)) or type(value).__str__ is not object.__str__
    if isinstance(value, bool) or not has_text:
        raise TypeError(f"Ledger({ledger!r}): {what} must be a str, int or UUID, not {type(value).__name__}")
    text = as_text(value)
    if not 0 < len(text) <= MAX_KEY_LENGTH:
        raise ValueError(f"Ledger({ledger!r}): {what} must have 1 to {MAX_KEY_LENGTH} characters")
    return text


class Writer:
    """What the writes of one ledger share in one process and one test."""

    #: None once its test has ended: Locust does not stop the greenlets that tasks have spawned.
    log: LedgerLog | None = None

    def __init__(self, name: str, statuses: Statuses, within_s: float | None) -> None:
        self.name = name
        self.statuses = statuses
        self._events = recorder.ledger_events
        # Not from `random`, which scripts seed.
        self._refs = map(f"r{secrets.token_hex(6)}%07x".__mod__, itertools.count())
        self._given: set[str] = set()
        self._warnings: set[str] = set()
        #: Whether it has recorded a value, a change or a deletion.
        self._has_edits = False
        self._has_unchecked = False
        #: The latest result of `observe_imported_clients`, and the number of imported modules at that time.
        self._unobserved = self._modules = 0
        self.usual: defaultdict[Hashable, Usual] = defaultdict(Usual)
        follow_spawned_work()
        notice_opaque_clients()
        if self._events:
            self.log = LedgerLog(self._events, name)
            self._events.on_close.append(self._drop_log)
            if not recorder.is_holding:  # the first declaration must be the reader's: it marks when that began
                self.log.declare(within_s=within_s, refused=statuses.refused)
        if SETUPS.run_now is not None:
            UNTRACKED.follow_setups()

    @property
    def is_current(self) -> bool:
        return self._events is recorder.ledger_events

    def _drop_log(self) -> None:
        self.log = None

    def declare_edits(self, *, reads_may_be_stale: bool) -> None:
        if not self._has_edits and (log := self.log):
            log.declare_edits(reads_may_be_stale=reads_may_be_stale)
        self._has_edits = True

    def new_ref(self, given: object) -> str:
        if given is None:
            return next(self._refs)
        ref = self.key_text("a ref", given)
        if ref in self._given:
            raise ValueError(f"Ledger({self.name!r}): a ref was passed to write() twice; retry inside one block")
        self._given.add(ref)
        return ref

    def key_text(self, what: str, value: object) -> str:
        return key_text(self.name, what, value)

    def warn(self, message: str) -> None:
        if message not in self._warnings:
            self._warnings.add(message)
            logger.warning("ledger %s: %s", self.name, message)

    def report_unchecked(self, place: Hashable) -> None:
        """Report the first block that has no test to be recorded in, on the console and in the result."""
        if self._has_unchecked:
            return
        self._has_unchecked = True
        where = (
            f" at {Path(place[0]).name}:{place[1]}" if isinstance(place, tuple) and isinstance(place[0], str) else ""
        )
        text = (
            f"ledger {self.name}: the block{where} is not checked, because it ran outside a test, as in an init "
            "listener or a clean-up; blocks are checked from the setups until test_stop"
        )
        warn_on_console(logger, text)
        listener_errors.record(lambda evidence: evidence.observe(records.UNCHECKED_BLOCKS, self.name, text))


class Ref(str):
    """The unique value of one write. Send it with the request, or `assign` the id that the server returns."""

    __slots__ = ("__dict__", "__weakref__", "_write")  # the dict is made only if a script uses it

    _write: Write

    def assign(self, id: object) -> None:
        """Record the server's id for this write, in the block or after it. None means that there is none."""
        if id is not None:
            self._write.assign(id)

    def acknowledge(self) -> None:
        """Mark the write as acknowledged: it must exist exactly once. Raises RuntimeError outside its block."""
        self._write.override(OK)

    def refuse(self) -> None:
        """Mark the write as refused: it must not exist. Raises RuntimeError outside its block."""
        self._write.override(FAIL)

    def unknown(self) -> None:
        """Mark the write as indeterminate: it may exist, at most once. Raises RuntimeError outside its block."""
        self._write.override(INFO)

    def __reduce__(self) -> tuple[Any, ...]:
        """Copies and pickles, such as a job's arguments, are plain strings."""
        return str, (str(self),)


class Write:
    """The context manager that `Ledger.write` returns. It never suppresses an exception."""

    _late_cause: str = records.UNOBSERVED

    def __init__(self, writer: Writer, given: object, place: Hashable, values: Values | None = None) -> None:
        self._writer, self._statuses, self._values = writer, writer.statuses, values
        self._ref = self._key(given)
        if writer.log is None:
            writer.report_unchecked(place)
        self.usual = writer.usual[place, len(self._ref) >= MIN_SEARCHED_LENGTH]
        self._id: str | None = None
        self._override: str | None = None
        self._block: Block | None = None
        self._has_answered_id = False
        self._number: int | None = None

    def __str__(self) -> str:
        raise TypeError("write() does not return the ref; use `with ledger.write() as ref:`")

    def _key(self, given: object) -> str:
        return self._writer.new_ref(given)

    def _log_begin(self, log: LedgerLog, client: int) -> int:
        return log.begin_write(client, self._ref, self._values)

    def _log_end(self, log: LedgerLog, status: str, trace: str, writing: list[BlockAttempt], cause: str) -> None:
        assert self._number is not None
        if status == OK and self._id is None and len(writing) == 1:
            log.log.succeed(self._number, trace)
        else:
            log.end_write(
                self._number,
                self._ref,
                status,
                server_id=self._id,
                attempts=times_sent(writing),
                request=trace,
                cause=cause,
                values=self._values,
            )
        if status == OK:
            recorder.evidence.note_write(self._writer.name)
            note_write(self._writer.name, self._ref)

    def __enter__(self) -> Ref:
        if self._number is not None:
            raise RuntimeError(f"Ledger({self._writer.name!r}): each with-block needs a new call")
        writer, log = self._writer, self._writer.log
        self._modules = len(sys.modules)
        if self._modules != writer._modules:
            writer._unobserved, writer._modules = observe_imported_clients(), self._modules
        self._unobserved = writer._unobserved
        self._number = self._log_begin(log, getattr(getcurrent(), "minimal_ident", 0)) if log else 0
        self._block = Block(self._ref)
        self._is_watched = self.usual.unobserved != "" or self.usual.blocks < WATCHED_BLOCKS
        if self._is_watched:
            self._block.watch()
        ref = Ref(self._ref)
        ref._write = self
        return ref

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        block, self._block = self._block, None
        assert block is not None
        usual = self.usual
        if (
            usual.modules != len(sys.modules)  # otherwise, at most the same warning would follow
            and not (kind or self._override)
            and (client := self._unseen_client(block))
            and (scope := SCOPES.get(getcurrent()))
        ):
            scope.note_unobserved(client)
        block.close()
        usual.blocks += 1
        usual.has_sent |= block.has_sent
        if not kind and self._is_one_acknowledged_request(block):
            self._acknowledge(block.attempts)
        else:
            self._conclude(block, kind)
        if self._writer._has_edits:
            note_block(self._writer.name, self._ref, self._id)

    def _is_one_acknowledged_request(self, block: Block) -> bool:
        """Return whether the block needs none of the rules about steps, retries, redirects and other clients."""
        if len(block.attempts) != 1 or self._override or block.greenlets or block.jobs:
            return False
        attempt = block.attempts[0]
        call = attempt.call
        return (
            call.kind is CallKind.HTTP
            and call.answer is ServerAnswer.REPLY
            and call.delivery is Delivery.ANSWERED
            and call.code in {200, 201, 204}
            and call.code not in self._statuses.refused
            and (call.decision is None or not call.has_failed_check)
            and not (call.previous_hop or call.lacks_setup or call.stream is not None)
            and (self._ref in attempt.refs if attempt.refs else self._id is not None or self.usual.evidence < 2)
            and (call.writes if is_graphql(call.request) else not call.only_reads)
            and len(sys.modules) == self._modules
        )

    def _acknowledge(self, writing: list[BlockAttempt]) -> None:
        """Do what `_conclude` would do for one acknowledged request, in a fraction of the time."""
        usual, call = self.usual, writing[0].call
        usual.evidence = 2 if writing[0].refs or self._id is not None else 1
        usual.steps, usual.has_acknowledged = 1, True
        if log := self._writer.log:
            if call.peer:
                recorder.evidence.count_acknowledgement_by(address_of(*call.peer))
            self._log_end(log, OK, pack_reply(call.request_type, storable(call.path), int(call.code or 0)), writing, "")

    def _conclude(self, block: Block, kind: _Raised) -> None:
        block.attempts = join_hops(block.attempts, has_id=self._has_answered_id)
        writing, usual = self._writing(block), self.usual
        status = self._override or self._outcome(block, writing, kind)
        usual.has_acknowledged |= status == OK
        if status == OK and self._is_watched and not (block.attempts or usual.has_sent or self._override):
            block.on_late_request = self._retract
            block.watch()
        if log := self._writer.log:
            self._record(log, block, writing, status, kind)

    def _record(self, log: LedgerLog, block: Block, writing: list[BlockAttempt], status: str, raised: _Raised) -> None:
        trace, cause = self._trace(block, writing, status, raised), ""
        if status == OK:
            self._note_servers(writing)
            if any(attempt.call.lacks_setup for attempt in writing):
                log.note_missing_setup(self._ref)
            if not self._override and self._rests_on_diversion(writing):
                status, cause = INFO, "" if self._statuses.is_refusal(writing[-1]) else records.DIVERTED
        elif status == INFO and not self._override:
            cause = self._cause(writing, raised)
            if self.usual.blocks == 1 and not (raised or trace.has_failure):  # all will end like this
                self._writer.warn(f"only the script can tell the outcome of {trace.advice().text}")
        self._log_end(log, status, trace.pack(), writing, cause)

    def assign(self, server_id: object) -> None:
        text = self._writer.key_text("an id", server_id)
        if self._block and self._id is None:
            self._id, self._has_answered_id = text, bool(self._block.attempts)
        elif text != self._id and (log := self._writer.log):
            log.assign(self._ref, text)

    def override(self, status: str) -> None:
        if self._block is None:
            raise RuntimeError(f"Ledger({self._writer.name!r}): set the outcome of a write inside its with-block")
        self._override = status
        self.usual.overrides = True

    def _trace(self, block: Block, writing: list[BlockAttempt], status: str, raised: _Raised) -> BlockTrace:
        attempts = writing or block.attempts
        destinations = [attempt.call.destination for attempt in block.attempts if attempt.call.location]
        stored = [attempt.stored(destinations) for attempt in attempts[-MAX_ATTEMPTS:]]
        ending = Ending.COMPLETED if raised is None else Ending.STOPPED if raised is GreenletExit else Ending.RAISED
        is_declared = status == OK and any(attempt.status == 207 in self._statuses.acknowledged for attempt in writing)
        by_script = bool(writing) and (self._override == OK or is_declared)
        return BlockTrace(stored, ending, raised.__name__ if raised else "", by_script, len(attempts) - len(stored))

    def _unseen_client(self, block: Block) -> str:
        """Return a client that has left only indirect signs, and may have made the write."""
        usual = self.usual
        usual.modules = len(sys.modules) if usual.evidence == 2 else 0
        if package := native_http_client():
            if usual.evidence < 2 and not self._shows_its_client(block):
                return package
            self._writer.warn(f"requests of {package} cannot be seen; if one fails in a block, call ref.unknown()")
        if block.attempts or usual.evidence:  # a block that does less than usual is indeterminate anyway
            return ""
        if block.has_connected and not block.has_sent and not usual.has_acknowledged:
            return "a connection without a request"
        return usual.unobserved  # its request may still be waiting in a queue

    def _shows_its_client(self, block: Block) -> bool:
        """Return whether the write itself was seen. A request without the ref or an id may be only a login."""
        writing = [attempt for attempt in block.attempts if attempt.writes]
        has_event = any(attempt.call.is_event for attempt in writing)
        return block.has_sent_ref or has_event or (bool(writing) and self._identifies(writing))

    def _rests_on_diversion(self, writing: list[BlockAttempt]) -> bool:
        paths = {attempt.path for attempt in writing if attempt.is_diverted}
        direct = (attempt for attempt in writing if not attempt.is_diverted and self._statuses.acknowledges(attempt))
        return bool(paths and paths - {attempt.path for attempt in direct})

    def _retract(self) -> None:
        self.usual.unobserved = OTHER_THREAD
        if log := self._writer.log:
            log._retract(self._ref, self._late_cause)

    def _note_servers(self, writing: list[BlockAttempt]) -> None:
        """Where the write was acknowledged, if that is known for every step that may have stored it."""
        steps = [one for one in writing if self._statuses.acknowledges(one)]
        if steps and all(one.call.peer for one in steps):
            servers = {address_of(*one.call.peer) for one in steps if one.call.peer}
            was_redirected = any(one.is_redirect or one.call.previous_hop for one in writing)
            recorder.evidence.count_acknowledgement(servers, was_redirected=was_redirected)

    def _writing(self, block: Block) -> list[BlockAttempt]:
        """A write that was acknowledged on its own does not depend on the writes nested in its block."""
        writing = writing_attempts(block.attempts, self._ref)
        for one in () if writing else block.attempts:
            if one.method == GRPC and self._ref in one.refs and one.is_2xx:  # it may only be named like a read
                return [
                    BlockAttempt(
                        CallOutcome(CallKind.GRPC, "", one.path, delivery=Delivery.UNSEEN), one.depth, {self._ref}
                    )
                ]
        own = [one for one in writing if one.depth <= block.depth]
        if len(own) < len(writing) and self._identifies(own) and outcome(own, self._statuses) == OK:
            return own
        return writing

    def _cause(self, writing: list[BlockAttempt], raised: _Raised) -> str:
        """Return why a write is indeterminate, if the judge has to know."""
        is_stopped, statuses = raised is GreenletExit, self._statuses
        if raised is None and any(attempt.call.delivery in (Delivery.UNSEEN, Delivery.ONE_WAY) for attempt in writing):
            return records.UNOBSERVED
        if is_stopped and writing and writing[-1].status is None:  # it was interrupted, and has not failed
            writing = writing[:-1]
        if outcome(writing, statuses) == OK:
            is_partial = is_ambiguous(writing, statuses)
        else:
            is_partial = outcome([attempt for attempt in writing if attempt.refs], statuses) == OK
        if any(map(statuses.acknowledges, writing)) and statuses.is_refusal(writing[-1]):
            return records.CONTRADICTED if is_partial else records.REFUSED_LAST
        if is_partial or is_stopped:
            return records.PARTIAL if is_partial else records.STOPPED
        rejected = [attempt for attempt in writing if attempt.call.decision is ScriptDecision.REJECTED]
        if any(attempt.status == 200 and not attempt.call.previous_hop for attempt in rejected):
            return records.DECLINED
        # Unlike a 200, these statuses cannot wrap an error.
        is_confirmed = any(attempt.status in (201, 204) for attempt in rejected) or self._has_success(writing, raised)
        return records.CONFIRMED if is_confirmed and not any(map(statuses.is_refusal, writing)) else ""

    def _has_success(self, writing: list[BlockAttempt], raised: _Raised) -> bool:
        """Whether the server may have confirmed an indeterminate write, so that its absence would be a loss."""
        if outcome(writing, self._statuses) == OK:
            return raised is not None and self._identifies(writing) and writing[-1].has_result
        # A success after a failed first step is usually a report of that failure, unless it created something.
        steps = writing[:1] + [attempt for attempt in writing if attempt.status == 201]
        return any(step.has_result and self._statuses.acknowledges(step) and self._identifies([step]) for step in steps)

    def _identifies(self, writing: list[BlockAttempt]) -> bool:
        return self._id is not None or any(one.refs for one in writing)

    def _evidence(self, writing: list[BlockAttempt]) -> int:
        """0: no request; 1: a request; 2: a request with the ref, or an id."""
        observed = [one for one in writing if not one.is_unobserved]
        if self._identifies(observed):
            return 2
        return int(any(one.call.kind in (CallKind.HTTP, CallKind.GRPC) or not one.failed for one in observed))

    def _outcome(self, block: Block, writing: list[BlockAttempt], raised: _Raised) -> str:
        self.usual.evidence = max(self.usual.evidence, self._evidence(writing))
        if any(attempt.path == OTHER_THREAD for attempt in writing):
            self.usual.unobserved = OTHER_THREAD
        if observe_imported_clients() != self._unobserved:  # a client was first imported in this block
            return INFO
        status = outcome(writing, self._statuses) if block.attempts else OK
        if status == FAIL:
            return INFO if block.has_running_work() else FAIL
        is_certain = status == OK and not is_ambiguous(writing, self._statuses)
        return OK if is_certain and self._is_complete(block, writing, raised) else INFO

    def _is_complete(self, block: Block, writing: list[BlockAttempt], raised: _Raised) -> bool:
        """Whether a block without a failed step has also made all its steps and accepted their responses."""
        usual, identified = self.usual, self._identifies(writing)
        if self._evidence(writing) < usual.evidence:  # such as a `return` between the login and the write
            return False
        steps = len({(one.method, one.path) for one in writing})
        has_all_steps = identified and steps >= usual.steps
        # A read-back that fails or never ends because the order is lost must not excuse the loss.
        tail = block.attempts[block.attempts.index(writing[-1]) :] if writing else []
        last_has_failed = len(tail) > 1 and not self._statuses.acknowledges(tail[-1])
        if raised or block.has_failed_work():
            has_moved_on = any(not one.is_redirect for one in tail[:-1])
            is_comparable = usual.steps > 0 or (last_has_failed and issubclass(raised or Exception, Exception))
            return has_all_steps and has_moved_on and is_comparable and not usual.overrides
        if last_has_failed or block.has_running_work():
            return has_all_steps
        usual.steps = min(steps, usual.steps or steps)
        return True
