"""Sends pairs of requests at once to objects of swarmproof's own, after the load and the faults.

A pair counts only if both requests were in flight together. What looks wrong is read again later, and counts only if it
still is: a stale read is no lost update.

After recovery, the races delay no fault and cannot hide a loss.
"""

import json
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

import gevent

from swarmproof.core.message import Message
from swarmproof.core.redaction import redact
from swarmproof.core.redaction.data import redact_data
from swarmproof.records.histories.resource_notes import DELETE_RACE, ETAG_RACE, FIELD_RACE, MIN_PAIRS
from swarmproof.workloads.resources.api import Api, Exchange, Unproved
from swarmproof.workloads.resources.documents import MISSING, value_at
from swarmproof.workloads.resources.endpoint import Request
from swarmproof.workloads.resources.fields import Field
from swarmproof.workloads.resources.own_objects import Object, Objects
from swarmproof.workloads.resources.proof import DELETE, ENFORCED, IGNORED, ResourceProof

#: So many pairs find a race of 5 % with a probability of 95 %.
PAIRS: Final = 60
MAX_TRIES: Final = 2 * PAIRS
#: The time for one race; and for one that has neither a finding nor `MIN_PAIRS` by then.
RACE_S: Final = 2.0
SLOW_RACE_S: Final = 15.0
#: The time for one that is on course for `MIN_PAIRS`: a pair of the delete race needs a new object, which may be slow.
MAX_RACE_S: Final = 90.0
#: The time for the races of all resources.
ALL_RACES_S: Final = 600.0
#: The least time before a suspicious object is read again.
CONFIRM_S: Final = 1.0
#: The second request starts after these parts of the time that an update takes, in turn.
_DELAYS: Final = (0.0, 0.0, 0.15, 0.0, 0.3)
#: A server that detects the conflict may refuse one request of a pair.
_CONFLICTS: Final = (409, 412, 423)
#: It may also turn one away as busy. Such pairs hardly race, so they count only if too few others do.
_BUSY: Final = (429, 503)
_MAX_SHOWN_BODY: Final = 300

_Pair = tuple[Exchange, Exchange]


@dataclass
class RaceResult:
    """The values of a `race` note."""

    race: str
    tried: int = 0
    pairs: int = 0
    violations: int = 0
    #: The pairs in which one request succeeded and the other was turned away as busy; 0 unless `pairs` includes them.
    busy_pairs: int = 0
    #: The requests of its pairs that got a 5xx.
    errors: int = 0
    #: "requests", with two lines, and "result".
    example: dict[str, Any] = field(default_factory=dict)
    #: Why the race does not apply; and why pairs did not count.
    why_not: str = ""
    problem: Message | None = None
    #: The reads of an object that is gone although no DELETE was sent to it.
    lost: str = ""


class Allowance(NamedTuple):
    """The time for one race: if it is decided, and at most."""

    usual_s: float
    most_s: float

    def is_spent(self, elapsed_s: float, pairs: int, *, has_finding: bool) -> bool:
        if has_finding or pairs >= MIN_PAIRS:
            return elapsed_s >= self.usual_s
        is_on_course = (pairs + 1) * self.most_s >= MIN_PAIRS * elapsed_s
        return elapsed_s >= self.most_s or (elapsed_s >= SLOW_RACE_S and not is_on_course)


class Budget:
    """Divides `ALL_RACES_S` among so many races. Pairs beyond `MIN_PAIRS` are the first to be given up."""

    def __init__(self, races: int, clock: Callable[[], float] = time.monotonic) -> None:
        self._races, self._clock, self._ends_s = races, clock, clock() + ALL_RACES_S

    def next_race(self) -> Allowance:
        left_s = max(0.0, self._ends_s - self._clock())
        share_s = left_s / max(1, self._races)
        self._races -= 1
        return Allowance(min(RACE_S, share_s / 2), min(MAX_RACE_S, left_s))


class Race:
    """`second` is a session of its own, so that each request of a pair has a connection."""

    def __init__(
        self,
        race: str,
        objects: Objects,
        second: Api,
        proof: ResourceProof,
        within_s: float | None,
        *,
        fields: Sequence[Field],
    ) -> None:
        self._objects, self._second, self._proof = objects, second, proof
        self._endpoint = update = objects.routes.update_by(proof.update or "PATCH")
        #: Free texts come first, because only their values are unique.
        self._proved = sorted(
            (item for item in fields if item.name in proof.fields), key=lambda item: bool(item.values)
        )
        #: A field that every update has to send is rightly overwritten by the other request.
        self._separate = [item for item in self._proved if value_at(update.body, item.in_update) is MISSING]
        self._confirm_s = max(CONFIRM_S, within_s or 0)
        self._subject: Object | None = None
        self._update_s = 0.0
        self._result = RaceResult(race, why_not=self._why_not(race))
        #: The pairs that look wrong, with their object's path and the values that their updates sent.
        self._suspects: list[tuple[str, _Pair, dict[str, Any]]] = []

    def run(self, allowance: Allowance) -> RaceResult:
        """Raises what the script's `example` raises."""
        result, race = self._result, self._result.race
        attempt = {FIELD_RACE: self._fields, DELETE_RACE: self._delete, ETAG_RACE: self._etag}[race]
        began = time.monotonic()
        if not allowance.most_s:
            result.problem = Message(
                f"the races had used their {ALL_RACES_S:.0f} s", "pass races=False to some resources"
            )
            return result
        try:
            if race == DELETE_RACE and not result.why_not:
                result.why_not = self._why_updates_create()
            while not result.why_not and result.pairs < PAIRS and result.tried < MAX_TRIES:
                has_finding = bool(self._suspects or result.violations)
                if allowance.is_spent(time.monotonic() - began, result.pairs, has_finding=has_finding):
                    result.problem = result.problem or Message("its time was over")
                    break
                attempt()
        except Unproved as error:
            result.problem = error.problem
            if error.reply.method == "GET" and self._proof.shows_absence(error.reply):
                self._explain_absence(error.reply)
            elif error.reply.method == "POST" and error.reply.status in (400, 404, 409, 422):
                remedy = "if that reply is about a deleted parent, name a lasting one with example= or scope="
                result.problem = Message(error.problem.sentence, remedy)
        if result.pairs >= MIN_PAIRS:
            result.busy_pairs = 0
        result.pairs += result.busy_pairs
        self._confirm()
        return result

    def _explain_absence(self, first: Exchange) -> None:
        """The proof has shown that ids lead to their objects, so this one is either late or lost."""
        gevent.sleep(self._confirm_s)
        read, alive = self._objects.get(first.path), self._objects.alive
        seen = f"GET {redact(first.path)} returned {first.status}, and {self._confirm_s:g} s later"
        if self._proof.shows_object(read):
            self._result.problem = Message(f"{seen} the object", "if new objects appear late, pass within=")
            alive += [] if first.path in alive else [first.path]
        else:
            self._result.lost = f"{seen} {read.status or 'nothing'}"
            self._result.problem = Message(self._result.lost)

    def _why_not(self, race: str) -> str:
        proof = self._proof
        if not proof.fields:
            return "no update was proved"
        if race == FIELD_RACE and self._endpoint.is_whole:
            return f"a {proof.update} replaces the whole object"
        if race == FIELD_RACE and len(proof.fields) < 2:
            return "it needs two proved fields"
        if race == FIELD_RACE and len(self._separate) < 2:
            return "it needs two fields that an update may omit"
        if race == DELETE_RACE and DELETE not in proof.operations:
            return "no deletion was proved"
        if race == ETAG_RACE and proof.etag != ENFORCED:
            return "an outdated If-Match is accepted" if proof.etag == IGNORED else "there is no usable ETag"
        return ""

    def _why_updates_create(self) -> str:
        """An update that may follow a deletion may also overlap it."""
        one = self._objects.create()
        update, _ = self._update(one, self._proved[0])
        if not (deleted := self._objects.delete(one.path)).ok:
            raise Unproved("", deleted)
        if not self._objects.send(update).ok:
            return ""
        self._objects.alive.append(one.path)
        return f"a {update.method} also succeeds after the deletion"

    def _update(self, one: Object, item: Field, step: int = 1) -> tuple[Request, dict[str, Any]]:
        """Return the request, and its new value by field."""
        value = item.after(self._proof.value(one.read, item.name), step)
        return one.edits.request(self._endpoint, {item: value}), {item.name: value}

    def _object(self) -> Object:
        if self._subject is None:
            self._subject = self._objects.create()
        return self._subject

    def _pair(self, first: Request, second: Request) -> _Pair | None:
        """Return the exchanges in the order of the arguments; None if they did not overlap."""
        result = self._result
        delay_s = self._update_s * _DELAYS[result.tried % len(_DELAYS)]
        result.tried += 1

        def send(api: Api, request: Request, after_s: float) -> Exchange:
            if after_s:
                gevent.sleep(after_s)
            return api.exchange(request)

        step = 1 if result.tried % 2 else -1
        early, late = (first, second)[::step]
        greenlets = [gevent.spawn(send, self._objects.api, early, 0.0), gevent.spawn(send, self._second, late, delay_s)]
        try:
            a, b = [greenlet.get() for greenlet in greenlets][::step]
        finally:
            gevent.killall(greenlets)
        self._update_s = min(a.return_ns - a.call_ns, b.return_ns - b.call_ns) / 1e9
        result.errors += sum(each.status >= 500 for each in (a, b))
        if unanswered := next((each for each in (a, b) if not each.status), None):
            raise Unproved("", unanswered)
        if 428 in (a.status, b.status):
            result.why_not = "each request needs If-Match"
        elif max(a.call_ns, b.call_ns) < min(a.return_ns, b.return_ns):
            return a, b
        result.problem = result.problem or Message("the requests did not overlap")
        return None

    def _count(self, pair: _Pair, is_decided: bool) -> bool:
        """Return whether the pair's result is to be checked."""
        if is_decided:
            self._result.pairs += 1
            return True
        self._result.problem = Message(str(next((one for one in pair if not one.ok), pair[0])))
        is_busy = _one_won(pair, _BUSY)
        self._result.busy_pairs += is_busy
        return is_busy

    def _reread(self, one: Object) -> Exchange:
        read = self._objects.get(one.path)
        if read.status != 200:
            raise Unproved("", read)
        one.saw(read)
        return read

    def _fields(self) -> None:
        one, fields = self._object(), self._separate
        updates = [self._update(one, fields[(self._result.tried // 2 + place) % len(fields)]) for place in (0, 1)]
        pair = self._pair(*(request for request, _ in updates))
        read = self._reread(one)
        if pair and self._count(pair, _one_won(pair) or all(each.ok for each in pair)):
            accepted = (values for (_, values), reply in zip(updates, pair, strict=True) if reply.ok)
            sent = {name: value for values in accepted for name, value in values.items()}
            if self._wrong(pair, sent, read):
                self._suspects.append((one.path, pair, sent))
                self._subject = None

    def _wrong(self, pair: _Pair, sent: dict[str, Any], read: Exchange) -> str:
        """A read must show the values of the updates, and after a deletion it must not."""
        for name, value in sent.items() if self._proof.shows_object(read) else ():
            if pair[1].method == "DELETE":
                return f"returned 200 with {_shown(sent)}" if self._proof.value(read, name) == value else ""
            if (shown := self._proof.value(read, name)) != value:
                return f"returned {_shown({name: shown})}, not {_shown({name: value})}"
        return ""

    def _delete(self) -> None:
        one = self._objects.create()
        update, sent = self._update(one, self._proved[0])
        pair = self._pair(update, self._objects.routes.delete.request(one.values))
        if pair is None or not self._count(pair, pair[1].ok or _one_won(pair)) or not pair[1].ok:
            self._objects.delete(one.path)  # now, because its id may be used again
            return
        read = self._objects.get(one.path)
        if self._wrong(pair, sent, read):
            self._suspects.append((one.path, pair, sent))
        elif self._proof.shows_absence(read):
            self._objects.alive.remove(one.path)
        elif read.status != 200:
            self._result.pairs -= 1
            raise Unproved("", read)

    def _etag(self) -> None:
        one = self._object()
        fields = [item for item in self._proved if len(item.values) != 2]
        fields = [item for item in fields if not isinstance(self._proof.value(one.read, item.name), bool)]
        if not fields:  # a server may accept a second request that asks for the same
            self._result.why_not = "it needs a field with more than two values"
            return
        if not (etag := one.read.etag):
            raise Unproved("a read has no ETag", one.read)
        pair = self._pair(*(self._update(one, fields[0], step)[0].if_match(etag) for step in (1, 2)))
        read = self._reread(one)
        both_won = pair is not None and all(each.ok for each in pair)
        if pair and self._count(pair, _one_won(pair) or both_won) and both_won:
            if 202 in (pair[0].status, pair[1].status):
                self._result.why_not = "updates are only accepted, and may be refused later"
                return
            kept = _shown({fields[0].name: self._proof.value(read, fields[0].name)})
            self._report(one.path, pair, f"returned {kept}; one of the two had to get 412")

    def _confirm(self) -> None:
        if self._suspects:
            gevent.sleep(self._confirm_s)
        for path, pair, sent in self._suspects:
            read = self._objects.get(path)
            if what := self._wrong(pair, sent, read):
                self._report(path, pair, what)
            elif read.status != 200 and not self._proof.shows_absence(read):
                self._result.pairs = 0
                self._result.problem = Message(f"a suspicious object could not be read again: {read}")
        self._result.pairs = max(self._result.pairs, self._result.violations)

    def _report(self, path: str, pair: _Pair, what: str) -> None:
        self._result.violations += 1
        if not self._result.example:
            lines = [f"{one.transcript().request} -> {one.status}" for one in sorted(pair, key=lambda one: one.call_ns)]
            self._result.example = {"requests": lines, "result": f"GET {redact(path)} {what}"}


def _one_won(pair: _Pair, refusals: tuple[int, ...] = _CONFLICTS) -> bool:
    return any(won.ok and lost.status in refusals for won, lost in (pair, pair[::-1]))


def _shown(values: dict[str, Any]) -> str:
    return redact(json.dumps(redact_data(values)))[:_MAX_SHOWN_BODY]
