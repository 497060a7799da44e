"""Keeps examples of the failed requests of this process, until they go to the master with the next delta.

Examining a failure costs more than a request, so most are dismissed by a fingerprint of their text. If a request's
replies keep having new fingerprints, as with an id in each, a coarser kind of fingerprint takes over.
"""

import logging
from time import monotonic_ns, thread_time_ns
from typing import Any, Final

from swarmproof.core.redaction.sent.collector import SENT
from swarmproof.core.units import NS_PER_MS, NS_PER_S
from swarmproof.load.fleet.recording.exchanges import HEX_DIGITS, RawExchange
from swarmproof.load.fleet.recording.name_limit import renamed_error
from swarmproof.load.locust_adapter.http_clients.responses import received_body
from swarmproof.records.clock import read_clock
from swarmproof.records.examples.described_failure import DescribedFailure
from swarmproof.records.examples.exchange import LINE_CHARS, REPLY_CHARS, safe_line
from swarmproof.records.examples.selection import Selection
from swarmproof.records.examples.stored import MAX_EXAMPLES, Example
from swarmproof.records.recorder import recorder

logger = logging.getLogger("swarmproof.fleet")

#: The kinds of fingerprint, from fine to coarse, and how many of one kind a request may have.
_EXACT, _WITHOUT_NUMBERS, _LENGTH = range(3)
_MAX_FINGERPRINTS: Final = 32
_MAX_LENGTHS: Final = 256
#: A known fingerprint is examined again in a later second, with at most this share of the process's CPU time.
_CPU_SHARE: Final = 0.005


class _Fingerprints:
    """Those of one request name, each with the time when it is due again."""

    __slots__ = ("due_ns", "kind")

    def __init__(self) -> None:
        self.kind = _EXACT
        self.due_ns: dict[int, int] = {}


class FailureExamples:
    def __init__(self) -> None:
        self.start()

    def start(self) -> None:
        """Forget the previous test."""
        self._selection = Selection()
        self._requests: dict[object, _Fingerprints] = {}
        self._new: list[Example] = []
        #: The time of the latest `take`, which saves each failure a call of the clock.
        self._taken_ns = monotonic_ns()
        #: The CPU time that is left for known fingerprints, and that of the process when it was granted.
        self._credit_ns, self._cpu_ns = 0, thread_time_ns()

    def take(self) -> list[dict[str, Any]]:
        """Return the examples since the last call, which comes about once a second."""
        new, self._new, self._taken_ns = self._new, [], monotonic_ns()
        before_ns, self._cpu_ns = self._cpu_ns, thread_time_ns()
        self._credit_ns = min(0, self._credit_ns) + int((self._cpu_ns - before_ns) * _CPU_SHARE)
        return [example.to_json() for example in new]

    def add(self, request_type: Any, name: Any, error: Any, response: Any = None, took_ms: Any = None) -> None:
        """Consider a failed request, given as in Locust's event. Never raises."""
        try:
            reply = getattr(error, "received", None) if response is None else response
            body = b"" if reply is None else getattr(reply, "received_data", None) or received_body(reply)
            if isinstance(error, DescribedFailure):
                text = error.text
            else:
                arguments = getattr(error, "args", None) or (error,)
                text = arguments[0][:LINE_CHARS] if type(arguments[0]) is str else ""
                text = f"{type(error).__name__} {getattr(reply, 'status_code', '')} {text}"
            known = self._requests.get((request_type, name)) or self._fingerprints_of(request_type, name)
            if len(body) > REPLY_CHARS:
                body = body[: REPLY_CHARS // 2] + body[-REPLY_CHARS // 2 :]
            if known.kind == _EXACT:
                fingerprint = hash(body) + hash(text)
            elif known.kind == _WITHOUT_NUMBERS:
                fingerprint = hash(body.translate(None, HEX_DIGITS)) + len(text)
            else:
                fingerprint = (len(body) + len(text)) % _MAX_LENGTHS
            due_ns = known.due_ns.get(fingerprint)
            if due_ns is not None and (self._credit_ns <= 0 or due_ns > self._taken_ns):
                return
            if due_ns is None and len(known.due_ns) == _MAX_FINGERPRINTS and known.kind != _LENGTH:
                known.kind, known.due_ns = known.kind + 1, {}
            # A coarse fingerprint can hide another reason, so only the share of the CPU limits those.
            known.due_ns[fingerprint] = monotonic_ns() if known.kind == _EXACT else 0
            began_ns, kept = thread_time_ns(), len(self._new)
            self._examine(request_type, name, error, response, took_ms)
            if due_ns is not None and len(self._new) == kept:  # the number of those that are kept is bounded anyway
                self._credit_ns -= thread_time_ns() - began_ns
        except Exception:  # a script's client may report any object
            logger.debug("cannot make an example of a failure", exc_info=True)

    def _fingerprints_of(self, request_type: Any, name: Any) -> _Fingerprints:
        key = (request_type, name) if len(self._requests) < MAX_EXAMPLES else None
        return self._requests.get(key) or self._requests.setdefault(key, _Fingerprints())

    def _examine(self, request_type: Any, name: Any, error: Any, response: Any, took_ms: Any) -> None:
        if self._selection.is_full or not recorder.run:
            return
        at_ns, wall_ns = read_clock()
        row_type, row_name = recorder.names.row(request_type, name)
        operation, raw = f"{row_type} {row_name}", RawExchange(request_type, name, response, error)
        raw.error = str(renamed_error(raw.error, name, row_name))
        if self._selection.admits(operation, raw.status, raw.error[:LINE_CHARS], str(raw.reply()[:REPLY_CHARS])):
            credentials = raw.credentials()
            SENT.hide(credentials.values)
            is_timed = isinstance(took_ms, int | float) and 0 <= took_ms * NS_PER_MS < at_ns
            took_ns, exchange = int(took_ms * NS_PER_MS) if is_timed else 0, raw.redacted(credentials)
            self._new.append(
                Example(safe_line(operation), at_ns, exchange, took_ns, wall_ns / NS_PER_S, recorder.process)
            )


failure_examples: Final = FailureExamples()
