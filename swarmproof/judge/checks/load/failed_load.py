"""Finds the load that was attempted and never worked: all of it, a worker, a user class, a route or a request name."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cached_property
from textwrap import shorten
from typing import Final, NamedTuple

from swarmproof.core.listing import name_some
from swarmproof.core.message import LOWER_LOAD, SEE_EXAMPLES, SEE_REQUESTS, SERVER_LOG, TRY
from swarmproof.core.redaction import redact
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.case import Case
from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.delivery.account import ClassLoad, classes_of, workers_of
from swarmproof.judge.checks.load.routes import REPEATED, failed_routes
from swarmproof.judge.checks.performance.default_limit.advice import tolerating_options
from swarmproof.judge.checks.performance.thresholds import (
    accepted_failures,
    missed_failures,
    misses_time_limit,
)
from swarmproof.judge.holding import holding_classes, only_holds
from swarmproof.judge.kinds import (
    FAILED_CLASS,
    FAILED_NAME,
    FAILED_WORKER,
    FEWER_USERS,
    NO_CONNECTION,
    NO_SUCCESS,
    OVERLOAD,
    UNANSWERED_REQUESTS,
)
from swarmproof.judge.outages.detection import RELAPSE_S
from swarmproof.judge.outages.reconnects import is_overloaded
from swarmproof.judge.outages.request_timeline import STALL_FACTOR
from swarmproof.judge.verdict import grouped, plural
from swarmproof.records.measurements.latency import CANCELLED, FAILED, OK, UNKNOWN, LatencyStore
from swarmproof.records.measurements.request_names import ADVICE, OTHER_NAMES, is_folded
from swarmproof.records.measurements.roles import Role
from swarmproof.records.measurements.violations import INFORMATIONAL
from swarmproof.records.run.load_kinds import NARROW_IDS, REFUSED_CERTIFICATE, UNRETURNED_IDS
from swarmproof.records.run.observations import Observation
from swarmproof.records.service.routes import without_ids

#: Among many URLs of an endpoint that fails now and then, some never succeed. A name is reported only if that
#: explains its failures with less than this probability.
_CHANCE: Final = 0.001
#: An error can be a whole page.
_ERROR_CHARS: Final = 160
_REMEDIES: Final = {
    REFUSED_CERTIFICATE: "add ?tls_ca=FILE to `host` to trust the certificate, tls_check_hostname=false if it has "
    "another name, or tls_verify=false to accept any",
    UNRETURNED_IDS: NARROW_IDS,
}

#: By request name, the number of each outcome.
_Requests = Mapping[str, Sequence[int]]


class _Failure(NamedTuple):
    """A request name or a route without any success."""

    subject: str
    names: Sequence[str]
    attempts: int
    #: Set if it worked for other classes.
    class_name: str = ""


class FailedLoad:
    """Each failure is reported once, for the largest part of the load that never worked."""

    def __init__(self, case: Case, latency: LatencyStore) -> None:
        self._case, self._latency, self._accounting = case, latency, Accounting(case)
        self._classes = classes_of(latency)
        self._all: _Requests = {name: latency.outcomes(name) for name in latency.operations()}
        self._unanswered = latency.unanswered()
        violations = case.protocol.counts if case.protocol else {}
        #: A wrong reply fails its request, but is a result of the test.
        self._answered_wrongly = {name for kind, name in violations if kind not in INFORMATIONAL}

    def observations(self) -> Iterator[Observation]:
        if whole := self.of_whole_load():
            yield whole
            return
        yield from self._of_workers()
        tolerances = self._accounting.tolerances
        accepted = accepted_failures(self._case)
        expected = accepted | {
            tolerance.subject for tolerance in tolerances if tolerance.name in ("failures", OVERLOAD)
        }
        missed = missed_failures(self._case)  # that limit gives the result
        reported: set[str] = set()
        holding = holding_classes(self._latency)
        for user_class in (row for row in self._classes if row.name not in holding):
            if names := self._why_class_failed(user_class, expected):
                if user_class.name in missed.classes or None in missed.names or missed.names.issuperset(names):
                    continue
                reported.update(user_class.recorded.requests)
                what = (
                    "got no reply" if self._only_waited(names) and not self._failing_redirect(names) else "never worked"
                )
                text = f"{user_class.name} {what}: {self._describe(names, user_class.recorded.requests)}"
                next_step = self._remedy(user_class.name) or self._next_step(names, self._subjects(names))
                yield Observation(FAILED_CLASS, user_class.name, text, next_step=next_step)
            elif _only_raised(user_class):
                calls = plural(user_class.recorded.raised_calls, "call")
                yield Observation(FAILED_CLASS, user_class.name, f"{user_class.name} never worked: its {calls} raised")
        if None not in accepted | missed.names:
            yield from self._of_names(accepted | reported | missed.names, expected, missed.classes)

    def of_whole_load(self) -> Observation | None:
        """Report a load without any success, unless a fault came before its first failure."""
        latency = self._latency
        fault_s = min((fault.requested_ns // NS_PER_S for fault in self._case.faults), default=None)
        names = self._failures_without_success(self._all)
        if not (names and latency.has_failures_before(fault_s) and self._case.info.load.errors):
            return None
        if len(self._case.events.ledger_acknowledgements):  # by a client that reports no requests
            return None
        if only_holds(latency):  # a failed `listen` is a dropped connection, and is reported as that
            return None
        is_unconnected = latency.count_in(Role.CONNECT, FAILED) and not latency.count_in(Role.CONNECT, OK)
        who = name_some([user_class.name for user_class in self._classes if user_class.recorded.requests])
        what = "request of a task" if latency.count_in(Role.SETUP, OK) and not is_unconnected else "request"
        where = f" from {redact(host)}" if (host := self._case.info.load.host) else ""
        text = f"{f'{who} never worked: ' if who else ''}no {what} got a valid reply{where}: {self._usual_error(None)}"
        next_step = self._remedy(None) or self._if_overloaded(names) or self._how_to_start_servers()
        return Observation(NO_CONNECTION if is_unconnected else NO_SUCCESS, "", text, next_step=next_step)

    def _how_to_start_servers(self) -> str:
        """Return "" unless plain Locust ran a built-in scenario."""
        if not (commands := self._case.info.invocation.server_commands):
            return ""
        listed = " and ".join(f"`{command}`" for command in commands)
        return f"if no server is running, start the reference server with {listed}; otherwise {SEE_REQUESTS}"

    def _of_workers(self) -> Iterator[Observation]:
        """Report the workers without any success, if their user classes worked elsewhere."""
        load = self._case.info.load
        has_hung = any(longest_us >= RELAPSE_S * 1e6 for _, longest_us in self._unanswered.values())
        workers = workers_of(self._latency, load)
        if not any(worker.succeeded for worker in workers):
            return
        for worker in (worker for worker in workers if worker.succeeded == 0):
            process = load.worker_counts[worker.name].process
            of_classes = (row.recorded.by_process for row in self._classes if process in row.recorded.by_process)
            similar = [(*outcomes, 0) for by_process in of_classes for outcomes in by_process.values()]
            if worker.failed and any(row[OK] for row in similar) and _is_systematic(worker.failed, similar):
                text = f"all {grouped(worker.failed)} requests of the worker {worker.name} failed, unlike the others'"
                yield Observation(FAILED_WORKER, worker.name, text)
            elif has_hung and worker.held and not worker.counted and worker.name not in load.lost_workers:
                text = f"the worker {worker.name} got no reply to its {plural(worker.held, 'request')}"
                yield Observation(FEWER_USERS, worker.name, text, next_step=f"run {TRY} on its machine")

    def _if_overloaded(self, names: Sequence[str]) -> str:
        return LOWER_LOAD if is_overloaded(self._latency, names) else ""

    def _remedy(self, class_name: str | None) -> str:
        """Return the next step for a cause that the clients of this class, or of any, have observed; or ""."""
        observed = self._latency.evidence.seconds_observed
        return next((remedy for kind, remedy in _REMEDIES.items() if observed(kind, class_name)), "")

    def _failures_without_success(self, requests: _Requests) -> list[str]:
        """Return the failed names, the most frequent first, if nothing shows that the tasks' work was done.

        A connection, its login and a message that could be sent do not show that. A push does if no call was made.
        """
        evidence = self._latency.evidence
        roles = {
            name: Role.CONNECT if evidence.is_connection_attempt(name) else evidence.role_of(name) for name in requests
        }
        working = {roles[name] for name, counts in requests.items() if counts[OK] and name not in evidence.one_way}
        if Role.REQUEST in working or not self._answered_wrongly.isdisjoint(requests):
            return []
        names = [name for name, counts in requests.items() if not counts[OK] and self._attempts(name, counts)]
        if Role.PUSH in working or any(requests[name][OK] for name in evidence.one_way & requests.keys()):
            names = [name for name in names if roles[name] is Role.REQUEST]
        return sorted(names, key=lambda name: -self._attempts(name, requests[name]))

    def _attempts(self, name: str, counts: Sequence[int]) -> int:
        """Count the failures, and the requests that had hung for seconds when their users were stopped."""
        if self._only_waited([name]) and self._misses_time_limit and self._waited_like_others([name]):
            return 0  # they are part of the slowness that already fails the run
        unanswered, longest_us = self._unanswered.get(name, (0, 0))
        is_hung = longest_us >= RELAPSE_S * 1e6 and not self._accounting.explanation(
            Observation(UNANSWERED_REQUESTS, name, "")
        )
        return counts[FAILED] + counts[UNKNOWN] + min(unanswered, counts[CANCELLED]) * is_hung

    def _waited_like_others(self, names: Collection[str]) -> bool:
        """Whether most requests of the run took about as long as these had waited, as under overload."""
        others = self._latency.histogram(None)
        longest_us = max(self._unanswered[name][1] for name in names)
        waits = sum(count for count, _ in self._unanswered.values())
        return 2 * (others.above(longest_us / STALL_FACTOR).total - waits) > others.total - waits

    @cached_property
    def _misses_time_limit(self) -> bool:
        return misses_time_limit(self._case)

    def _why_class_failed(self, user_class: ClassLoad, expected: Collection[str | None]) -> list[str]:
        """Only a tolerance or limit that names its requests can excuse a class without any success."""
        recorded = user_class.recorded
        names = self._failures_without_success(recorded.requests)
        if not names and None not in expected and user_class.has_run_tasks:
            of_tasks = user_class.task_requests
            names = self._failures_without_success(of_tasks)
            if sum(self._attempts(name, of_tasks[name]) for name in names) < REPEATED:
                return []
        return [name for name in names if name not in expected and not self._only_met_faults(name)]

    def _of_names(
        self, skipped: Collection[str | None], expected: Collection[str | None], skipped_classes: Collection[str]
    ) -> Iterator[Observation]:
        failures = [one for one in self._failed_names(skipped, expected) if one.class_name not in skipped_classes]
        # The result shows one next step for all of them.
        unexpected = [failure for failure in failures if failure.subject not in expected]
        names = [name for failure in unexpected for name in failure.names]
        subjects = list(dict.fromkeys(failure.subject for failure in unexpected))
        step = self._next_step(names, subjects) if unexpected else ""
        for failure in failures:
            who = f" for {failure.class_name}" if failure.class_name else ""
            is_unanswered = self._only_waited(failure.names) and not self._failing_redirect(failure.names)
            what = "got no reply" if is_unanswered else "never succeeded"
            text = f"{failure.subject} {what}{who} in {grouped(failure.attempts)} attempts"
            if failure.names[1:] and _folded_row(failure.subject) in self._all:
                text += f", not counting those under {OTHER_NAMES}"
            if not failure.class_name and 0 < (ended := sum(map(self._ended, failure.names))) < failure.attempts:
                text += f"; {grouped(failure.attempts - ended)} cut off while waiting, {grouped(ended)} failed"
            text += f": {self._usual_error(failure.names)}"
            yield Observation(FAILED_NAME, failure.subject, text, next_step=step)

    def _failed_names(self, skipped: Collection[str | None], expected: Collection[str | None]) -> Iterator[_Failure]:
        parts: dict[str, _Requests] = {user_class.name: user_class.recorded.requests for user_class in self._classes}
        similar = self._counts_by_form()
        left = self._judged_names().difference(skipped)
        for class_name, requests in {"": self._all, **(parts if len(parts) > 1 else {})}.items():
            attempts = +Counter(
                {name: self._attempts(name, row) for name, row in requests.items() if name in left and not row[OK]}
            )
            routes = self._routes({name: count for name, count in attempts.items() if name not in expected}, requests)
            for subject, names in (*routes.items(), *((name, [name]) for name in sorted(attempts, key=is_folded))):
                count = sum(attempts[name] for name in names if name in left)
                rows = [row for form in set(map(without_ids, names)) for row in similar[form]]
                if subject in expected:  # the folded row has the further URLs of a tolerated route
                    left.discard(_folded_row(subject))
                if _is_systematic(count, rows) and not all(map(self._only_met_faults, names)):
                    left.difference_update(names, [_folded_row(subject)] if names[1:] else ())
                    yield _Failure(subject, names, count, class_name)

    def _judged_names(self) -> set[str]:
        """Return the names of requests, apart from those whose wrong replies the protocol check reports."""
        names = {name for name in self._all if self._latency.evidence.role_of(name) in (Role.REQUEST, Role.SETUP)}
        return names.difference(self._answered_wrongly)

    def _counts_by_form(self) -> dict[str, list[Sequence[int]]]:
        """Return, for each form of a name such as "GET /items/#", the counts of each such name in each class."""
        similar: dict[str, list[Sequence[int]]] = defaultdict(list)
        for name, counts in self._all.items():
            of_classes = [row.recorded.requests[name] for row in self._classes if name in row.recorded.requests]
            similar[without_ids(name)] += of_classes or [counts]
        return similar

    def _routes(self, attempts: Mapping[str, int], requests: _Requests) -> dict[str, list[str]]:
        """Group failed names. Those that differ in words, and each failed repeatedly, are different pages."""
        working = [name for name, counts in requests.items() if counts[OK] or name in self._answered_wrongly]
        forms = Counter(map(without_ids, working))
        # The successes of a folded row are the route's, unless other URLs with ids account for them.
        explained = {_folded_row(name) for name in working if forms[without_ids(name)] > 1 or sum(requests[name]) == 1}
        return {
            route: names
            for route, names in failed_routes(attempts, working).items()
            if len(set(map(without_ids, names))) < len(names) or any(attempts[name] < REPEATED for name in names)
            if _folded_row(route) in explained or _folded_row(route) not in working
        }

    def _subjects(self, names: Sequence[str]) -> list[str]:
        """Replace the names that have ids with their routes."""
        routes = self._routes({name: self._attempts(name, self._latency.outcomes(name)) for name in names}, {})
        route_of = {name: route for route, members in routes.items() for name in members}
        return list(dict.fromkeys(route_of.get(name, name) for name in names))

    def _ended(self, name: str) -> int:
        """Count the failures that are not waits cut off by the end of the load."""
        counts = self._all[name]
        return counts[FAILED] + max(counts[UNKNOWN] - self._unanswered.get(name, (0, 0))[0], 0)

    def _only_waited(self, names: Collection[str]) -> bool:
        """Whether none of these requests ended, as when a long poll outlasts the run."""
        # A long wait is also counted as an unknown outcome.
        waits, outcomes = self._unanswered, self._latency.outcomes
        return all(name in waits and sum(outcomes(name)[:CANCELLED]) <= waits[name][0] for name in names)

    def _next_step(self, names: Sequence[str], subjects: Sequence[str]) -> str:
        tolerances = tolerating_options(self._latency, subjects)
        if self._only_waited(names):
            if self._waited_like_others(names):
                return f"most other requests were slow too: {LOWER_LOAD}"
            return (
                f"if {name_some(subjects, 2)} is meant to wait, as a long poll is, run longer than it waits or add "
                f"{tolerances}; otherwise look up {self._failing_redirect(names) or 'these requests'} in {SERVER_LOG}"
            )
        if all(map(is_folded, subjects)):
            return f"{ADVICE}; if these failures are expected, add {tolerances}"
        return self._if_overloaded(names) or (
            f"{SEE_EXAMPLES}, or run {TRY} to see {subjects[0]} with its reply; "
            f"if these failures are expected, add {tolerances}"
        )

    def _only_met_faults(self, name: str) -> bool:
        """Whether a name failed only during faults that then ended, as a rare task or a second login can."""
        faults, end_s = self._case.reach.faults_of_name(self._case.faults, name), self._latency.span().end_s
        periods = [
            (fault.requested_ns // NS_PER_S, fault.healed_ns // NS_PER_S + RELAPSE_S)
            for fault in faults
            if fault.took_effect and fault.healed_ns is not None and fault.healed_ns / NS_PER_S < end_s
        ]
        seconds = [
            at_s for at_s, _, counts in self._latency.counts_by_second(name) if counts[FAILED] or counts[UNKNOWN]
        ]
        return bool(seconds) and all(any(first <= at_s <= last for first, last in periods) for at_s in seconds)

    def _describe(self, names: Sequence[str], requests: _Requests) -> str:
        attempts = plural(sum(self._attempts(name, requests[name]) for name in names), "attempt")
        return f"{name_some(self._subjects(names), 2)} had no success in {attempts}: {self._usual_error(names)}"

    def _usual_error(self, names: Collection[str] | None) -> str:
        redirect = self._failing_redirect(names or self._all)
        return (f"after a redirect to {redirect}, " if redirect else "") + self._usual_message(names)

    def _failing_redirect(self, names: Collection[str]) -> str:
        attempts = sum(self._attempts(name, self._latency.outcomes(name)) for name in names)
        return self._latency.evidence.redirect_steps.to_blame(names, attempts)

    def _usual_message(self, names: Collection[str] | None) -> str:
        errors = [row for row in self._case.info.load.errors if names is None or f"{row.type} {row.operation}" in names]
        if names and self._only_waited(names):
            longest_s = max(self._unanswered[name][1] for name in names) / 1e6
            return f"there was no response when the users were stopped, after up to {longest_s:.1f} s"
        if not errors:
            return "there was no response" if self._unanswered.keys() >= set(names or ()) else "each failed"
        return shorten(redact(max(errors, key=lambda row: row.count or 0).error), _ERROR_CHARS, placeholder=" …")


def _only_raised(user_class: ClassLoad) -> bool:
    """Whether a call raised in every task, apart from those that the end of the load interrupted."""
    recorded = user_class.recorded
    return not user_class.succeeded and recorded.raised_calls >= max(
        REPEATED, recorded.tasks.total() - recorded.started
    )


def _is_systematic(failures: int, similar: Sequence[Sequence[int]]) -> bool:
    """Whether so many failures without a success are too many for chance. `similar` includes them."""
    failed = max(0, sum(counts[FAILED] + counts[UNKNOWN] for counts in similar) - failures)
    succeeded = sum(counts[OK] for counts in similar)
    share = failed / (failed + succeeded) if succeeded else 0.0
    return failures >= REPEATED and share**failures * len(similar) < _CHANCE


def _folded_row(name: str) -> str:
    """Return the row that takes further names of this request type, once there are too many."""
    return f"{name.partition(' ')[0]} {OTHER_NAMES}"
