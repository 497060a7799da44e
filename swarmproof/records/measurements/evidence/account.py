"""`Evidence`: the parts that a process collects, and how they are taken from it and added up."""

import math
import time
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from http import HTTPStatus
from typing import Any, Final

from swarmproof.core.redaction import redact
from swarmproof.core.units import NS_PER_S
from swarmproof.records.measurements.evidence.activity import ACTIVITIES, ERROR_REPLIES, SHORTAGES, TASK_US, TASKS_ENDED
from swarmproof.records.measurements.evidence.limits import (
    ADDRESSES_KEPT,
    DIVERSIONS_KEPT,
    KINDS_KEPT,
    OTHERS,
    TEXT_KEPT,
)
from swarmproof.records.measurements.evidence.raised import (
    CallFailure,
    Place,
    Raised,
    add_taken_raised,
    raised_as_plain,
    raised_at,
)
from swarmproof.records.measurements.evidence.shortages import SHORTAGE_BY_ERRNO, shortage_in
from swarmproof.records.measurements.generator_stalls import Lateness, Stalls
from swarmproof.records.measurements.load_account import LoadAccount
from swarmproof.records.measurements.roles import Role, is_connection_attempt, is_http, role_by_name
from swarmproof.records.measurements.stream_waits import StreamWaits
from swarmproof.records.run.load_kinds import RESENT_REQUEST
from swarmproof.records.run.observations import Observation
from swarmproof.records.second_counts import add_counts
from swarmproof.records.service.control_counts import CountsByProcess
from swarmproof.records.service.diverted_samples import DivertedSamples
from swarmproof.records.service.failure_places import FailurePlaces
from swarmproof.records.service.interruptions import Interruptions
from swarmproof.records.service.redirect_counts import StepCounts
from swarmproof.records.service.reply_gaps import ReplyGaps
from swarmproof.records.service.routes import Redirects, RelatedRedirects

#: One text stands for all observations of a kind and subject. These replace a text that gives the cause of only some.
_IF_TEXTS_DIFFER: Final = {RESENT_REQUEST: "{} was sent again after attempts that failed in different ways"}
_ROLES: Final = tuple(Role)
_BY_OPERATION_AND_SECOND: Final = (
    "overloads",
    "rejections",
    "unasked",
    "retried_connects",
    "retried_failures",
    "retried_timeouts",
    "retry_pauses",
)
#: A word in a key of `Evidence.acknowledged_by`: a redirect led to those servers.
REDIRECTED: Final = "redirected"


class Evidence:
    """One process's, or all of a run's."""

    def __init__(self) -> None:
        self.raised: dict[Place, Raised] = {}
        #: What the machine refused -> how often: "open files".
        self.refused: Counter[str] = Counter()
        #: The shortages that were counted at a socket. The requests that fail with them are not counted again.
        self._refused_at_socket: Counter[str] = Counter()
        #: Why users never ran -> how many.
        self.idle: Counter[str] = Counter()
        #: Operations of others' clients, whose replies only they have looked at.
        self.heard: set[str] = set()
        #: Those of them that Locust's HTTP clients did not report, so that their failures may be missing.
        self.custom: set[str] = set()
        #: What our clients count under each operation.
        self.roles: dict[str, Role] = {}
        self._new_roles: dict[str, str] = {}
        #: Operations of users whose `on_start` may have prepared their connection.
        self.after_on_start: set[str] = set()
        #: Operations that the protocol does not answer.
        self.one_way: set[str] = set()
        #: Their successful sends by monotonic second, since calls may have the same name. Empty up to release 0.3.0.
        self.sends: defaultdict[str, defaultdict[int, int]] = defaultdict(lambda: defaultdict(int))
        #: Operations with replies whose content neither `expect=` nor a `check` examined.
        self.unchecked: set[str] = set()
        #: Operations whose client matches each reply by its id and, unless they are `unchecked`, checks its payload.
        self.compared: set[str] = set()
        #: Operations with duplicate replies, whose client could have declared them with `stream=True`.
        self.possible_streams: set[str] = set()
        #: Operations whose times are the intervals between a server's own messages, not response times.
        self.intervals: set[str] = set()
        #: By monotonic second, the successes that answered no request, in rows that may also count replies.
        self.unasked: defaultdict[str, Counter[int]] = defaultdict(Counter)
        #: Where users were blocked in an unknown client until they were stopped -> how many, and the longest wait (s).
        self.blocked: dict[str, tuple[int, float]] = {}
        #: Those of these places at which the script itself waited for a queue, an event or a lock.
        self.waits_of_script: set[str] = set()
        #: The last monotonic second in which a user was seen running; known when the test stops.
        self.users_until_s: int | None = None
        #: Monotonic second -> the first error that the script logged in it, or was handling when it quit.
        self.script_errors: dict[int, str] = {}
        #: Address -> how often the users connected, or sent a datagram, to it.
        self.destinations: Counter[str] = Counter()
        #: The addresses that acknowledged a ledger's write, separated by spaces -> how many writes.
        self.acknowledged_by: Counter[str] = Counter()
        #: Ledger -> the monotonic second of its last acknowledged write. A load without a run time waits for one.
        self.last_writes: dict[str, int] = {}
        #: Operation -> how many of its failures had a 4xx status.
        self.client_errors: Counter[str] = Counter()
        #: The same by monotonic second. Empty up to release 0.6.0.
        self.rejections: defaultdict[str, Counter[int]] = defaultdict(Counter)
        #: Operation -> by monotonic second, the failures that the server put down to its rate limit or capacity.
        self.overloads: defaultdict[str, Counter[int]] = defaultdict(Counter)
        #: Operation -> by monotonic second, the requests that waited for their client's next attempt: after it could
        #: not connect, after another failure, and after a timeout. Empty up to release 0.7.0.
        self.retried_connects: defaultdict[str, Counter[int]] = defaultdict(Counter)
        self.retried_failures: defaultdict[str, Counter[int]] = defaultdict(Counter)
        self.retried_timeouts: defaultdict[str, Counter[int]] = defaultdict(Counter)
        #: The pauses of the first two kinds, each counted once, in the second in which it ends.
        self.retry_pauses: defaultdict[str, Counter[int]] = defaultdict(Counter)
        #: Operation -> how many of its failures had a 2xx status, as after `response.failure()`.
        self.rejected_replies: Counter[str] = Counter()
        #: Operation -> how many of its successes were redirects to an unrelated page; and the first such paths.
        self.diverted: Counter[str] = Counter()
        self.diverted_to: dict[str, set[str]] = {}
        #: (kind, subject) -> the text of the first such observation, and how many there were in each monotonic second.
        self.observed: dict[tuple[str, str], tuple[str, Counter[int]]] = {}
        #: By the monotonic second in which it was noticed, up to a second late: how many users started, ended or
        #: were quiet, and how many connections they attempted. It tells why a request name fell silent.
        self.activity: dict[str, Counter[int]] = {key: Counter() for key in ACTIVITIES}
        self.streams = StreamWaits()
        self.load = LoadAccount()
        self.interruptions = Interruptions()
        self.redirects = Redirects()
        self.related_redirects = RelatedRedirects()
        self.replies = ReplyGaps()
        self.diverted_samples = DivertedSamples()
        self.failure_places = FailurePlaces()
        self.redirect_steps = StepCounts()
        self.stalls = Stalls()
        self.lateness = Lateness()
        self.counts = CountsByProcess()
        self._taken: dict[str, set[str]] = {}

    def note_role(self, operation: str, role: Role) -> None:
        """Record what is counted under an operation."""
        known = self.roles.get(operation)
        if known is not role and (known is None or _ROLES.index(role) < _ROLES.index(known)):
            self.roles[operation], self._new_roles[operation] = role, role.value

    def role_of(self, operation: str) -> Role:
        """Return what is counted under an operation. Whatever other clients report is a request."""
        if role := self.roles.get(operation):
            return role
        if operation in self.heard:
            return Role.REQUEST
        return Role.PUSH if operation in self.intervals else role_by_name(operation)

    def is_connection_attempt(self, operation: str) -> bool:
        """Return whether an operation counts the connection attempts of any client, ours or not."""
        return self.role_of(operation) is Role.CONNECT or (operation in self.heard and is_connection_attempt(operation))

    def add_raised(
        self,
        place: Place,
        message: str,
        after_loss_s: int | None,
        last_failure_ns: int = 0,
        call: tuple[CallFailure, int] | None = None,
    ) -> None:
        """One exception; `after_loss_s` is the monotonic second, if a failed request came right before it.

        `last_failure_ns`: when any request of its user last failed, for an exception that has just been raised.
        `call`: how and in which second a call failed, if the exception ended one.
        """
        raised_at(self.raised, place, message).note(after_loss_s, last_failure_ns, call)

    def mean_task_s(self, seconds: range | None = None) -> float:
        """Return the mean duration of the tasks that ended, by default in any second; 0 without a rate of tasks."""
        time_us, ended = (
            counts.total() if seconds is None else sum(counts[second] for second in seconds)
            for counts in (self.activity[TASK_US], self.activity[TASKS_ENDED])
        )
        return time_us / 1e6 / max(1, ended)

    def raised_calls(self, *failures: CallFailure) -> Counter[int]:
        """Count, by monotonic second, the calls that raised an exception in one of these ways."""
        return sum((raised.calls_by_second(failures) for raised in self.raised.values()), Counter())

    def observe(self, kind: str, subject: str, text: str) -> None:
        """Report something abnormal that has just happened; the arguments are those of `Observation`."""
        self._seconds_of(kind, subject, text)[time.monotonic_ns() // NS_PER_S] += 1

    def _seconds_of(self, kind: str, subject: str, text: str) -> Counter[int]:
        if (kind, subject) not in self.observed:
            subject = redact(subject)[:TEXT_KEPT]
            if (kind, subject) not in self.observed and len(self.observed) >= KINDS_KEPT:
                subject, text = OTHERS, f"there were more observations of the kind {kind!r}"
            self.observed.setdefault((kind, subject), (redact(text)[:TEXT_KEPT], Counter()))
        kept, seconds = self.observed[kind, subject]
        if kind in _IF_TEXTS_DIFFER and kept not in (text, general := _IF_TEXTS_DIFFER[kind].format(subject)):
            self.observed[kind, subject] = kept if kept == redact(text)[:TEXT_KEPT] else general, seconds
        return seconds

    def observations(self) -> Iterator[Observation]:
        """Return one observation for each second in which `observe` was called with a kind and subject."""
        for (kind, subject), (text, seconds) in self.observed.items():
            for second, count in sorted(seconds.items()):
                yield Observation(kind, subject, text, second * NS_PER_S, None, count)

    def seconds_observed(self, kind: str, subject: str | None = None) -> Counter[int]:
        """Count the observations of one kind by their monotonic second."""
        found: Counter[int] = Counter()
        for (its_kind, its_subject), (_, seconds) in self.observed.items():
            if its_kind == kind and subject in (None, its_subject):
                found.update(seconds)
        return found

    def count_activity(self, key: str, count: int) -> None:
        """Add to the current second of `activity`."""
        if count > 0:
            self.activity[key][time.monotonic_ns() // NS_PER_S] += count

    def note_shortage(self, error: BaseException) -> bool:
        """Count an error if this machine's lack of a resource has caused it, and return whether that is so."""
        if shortage := shortage_in(error):
            if self._refused_at_socket[shortage]:
                self._refused_at_socket[shortage] -= 1
            else:
                self.refused[shortage] += 1
            self.count_activity(SHORTAGES, 1)
        return bool(shortage)

    def note_socket_error(self, error: OSError) -> None:
        """Count a shortage where it occurs, because a client may report only its text, or another error."""
        if shortage := SHORTAGE_BY_ERRNO.get(error.errno or 0):
            self.refused[shortage] += 1
            self._refused_at_socket[shortage] += 1
            self.count_activity(SHORTAGES, 1)

    def had_shortage(self, begin_s: float, end_s: float = math.inf) -> bool:
        """Whether the generator may have lacked a resource in this period, to the second."""
        seconds = self.activity[SHORTAGES]
        return any(begin_s - 1 < second <= end_s + 1 for second in seconds) if seconds else bool(self.refused)

    def note_script_error(self, message: str) -> None:
        if (second := time.monotonic_ns() // NS_PER_S) not in self.script_errors:
            self.script_errors[second] = redact(message).strip().partition("\n")[0][:TEXT_KEPT]

    def add_idle(self, why: str) -> None:
        """A user that cannot run."""
        why = redact(why)
        self.idle[why[:TEXT_KEPT] if why in self.idle or len(self.idle) < KINDS_KEPT else OTHERS] += 1

    def count_destination(self, address: str, count: int) -> None:
        _count_bounded(self.destinations, {address: count})

    def count_acknowledgement(self, servers: Iterable[str], *, was_redirected: bool) -> None:
        self.count_acknowledgement_by(" ".join([*sorted(servers), *[REDIRECTED] * was_redirected]))

    def count_acknowledgement_by(self, server: str) -> None:
        counts = self.acknowledged_by
        counts[server if server in counts or len(counts) < ADDRESSES_KEPT else OTHERS] += 1

    def add_sends(self, operation: str, by_second: dict[int, int], shift_s: int = 0) -> None:
        if by_second:  # an entry would mark the operation as one-way
            add_counts(self.sends[operation], by_second, shift_s)

    def note_write(self, ledger: str) -> None:
        self.last_writes[ledger] = time.monotonic_ns() // NS_PER_S

    def note_failed_status(self, operation: str, status: object) -> None:
        """A request has failed with this HTTP status, if it has one."""
        if isinstance(status, int) and status >= 400 and status != 408:  # 408: the client was too slow
            self.count_activity(ERROR_REPLIES, 1)
        if isinstance(status, int) and status // 100 == 2:
            _count_bounded(self.rejected_replies, {operation: 1})
        if isinstance(status, int) and status // 100 == 4:
            self.note_rejection(operation, now_ns := time.monotonic_ns())
            if status == HTTPStatus.TOO_MANY_REQUESTS:
                self.note_overload(operation, now_ns)

    def note_rejection(self, operation: str, at_ns: int) -> None:
        _count_bounded(self.client_errors, {operation: 1})
        self.rejections[operation][at_ns // NS_PER_S] += 1

    def note_overload(self, operation: str, at_ns: int) -> None:
        self.overloads[operation][at_ns // NS_PER_S] += 1

    def overloads_of(self, operations: Iterable[str]) -> Counter[int]:
        return sum((self.overloads[name] for name in operations if name in self.overloads), Counter())

    def count_diversion(self, operation: str, path: str = "") -> None:
        if path in self.diverted_to.get(operation, ()):
            self.diverted[operation] += 1
            return
        _count_bounded(self.diverted, {operation: 1})
        self._note_diversion(operation, path)

    def _note_diversion(self, operation: str, path: str) -> None:
        if path and operation in self.diverted:
            paths = self.diverted_to.setdefault(operation, set())
            if len(paths) < DIVERSIONS_KEPT:
                paths.add(path)

    def add_blocked(self, place: str, count: int, longest_s: float) -> None:
        place = place if place in self.blocked or len(self.blocked) < KINDS_KEPT else OTHERS
        before, before_s = self.blocked.get(place, (0, 0.0))
        self.blocked[place] = (before + count, max(before_s, longest_s))

    @property
    def longest_blocked_s(self) -> float:
        """The longest time for which a stopped user may have waited for an unreported request; 0 if none did.

        Behind the script's queue can be a client that reports only responses, unless the run has no such client.
        """
        harmless = self.waits_of_script if all(map(is_http, self.heard)) else ()
        return max((waited_s for place, (_, waited_s) in self.blocked.items() if place not in harmless), default=0.0)

    def take(self) -> dict[str, Any]:
        """All since the last `take`, as plain data; {} when there is nothing."""
        taken = raised_as_plain(self.raised)
        for key in _BY_OPERATION_AND_SECOND:
            if counts := getattr(self, key):
                taken[key] = {name: dict(seconds) for name, seconds in counts.items()}
                counts.clear()
        if self.sends:
            taken["sends"] = {name: dict(seconds) for name, seconds in self.sends.items()}
            self.one_way.update(self.sends)
            self.sends.clear()
        for name in ("refused", "idle", "destinations", "acknowledged_by", "client_errors", "rejected_replies"):
            if counter := getattr(self, name):
                taken[name] = dict(counter)
                setattr(self, name, Counter())
        for name in (
            "heard",
            "custom",
            "one_way",
            "unchecked",
            "compared",
            "possible_streams",
            "intervals",
            "after_on_start",
            "waits_of_script",
        ):
            if new := getattr(self, name) - self._taken.setdefault(name, set()):
                taken[name] = sorted(new)
                self._taken[name] |= new
        if self._new_roles:
            taken["roles"], self._new_roles = self._new_roles, {}
        if self.diverted:
            taken["diverted"], self.diverted = dict(self.diverted), Counter()
            taken["diverted_to"] = {name: _names(sorted(paths)) for name, paths in self.diverted_to.items()}
            self.diverted_to = {}
        if self.observed:
            taken["observed"] = [[*key, text, dict(seconds)] for key, (text, seconds) in self.observed.items()]
            self.observed = {}
        if activity := {key: dict(seconds) for key, seconds in self.activity.items() if seconds}:
            taken["activity"], self.activity = activity, {key: Counter() for key in self.activity}
        for name in ("streams", "load", "interruptions", "redirects", "failure_places", "counts", "lateness"):
            if part := getattr(self, name).take():
                taken[name] = part
        taken |= self.diverted_samples.take() | self.related_redirects.take_entry()
        if redirect_steps := self.redirect_steps.take():
            taken["hops"] = redirect_steps  # the key of release 0.6.0
        if replies := self.replies.take():
            taken["replies"] = replies
        if self.load.unattributed:
            taken["unattributed"], self.load.unattributed = self.load.unattributed, 0
        if self.stalls:
            taken["stalls"] = self.stalls.take()
        if self.last_writes:
            taken["last_writes"], self.last_writes = self.last_writes, {}
        if self.script_errors:
            taken["script_errors"], self.script_errors = self.script_errors, {}
        if self.blocked:
            taken["blocked"], self.blocked = self.blocked, {}
        if self.users_until_s is not None:
            taken["users_until_s"], self.users_until_s = self.users_until_s, None
        self.raised = {}
        return taken

    def add(self, taken: dict[str, Any], shift_s: float = 0) -> None:
        """What another has taken, whose clock is so many seconds behind. Errors: ValueError, TypeError."""
        self.stalls.add(taken.get("stalls", ()), shift_s)
        if "interruptions" in taken:
            self.interruptions.add(taken["interruptions"], shift_s)
        shift_s = round(shift_s)
        for key, seconds in taken.get("activity", {}).items():
            if key in self.activity:
                add_counts(self.activity[key], seconds, shift_s)
        self.load.add(taken.get("load", {}), shift_s)
        self.lateness.add(taken.get("lateness", {}), shift_s)
        # Most reports of a fleet have nothing else.
        if taken.keys() - {"activity", "load", "stalls", "lateness", "interruptions"}:
            self._add_occasional(taken, shift_s)

    def _add_occasional(self, taken: dict[str, Any], shift_s: int) -> None:
        add_taken_raised(self.raised, taken, shift_s)
        for operation, seconds in taken.get("sends", {}).items():
            self.add_sends(redact(str(operation)), seconds, shift_s)
        for key in _BY_OPERATION_AND_SECOND:
            for operation, seconds in taken.get(key, {}).items():
                add_counts(getattr(self, key)[redact(str(operation))], seconds, shift_s)
        for kind, subject, text, seconds in taken.get("observed", ()):
            add_counts(self._seconds_of(str(kind), str(subject), str(text)), seconds, shift_s)
        self.streams.add(taken.get("streams", {}), shift_s)
        self.replies.add(taken.get("replies", {}))
        self.redirects.add(taken.get("redirects", []), shift_s)
        self.diverted_samples.add(taken, shift_s)
        self.related_redirects.add_entry(taken, shift_s)
        self.failure_places.add(taken.get("failure_places", []), shift_s)
        self.redirect_steps.add(taken.get("hops", ()))
        self.counts.add(taken.get("counts", {}))
        self.load.unattributed += int(taken.get("unattributed", 0))
        self.refused.update(_counts(taken.get("refused", {})))
        self.idle.update(_counts(taken.get("idle", {})))
        _count_bounded(self.destinations, _counts(taken.get("destinations", {})))
        _count_bounded(self.acknowledged_by, _counts(taken.get("acknowledged_by", {})))
        _count_bounded(self.client_errors, _counts(taken.get("client_errors", {})))
        _count_bounded(self.rejected_replies, _counts(taken.get("rejected_replies", {})))
        _count_bounded(self.diverted, _counts(taken.get("diverted", {})))
        for operation, paths in taken.get("diverted_to", {}).items():
            for path in _names(paths):
                self._note_diversion(str(operation), path)
        self.custom.update(_names(taken.get("custom", ())))
        self.heard.update(_names(taken.get("heard", ())))
        for operation, role in taken.get("roles", {}).items():
            self.note_role(redact(str(operation)), Role(role))
        self.after_on_start.update(_names(taken.get("after_on_start", ())))
        self.waits_of_script.update(map(str, taken.get("waits_of_script", ())))
        self.one_way.update(_names(taken.get("one_way", ())))
        self.possible_streams.update(_names(taken.get("possible_streams", ())))
        self.compared.update(_names(taken.get("compared", ())))
        self.unchecked.update(_names(taken.get("unchecked", ())))
        self.intervals.update(_names(taken.get("intervals", ())))
        for where, (count, longest_s) in taken.get("blocked", {}).items():
            self.add_blocked(str(where), int(count), float(longest_s))
        for ledger, second in _counts(taken.get("last_writes", {})).items():
            self.last_writes[ledger] = max(self.last_writes.get(ledger, 0), second + shift_s)
        for second, message in taken.get("script_errors", {}).items():
            self.script_errors.setdefault(int(second) + shift_s, redact(str(message)))
        if "users_until_s" in taken:
            self.users_until_s = max(self.users_until_s or 0, int(taken["users_until_s"]) + shift_s)


def _count_bounded(counter: Counter[str], more: dict[str, int]) -> None:
    for name, count in more.items():
        counter[name if name in counter or len(counter) < ADDRESSES_KEPT else OTHERS] += count


def _counts(given: dict[Any, Any]) -> dict[str, int]:
    return {str(name): int(count) for name, count in given.items()}


def _names(given: Iterable[Any]) -> list[str]:
    return [redact(str(name)) for name in given]
