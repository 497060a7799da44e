"""Deletes the objects of a mixed load, however its test ends. Its result is the only list of what is left behind."""

import contextlib
import itertools
import logging
import os
import signal
import time
from collections.abc import Mapping, Sequence
from dataclasses import asdict
from http import HTTPStatus
from pathlib import Path
from typing import Any, ClassVar, Final

import gevent
import requests
from locust import events
from locust.env import Environment
from locust.runners import WorkerRunner

from swarmproof.core.redaction import redact
from swarmproof.judge.verdict import plural
from swarmproof.load.final_reading.phase import READERS, FinalReadPhase
from swarmproof.records.histories import resource_notes as notes
from swarmproof.records.histories.events import EventLog
from swarmproof.records.plain_text import printable
from swarmproof.records.run.read_protocol import skip_clean_up_file
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.step_progress import StallTimer, publishing
from swarmproof.records.steps import tracked
from swarmproof.workloads.mixed_load.dependencies import Dependencies, Holdings
from swarmproof.workloads.mixed_load.objects import Objects
from swarmproof.workloads.resources.api import Api, Exchange
from swarmproof.workloads.resources.documents import texts_in
from swarmproof.workloads.resources.endpoint import Request
from swarmproof.workloads.resources.final_steps import ResourceProofs, ResourceRaces, ResourceStep
from swarmproof.workloads.resources.proof import DELETE, ResourceProof
from swarmproof.workloads.resources.routes import Matcher, Routes, key_of
from swarmproof.workloads.resources.tombstones import Change

logger = logging.getLogger("swarmproof.fleet")

_PROCESS: Final = "resource-clean-up"
_LEFT_BEHIND_FILE: Final = "left-behind.txt"
_GONE: Final = (404, 410)
#: The clean-up stops after so many requests in a row without a response.
_MAX_UNANSWERED: Final = 3
_DELETING: Final = "deleting the test's objects"
_CHECKING: Final = "checking what remains"
#: The wait for the proofs that are under way. The object of a create that is cut off would have no known id.
_PROOFS_S: Final = 5.0
#: For the same reason, the users may finish their turns.
_STOP_TIMEOUT_S: Final = 10
#: Under plain Locust, the final reads and races get so long after SIGTERM, which SIGKILL usually follows.
_READS_AFTER_SIGTERM_S: Final = 3.0


class CleanUp:
    """Of one `MixedLoad`. Workers report their objects, and the master deletes them."""

    def __init__(self, headers: Mapping[str, str]) -> None:
        self.holdings = Holdings()
        self._dependencies = Dependencies()
        #: By name, also of the parents that are no resources.
        self.routes: dict[str, Routes] = {}
        self._of_workers: dict[str, Holdings] = {}
        self._headers = headers
        self._names: list[str] = []
        self._is_due = False
        #: The paths that are known to be gone, so that an interrupted clean-up continues where it was.
        self._removed: set[str] = set()
        self._run: RunDirectory | None = None
        events.init.add_listener(self._on_init)

    def add(self, objects: Objects) -> None:
        self.add_parent(objects)
        self._names.append(objects.name)
        _CleanUpStep.by_resource[objects.name] = self
        READERS.add(_CleanUpStep)

    def add_parent(self, objects: Objects) -> None:
        """Unlike `add`, this needs no ledger."""
        self.routes[objects.name] = objects.routes
        parent = objects.parent.name if objects.parent else None
        self._dependencies.add(objects.name, parent, [other.name for other in objects.referred])

    def _on_init(self, environment: Environment, **_: Any) -> None:
        hooks, runner = environment.events, environment.runner
        _end_on_hangup()
        if isinstance(runner, WorkerRunner):
            hooks.report_to_master.add_listener(self._report)
        else:
            environment.stop_timeout = environment.stop_timeout or _STOP_TIMEOUT_S
            hooks.worker_report.add_listener(self._receive)
            hooks.quit.add_listener(lambda **_: self._run_at_exit(environment.host))

    def _report(self, data: dict[str, Any], **_: Any) -> None:
        data[self._report_key] = asdict(self.holdings)

    def _receive(self, client_id: str, data: dict[str, Any], **_: Any) -> None:
        self._of_workers[client_id] = Holdings(**data.get(self._report_key, {}))

    @property
    def _report_key(self) -> str:
        return f"objects of {self._names[:1]}"

    def begin_test(self, run: RunDirectory) -> None:
        self._is_due, self._run, self._removed = True, run, set()

    def _run_at_exit(self, host: str | None) -> None:
        """Clean up if the final reads never began."""
        if self._is_due and self._run:
            with publishing(self._run, logger.info):
                self.run(host, has_verdict=False)

    def run(self, host: str | None, *, has_verdict: bool = True) -> dict[str, list[str]]:
        """Clean up once for each test. Return the keys that remain, by resource; nothing if it was done before."""
        if not self._is_due:
            return {}
        objects, reasons = self._objects(), dict[str, str]()
        interruption = None
        try:
            self._remove(objects, host or "", reasons)
        except KeyboardInterrupt as error:
            interruption = error
            with contextlib.suppress(KeyboardInterrupt):
                logger.warning("%s; press Ctrl-C to list them instead", _DELETING)
                self._remove(objects, host or "", reasons)
        remaining = [
            (path, name, reasons.get(path, "the clean-up was interrupted"))
            for path, name in objects
            if path not in self._removed
        ]
        self._is_due = False
        lines = [printable(redact(f"{path}: {why}")) for path, _, why in remaining]
        file = self._write_list(lines)
        # What has no DELETE was expected to remain, so the verdict's line is enough.
        if any(self.routes[name].can_delete or interruption or not has_verdict for _, name, _ in remaining):
            which = f", such as {lines[0]}; see {file}" if file else f": {'; '.join(lines)}"
            with contextlib.suppress(OSError):  # the terminal may be gone
                # A run shows what a script prints, but not swarmproof's log.
                print(f"warning: {plural(len(lines), 'object')} may be left behind{which}", flush=True)
        if interruption:
            raise interruption
        keys: dict[str, list[str]] = {name: [] for name in self._names}
        for path, name, _ in remaining:  # a mere parent has no ledger, and counts for the first resource
            keys[name if name in keys else self._names[0]].append(redact(key_of(path)))
        return keys

    def _write_list(self, lines: Sequence[str]) -> Path | None:
        """`lines` has each remaining path with its reason. Several go into a file, if that can be written."""
        if self._run and lines[1:]:
            with contextlib.suppress(OSError):
                (file := self._run.file(_LEFT_BEHIND_FILE)).write_text("\n".join([*lines, ""]), encoding="utf-8")
                return file.absolute()
        return None

    def _remove(self, objects: Sequence[tuple[str, str]], host: str, reasons: dict[str, str]) -> None:
        """Delete the objects, and add to `reasons` why a path may remain."""
        with requests.Session() as session:
            session.trust_env = False  # as in Locust's clients: neither proxies nor the logins of ~/.netrc
            session.verify = os.environ.get("REQUESTS_CA_BUNDLE") or True
            session.headers.update(self._headers)
            remover = _Remover(Api(session, host), self.routes)
            shared = {key_of(path) for holdings in self._all_holdings for path in holdings.shared}
            has_kept, undeleted = False, dict[str, str]()
            due = [(path, name) for path, name in objects if self.routes[name].can_delete]
            for step in itertools.chain([_DELETING], itertools.repeat(_CHECKING)):
                removed_before = len(self._removed)
                for path, name in tracked(step, due):
                    if self._run and skip_clean_up_file(self._run).exists():
                        return
                    if path in self._removed:
                        continue
                    dependent = self._dependent(name, objects, undeleted) if key_of(path) in shared else None
                    if not (why := remover.remove(path, name, dependent)):
                        self._removed.add(path)
                        undeleted.pop(path, None)
                        continue
                    reasons[path] = why
                    if dependent:
                        has_kept = True
                    elif self.routes[name].can_delete:
                        undeleted[path] = name
                # One without a DELETE may have gone with its parent, which frees what it referred to.
                may_free_more = has_kept and len(self._removed) > removed_before
                if step == _CHECKING and not may_free_more:
                    return
                due = list(objects)

    def _dependent(self, name: str, objects: Sequence[tuple[str, str]], undeleted: Mapping[str, str]) -> str | None:
        remaining = {other for path, other in objects if path not in self._removed}
        remaining.update(other for holdings in self._all_holdings for other in holdings.unlocated)
        return self._dependencies.dependent(name, remaining, set(undeleted.values()))

    @property
    def _all_holdings(self) -> list[Holdings]:
        return [self.holdings, *self._of_workers.values()]

    def _objects(self) -> list[tuple[str, str]]:
        """Return each path with its resource, parents last: also of proofs and races, copies, and what came back."""
        pairs = [pair for holdings in self._all_holdings for pair in holdings.existing.items()]
        until_s = time.monotonic() + _PROOFS_S
        for name in self._names:
            if auditor := ResourceProofs.auditors.get(name):
                pairs += [(path, name) for path in auditor.may_exist(max(0.0, until_s - time.monotonic()))]
        distinct = {key_of(path): (path, name) for path, name in pairs}
        declared = {name: place for place, name in enumerate(self.routes)}  # each after those that it needs
        return sorted(distinct.values(), key=lambda pair: declared[pair[1]])[::-1]


class _Remover:
    def __init__(self, api: Api, routes: Mapping[str, Routes]) -> None:
        self._routes = routes
        #: The login has read an object, so a 403 can mean absence.
        self._can_read = False
        self._api, self._progress, self._unanswered, self._last_status = api, StallTimer(), 0, 0

    def remove(self, path: str, name: str, dependent: str | None) -> str:
        """Return why the object may remain, or "". If a `dependent` resource needs it, it is only read."""
        if self._unanswered >= _MAX_UNANSWERED:
            return "the application does not answer"
        if self._progress.has_expired:
            return f"the clean-up made no progress for {self._progress.limit_s:g} s"
        why = self._delete(path, name, dependent)
        if not why or 0 < self._last_status < HTTPStatus.INTERNAL_SERVER_ERROR:  # a refusal settles an object too
            self._progress.restart()
        return why

    def _delete(self, path: str, name: str, dependent: str | None) -> str:
        auditor = ResourceProofs.auditors.get(name)
        proof = (auditor and auditor.proof) or ResourceProof()
        routes = self._routes[name]
        read = self._send(routes.get(path))
        self._can_read |= read.ok
        was_present = auditor is not None and key_of(path) in auditor.present
        is_believed = read.ok or (self._can_read and not was_present)
        if read.status in _GONE or (is_believed and proof.shows_absence(read)):
            return ""
        if not read.ok:
            return str(read)
        if not routes.can_delete:
            return "it has no DELETE"
        if dependent:
            return f"it was kept, because a leftover of {dependent} may need it"
        copied_text = auditor.copies.get(path, "") if auditor else ""
        if not (texts := texts_in(read.document or read.text)) or (copied_text and copied_text not in texts):
            return "it shows no text of this test, and may be another object"
        values = routes.shown_ids(read.document) | Matcher(routes).placeholders(path)
        if lacking := [placeholder for placeholder in routes.delete.names if placeholder not in values]:
            return f"its read does not show the {lacking[0]} that a DELETE needs"
        if not (reply := self._send(routes.delete.request(values))).ok:
            return str(reply)
        again = self._send(routes.get(path))
        is_marked = DELETE not in proof.operations and Change.between(read.document, again.document).flags
        is_there = (
            again.ok
            and texts <= texts_in(again.document or again.text)
            and not (is_marked or proof.shows_absence(again))
        )
        return f"it is still there, although {reply}" if is_there else ""

    def _send(self, request: Request) -> Exchange:
        reply = self._api.exchange(request)
        self._unanswered = 0 if reply.status else self._unanswered + 1
        self._last_status = reply.status or 0
        return reply


class _CleanUpStep(ResourceStep):
    """Follows all checks and precedes the verdict, which lists what remains."""

    rank = ResourceRaces.rank + 1
    cleans_up = True
    by_resource: ClassVar[dict[str, CleanUp]] = {}

    def __init__(self, phase: FinalReadPhase) -> None:
        super().__init__(phase)
        for one in self.by_resource.values():
            one.begin_test(phase.run)
        self._watcher = None
        if not phase.is_supervised:  # a supervisor sends SIGTERM also to end the load early
            self._watcher = gevent.signal_handler(signal.SIGTERM, phase.end_within, _READS_AFTER_SIGTERM_S)

    def read(self) -> None:
        host = self.phase.environment.host
        if remaining := {name: keys for one in self.by_resource.values() for name, keys in one.run(host).items()}:
            with contextlib.closing(EventLog(self.phase.run.events_dir / f"{_PROCESS}.msgpack", _PROCESS)) as log:
                for name, keys in remaining.items():
                    notes.add_note(log, name, notes.CLEANED, paths=keys)

    def can_be_cut_short(self) -> bool:
        return not any(auditor.is_creating for auditor in ResourceProofs.auditors.values())

    def close(self) -> None:
        self.read()
        if self._watcher:
            self._watcher.cancel()


def _end_on_hangup() -> None:
    """Treat SIGHUP like SIGTERM, unless it is ignored, as under `nohup`, or handled."""
    if hasattr(signal, "SIGHUP") and signal.getsignal(signal.SIGHUP) == signal.SIG_DFL:

        def terminate(number: int, _frame: object) -> None:
            signal.signal(number, signal.SIG_IGN)  # the shell and the kernel each send one
            os.kill(os.getpid(), signal.SIGTERM)

        signal.signal(signal.SIGHUP, terminate)
