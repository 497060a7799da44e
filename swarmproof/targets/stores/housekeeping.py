"""Preflight, registration and cleanup at a cluster that swarmproof did not start.

Each step opens new connections and asks for the node's role on them, so a failover between two steps cannot direct a
write to a replica. Nodes are asked in threads, which are greenlets inside Locust.

A run marks its data, because a name does not prove that an object is ours.
"""

import os
import re
import socket
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from contextvars import copy_context
from dataclasses import dataclass, field
from typing import Any, Final

import gevent
from gevent import monkey

from swarmproof.core.network.addresses import format_address
from swarmproof.core.process_identity import identify
from swarmproof.core.redaction import redact, remember_secret
from swarmproof.protocols.host import BadHost
from swarmproof.records.step_progress import StallTimer
from swarmproof.records.steps import observing
from swarmproof.targets.stores.address import HIDDEN, parse_store_host
from swarmproof.targets.stores.answering import Withheld, words_of
from swarmproof.targets.stores.asyncio_store import LoneAsyncioStore, is_asyncio
from swarmproof.targets.stores.run_notes import RunNote, is_mark
from swarmproof.targets.stores.schemes import known_schemes, store_class
from swarmproof.targets.stores.store import Node, Preflight, Standing, Store
from swarmproof.targets.stores.url_check import check_url

LISTENS_WITHIN_S: Final = 1.0
CONNECT_WITHIN_S: Final = 4.0
REQUEST_WITHIN_S: Final = 10.0
#: Counted from the last progress that the store has reported, such as a batch of deleted keys.
STEP_WITHIN_S: Final = 120.0
#: A node may be starting, an election may be in progress, or a load balancer may have chosen a replica.
FIND_LEADER_WITHIN_S: Final = 3.0
RETRY_AFTER_S: Final = 0.1
#: A load balancer may choose a server that is down, or cut a connection; the next one may go elsewhere.
MAX_ATTEMPTS: Final = 4
# How the client libraries describe a connection that ended without an answer.
_DROPPED: Final = re.compile("connection closed by|closed the connection|reset by peer|lost connection", re.IGNORECASE)
UNREPORTED: Final = "whatever remove_run() found"


class ClusterError(Exception):
    """The cluster cannot be used. One sentence, without secrets."""


class Unreachable(ClusterError):
    """Nothing listens at any address."""


class NoLeader(ClusterError):
    """All nodes that answer are replicas."""


class Unsafe(ClusterError):
    """A run could displace the store's other data."""


class PlainSocket(Store):
    """For a protocol without a Store class: only reachability is checked."""

    def connect(self, node: Node) -> Any:
        return socket.create_connection((node.host, node.port), node.timeout_s)


@dataclass
class Survey:
    """The result of a preflight. `roles` is by address."""

    roles: dict[str, str] = field(default_factory=dict)
    creates: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)


@dataclass
class _Visit:
    """The outcome of one connection to one node."""

    node: Node
    connected: bool = False
    listens: bool = False
    standing: Standing | None = None
    result: Any = None
    error: str = ""
    is_unsafe: bool = False
    progress: StallTimer = field(default_factory=lambda: StallTimer(STEP_WITHIN_S))

    @property
    def address(self) -> str:
        return format_address(self.node.host, self.node.port)

    @property
    def leads(self) -> bool:
        return self.connected and (self.standing is None or self.standing.leads)

    @property
    def was_dropped(self) -> bool:
        return not self.connected and _DROPPED.search(self.error) is not None

    @property
    def role(self) -> str:
        if not self.connected:
            return "refuses the connection" if self.listens else "unreachable"
        return "reachable" if self.standing is None else "primary" if self.leads else "replica"


class Housekeeper:
    """For one run at one cluster. `new_store` makes an unconnected `kind`. All steps raise ClusterError."""

    def __init__(self, kind: type[Store], new_store: Callable[[], Store], nodes: Sequence[Node], mark: str) -> None:
        self.mark = mark
        self.connect_within_s = CONNECT_WITHIN_S
        self.can_remove = bool(kind.having(["remove_run"]))
        self.can_list = bool(kind.having(["list_runs"]))
        self._counts_evictions = bool(kind.having(["eviction_counts"]))
        self._new_store = new_store
        self._nodes = [node._replace(timeout_s=REQUEST_WITHIN_S) for node in nodes]

    @classmethod
    def at(cls, url: str, mark: str = "", *, password: str = "", tls_ca: str = "") -> Housekeeper:
        """For a built-in store. Raises BadHost."""
        host, login = parse_store_host(url, password, tls_ca)
        kind = _class_for(host.scheme)
        check_url(kind, host, login)

        def new_store() -> Store:
            store = kind()
            store.run_mark = mark or "00000000"  # stores recognize an existing cluster by it
            return LoneAsyncioStore(store) if is_asyncio(kind) else store

        return cls(kind, new_store, login.nodes(host, None), mark)

    def preflight(self) -> Survey:
        """Inspect every node, and change nothing."""
        visits = self._find_leaders(lambda store: store.preflight())
        survey = Survey()
        for visit in visits:
            if visit.leads and visit.error:
                raise (Unsafe if visit.is_unsafe else ClusterError)(f"{visit.address}: {visit.error}")
            found = visit.result or Preflight()
            survey.roles[visit.address] = found.role or visit.role
            survey.creates += [one for one in found.creates if visit.leads and one not in survey.creates]
            survey.warnings += [one for one in found.warnings if one not in survey.warnings]
            if visit.error:
                survey.warnings.append(f"{visit.address}: {visit.error}")
        return survey

    def register(self, process: str | None = None) -> None:
        """Create what the load needs, and store the run's note. `process` runs the test; by default this one."""

        def work(store: Store) -> None:
            store.prepare()
            if self.can_list:
                store.register_run(self.mark, str(RunNote.now(process or identify(os.getpid()))))
            else:
                self._read_anything(store)

        self._at_one_leader(work)

    def renew(self, process: str) -> None:
        """Store the note again. `process` "": the run has ended."""
        if self.can_list:
            self._at_one_leader(lambda store: store.register_run(self.mark, str(RunNote.now(process))))

    def evictions(self) -> dict[str, int]:
        """How many keys each leader's process has evicted so far. Empty if that is not known; never raises."""
        with suppress(ClusterError):
            found = self._at_all_leaders(lambda store: store.eviction_counts()) if self._counts_evictions else []
            return {server: count for counts in found for server, count in counts.items()}
        return {}

    def runs(self) -> dict[str, RunNote]:
        """The registered runs, by mark."""
        return {mark: note for mark, stored in self.marks().items() if (note := RunNote.parse(stored))}

    def marks(self) -> dict[str, object]:
        """All that looks like a run's mark, with what is stored in the place of its note; None if nothing is."""
        found: dict[str, object] = {}
        for listed in self._at_all_leaders(lambda store: store.list_runs()):
            for name, stored in listed.items():
                mark = name.decode(errors="replace") if isinstance(name, bytes) else name
                if is_mark(mark) and found.get(mark) is None:
                    found[mark] = stored
        return found

    def remove(self, mark: str = "") -> list[str]:
        """Remove this run's data, or another's. Returns what was removed."""
        mark = mark or self.mark
        if not is_mark(mark):
            raise ClusterError(f"{mark!r} is not the mark of a run, which has eight hex digits")
        results = self._at_all_leaders(lambda store: store.remove_run(mark))
        phrases = [one for result in results for one in _phrases(result) or ()]
        return [*phrases, UNREPORTED] if any(_phrases(result) is None for result in results) else phrases

    def _read_anything(self, store: Store) -> None:
        """Many libraries connect and log in only with the first request."""
        try:
            store.get(f"{self.mark}/r0")
        except Exception as error:
            is_answer = store.is_refusal(error) and not isinstance(error, ConnectionError)
            if not is_answer and not isinstance(error, NotImplementedError):
                raise

    def _at_one_leader(self, work: Callable[[Store], Any]) -> None:
        failed = []
        for visit in self._each_leader(work):
            if not visit.error:
                return
            failed.append(visit)
        raise ClusterError(_errors(failed))

    def _at_all_leaders(self, work: Callable[[Store], Any]) -> list[Any]:
        """`work` must be repeatable: after an error it begins again on a new connection."""
        visits = list(self._each_leader(work, MAX_ATTEMPTS))
        if any(visit.error for visit in visits):
            raise ClusterError(_errors(visits))
        return [visit.result for visit in visits]

    def _each_leader(self, work: Callable[[Store], Any], attempts: int = 1) -> Iterator[_Visit]:
        """One after the other: nodes that all accept writes would conflict."""
        visits = self._find_leaders(lambda _: None)
        if not any(visit.leads for visit in visits):
            roles = ", ".join(f"{visit.address}: {visit.error or visit.role}" for visit in visits)
            raise NoLeader(f"no node accepts writes ({roles}); add the primary to the host")
        for leader in (visit.node for visit in visits if visit.leads):
            for _ in range(attempts):
                (visit,) = self._until_one_leads([leader], work, on_replicas=False)
                if not (visit.leads and visit.error):
                    break
            if not visit.leads:
                visit.error = visit.error or "it has become a replica"
            yield visit

    def _find_leaders(self, inspect: Callable[[Store], Any]) -> list[_Visit]:
        visits = self._until_one_leads(self._nodes, inspect, on_replicas=True)
        if any(visit.connected for visit in visits):
            return visits
        if any(visit.listens for visit in visits):
            raise ClusterError(f"no node accepts the connection ({_errors(visits)})")
        raise Unreachable(f"the cluster cannot be reached ({_errors(visits)})")

    def _until_one_leads(
        self, nodes: Sequence[Node], work: Callable[[Store], Any], *, on_replicas: bool
    ) -> list[_Visit]:
        deadline = time.monotonic() + FIND_LEADER_WITHIN_S
        visits: dict[int, _Visit] = {}
        drops = 0
        while True:
            visits |= {visit.node.number: visit for visit in self._visit_all(nodes, work, on_replicas)}
            # A refused login is not repeated: that could lock the account.
            nodes = [visit.node for visit in visits.values() if visit.connected or not visit.listens]
            dropped = [visit.node for visit in visits.values() if visit.was_dropped]
            if dropped and (drops := drops + 1) < MAX_ATTEMPTS:
                nodes, deadline = nodes + dropped, time.monotonic() + FIND_LEADER_WITHIN_S
            if not nodes or any(visit.leads for visit in visits.values()) or time.monotonic() >= deadline:
                return list(visits.values())
            time.sleep(RETRY_AFTER_S)

    def _visit_all(self, nodes: Sequence[Node], work: Callable[[Store], Any], on_replicas: bool) -> list[_Visit]:
        visits = [_Visit(node) for node in nodes]
        abandoned = threading.Event()
        threads = [
            threading.Thread(
                target=copy_context().run, args=(self._visit, visit, work, on_replicas, abandoned), daemon=True
            )
            for visit in visits
        ]
        began = time.monotonic()
        try:
            for thread in threads:
                thread.start()
            for index, (visit, thread) in enumerate(zip(visits, threads, strict=True)):
                thread.join(max(began + self.connect_within_s - time.monotonic(), 0))
                while visit.connected and thread.is_alive() and not visit.progress.has_expired:
                    thread.join(visit.progress.left_s)
                if thread.is_alive():
                    error = visit.error or f"no answer within {time.monotonic() - began:.0f} s"
                    visits[index] = _Visit(visit.node, error=error)
        finally:
            abandoned.set()
        return visits

    def _visit(
        self, visit: _Visit, work: Callable[[Store], Any], on_replicas: bool, abandoned: threading.Event
    ) -> None:
        node, store = visit.node, self._new_store()
        try:
            with _limit(visit.progress):
                store.connection = store.connect(node)
                if store.connection is None:
                    raise TypeError("connect() returned no connection")
                visit.standing = store.standing()
                if on_replicas and visit.standing is None and not listens(node.host, node.port):
                    self._read_anything(store)  # an embedded store listens nowhere
                visit.connected = True
                if (on_replicas or visit.leads) and not abandoned.is_set():
                    visit.result = work(store)
        except (Exception, gevent.Timeout) as error:  # kazoo raises the latter
            visit.error = redact_password(words_of(error), node.password)
            visit.is_unsafe = isinstance(error, Withheld)
            visit.listens = visit.connected or visit.was_dropped or listens(node.host, node.port)
        finally:
            if store.connection is not None:
                with suppress(Exception, gevent.Timeout), _limit(StallTimer(1.0)):
                    store.disconnect()


def listens(host: str, port: int) -> bool:
    """Not all libraries distinguish a node that is down from one that refuses a login."""
    try:
        socket.create_connection((host, port), LISTENS_WITHIN_S).close()
    except OSError:
        return False
    return True


def _phrases(result: object) -> list[str] | None:
    """Return what `remove_run` says that it removed; None if it does not say."""
    if isinstance(result, str):
        return [result] if result else None
    return [str(one) for one in result] if isinstance(result, list | tuple) else None


@contextmanager
def _limit(progress: StallTimer) -> Iterator[None]:
    """Inside Locust a call can be interrupted, even if its library has no timeout."""
    timeout = gevent.Timeout(progress.limit_s if monkey.is_module_patched("socket") else None)

    def restart(_step: str, _share: float) -> None:
        progress.restart()
        timeout.cancel()
        timeout.start()

    with timeout, observing(restart):
        yield


def _errors(visits: Sequence[_Visit]) -> str:
    by_error: dict[str, list[str]] = {}
    for visit in visits:
        by_error.setdefault(visit.error, []).append(visit.address)
    return "; ".join(f"{', '.join(addresses)}: {error}" for error, addresses in by_error.items() if error)


def redact_password(text: str, password: str) -> str:
    """In a library's error even an ordinary word is hidden, if it stands alone and is the password."""
    if password:
        remember_secret(password)
        text = re.sub(rf"(?<![\w.]){re.escape(password)}(?!\.?\w)", HIDDEN, text)
    return redact(text)


def _class_for(scheme: str) -> type[Store]:
    if scheme == "kv":
        return PlainSocket
    if scheme not in known_schemes():
        raise BadHost(f"there is no built-in store {scheme}://")
    return store_class(scheme)
