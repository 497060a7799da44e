"""Preflight and cleanup in a Locust master or local runner, for clusters that swarmproof did not start.

    preflight -> register the run -> load, renewing its note -> final reads -> cleanup

Workers get the marks with the other options. Under a supervisor the process of the final reads cleans up.
"""

import logging
import os
import re
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, TypeGuard

import gevent
from locust import User, events
from locust.env import Environment

from swarmproof.core.network.addresses import Host
from swarmproof.core.process_identity import identify
from swarmproof.core.redaction import redact
from swarmproof.load import options
from swarmproof.load.control.environment_state import COMMANDER
from swarmproof.load.locust_adapter.environment.parts import available_classes
from swarmproof.load.locust_adapter.environment.state import EnvironmentState
from swarmproof.load.locust_adapter.listeners import listeners_of, prepend_listener
from swarmproof.load.options.own import own_option
from swarmproof.load.options.run_settings import RunSettings
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.records.histories.writers import Writer
from swarmproof.records.run.existing_clusters import (
    KEEP,
    REMOVE,
    UNSUPPORTED,
    ExistingCluster,
    read_clusters,
    write_clusters,
)
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import RunDirectory
from swarmproof.targets.stores.housekeeping import ClusterError, Housekeeper, NoLeader, Survey, Unreachable, Unsafe
from swarmproof.targets.stores.run_notes import RENEW_EVERY_S, new_mark

if TYPE_CHECKING:
    from swarmproof.users.kv.user import KvUser

logger = logging.getLogger(__name__)

options.offer("keep_data", "no_preflight")

_LOCAL: Final = ("127.0.0.1", "localhost", "::1")


class Registration:
    """The existing clusters of one test."""

    def __init__(self, environment: Environment) -> None:
        self._environment = environment
        self._is_supervised = _is_supervised(environment)
        self._process = identify(os.getppid() if self._is_supervised else os.getpid())
        self.clusters: list[tuple[ExistingCluster, Housekeeper]] = []
        self.run: RunDirectory | None = None
        self._renewing: Any = None

    def begin(self) -> None:
        """Inspect all clusters, then register the run at each. Raises ClusterError, having removed what it created."""
        parsed = self._environment.parsed_options
        replace(RunSettings.of(parsed), cluster_marks={}).store(parsed)
        found = self._inspect()
        for cluster, _, _ in () if self._is_supervised else found:
            for line in cluster.preflight_lines():
                logger.info("%s", line)
            for line in cluster.warnings:
                logger.warning("%s", line)
        try:
            self._register(found)
        except BaseException:
            for _, keeper in self.clusters:
                with suppress(ClusterError):
                    if keeper.can_remove:
                        keeper.remove()
            raise
        marks = {cluster.group: cluster.mark for cluster, _ in self.clusters}
        replace(RunSettings.of(parsed), cluster_marks=marks).store(parsed)
        if any(keeper.can_list for _, keeper in self.clusters):
            self._renewing = gevent.spawn(self._renew_forever)

    def _inspect(self) -> list[tuple[ExistingCluster, Housekeeper, bool]]:
        """With each cluster, whether to leave it alone for now: --no-preflight, or its class may need `on_start`."""
        environment = self._environment
        is_skipped = options.value(environment.parsed_options, "no_preflight")
        marks: dict[str, str] = {}
        found: dict[tuple[str, str], tuple[ExistingCluster, Housekeeper, bool]] = {}
        for user_class in filter(_has_housekeeper, environment.user_classes):
            user_class.hide_password(environment)  # if the test is refused, no later listener does
            try:
                host, group = user_class.target(environment), user_class.store_group(environment) or ""
                started = _kinds_started_at(host, environment)
                if started - {"command"} or (group, host.url) in found:
                    continue
                keeper = user_class.housekeeper(environment, host, marks.setdefault(group, new_mark()))
            except LocalProtocolError, options.OptionMistake:  # its users report that
                continue
            # A plan's command may be a tunnel or a pooler in front of an existing cluster.
            if keeper is None or (started and not keeper.can_remove):
                continue
            is_tentative = is_skipped or user_class.may_need_on_start()
            try:
                survey = Survey() if is_skipped else keeper.preflight()
            except ClusterError as error:
                if isinstance(error, Unreachable | Unsafe) or not is_tentative:
                    raise
                survey = Survey(warnings=[f"no preflight for {user_class.__name__} before its on_start: {error}"])
            wanted = KEEP if options.value(environment.parsed_options, "keep_data") else REMOVE
            writer = Writer(user_class.__name__, host, built_in=False)
            cleanup = wanted if keeper.can_remove else UNSUPPORTED
            cluster = ExistingCluster(writer, group, keeper.mark, cleanup, **vars(survey))
            cluster.has_script_tasks = any(map(_has_script_tasks, environment.user_classes))
            cluster.evictions_before = {} if is_tentative else keeper.evictions()
            found[group, host.url] = cluster, keeper, is_tentative
        return list(found.values())

    def _register(self, found: list[tuple[ExistingCluster, Housekeeper, bool]]) -> None:
        without_leader = {}
        for cluster, keeper, is_tentative in found:
            self.clusters.append((cluster, keeper))
            try:
                if not is_tentative:
                    keeper.register(self._process)
            except NoLeader as error:
                if keeper.can_remove:
                    self.clusters.pop()
                    without_leader[cluster.group] = error
        # One class may read at the replicas what another writes at the primary.
        for group in without_leader.keys() - {cluster.group for cluster, _ in self.clusters}:
            raise without_leader[group]

    def _renew_forever(self) -> None:
        while True:
            gevent.sleep(RENEW_EVERY_S)
            for _, keeper in self.clusters:
                with suppress(ClusterError):  # during a fault; the next one may succeed
                    keeper.renew(self._process)

    def stop_renewing(self) -> None:
        if self._renewing is not None:
            self._renewing.kill(block=False)

    def record(self) -> None:
        if self.run is not None and self.clusters:
            write_clusters(self.run, [cluster for cluster, _ in self.clusters])

    def clean_up(self) -> None:
        """Remove the data, or note in the cluster that it is kept. A failure is reported, and changes no verdict."""
        self.stop_renewing()
        for cluster, keeper in self.clusters:
            if not cluster.is_pending:
                continue
            cluster.count_evictions(keeper.evictions() if cluster.evictions_before else {})
            if cluster.evicted:
                logger.warning("%s", cluster.eviction_line())
            try:
                if cluster.cleanup == KEEP:
                    keeper.renew("")
                cluster.removed = keeper.remove() if cluster.cleanup == REMOVE else []
            except ClusterError as error:
                cluster.problem = str(error)
            logger.log(logging.WARNING if cluster.problem else logging.INFO, "%s", cluster.cleanup_line())
        with suppress(OSError):
            self.record()


class Lifecycle:
    """Connects registrations to Locust's events. The web UI runs several tests in one process."""

    def __init__(self, environment: Environment) -> None:
        self._environment = environment
        self._next: Registration | None = None
        self.begun: list[Registration] = []

    def listen(self) -> None:
        hooks = self._environment.events
        prepend_listener(hooks.test_start, self._before_test)  # before any clock starts
        hooks.test_start.add_listener(self._on_test_start)  # when the run directory is known
        hooks.test_stopping.add_listener(self._on_test_stopping)
        hooks.quit.add_listener(self._on_quit)

    def prepare_test(self) -> None:
        """Raises ClusterError."""
        if self._next is None:
            registration = Registration(self._environment)
            registration.begin()
            self._next = registration

    def _before_test(self, **_: Any) -> None:
        try:
            self.prepare_test()
        except Exception as error:  # Locust would log it, and load a cluster that was not checked
            logger.error("the test cannot begin: %s", error, exc_info=not isinstance(error, ClusterError))
            if commander := COMMANDER.get(self._environment):
                commander.problem = redact(f"the test cannot begin: {error}")  # for the page
            raise gevent.GreenletExit from None  # ends the greenlet that would start the users

    def _on_test_start(self, **_: Any) -> None:
        registration, self._next = self._next, None
        if registration is not None:
            self.begun.append(registration)
            registration.run = commander.run if (commander := COMMANDER.get(self._environment)) else None
            registration.record()

    def _on_test_stopping(self, **_: Any) -> None:
        for registration in self.begun:
            registration.stop_renewing()

    def _on_quit(self, **_: Any) -> None:
        """For tests that had no final reads."""
        for registration in (self._next, *(() if _is_supervised(self._environment) else self.begun)):
            if registration is not None:
                registration.clean_up()


_LIFECYCLE: Final = EnvironmentState[Lifecycle]("existing_clusters")


def clean_up(environment: Environment, run: RunDirectory) -> None:
    """After the final reads of `run`, in the process that did them."""
    lifecycle = _LIFECYCLE.get(environment)
    for registration in lifecycle.begun if lifecycle else ():
        if registration.run is run:
            registration.clean_up()
            return
    known = available_classes(environment) | environment.user_classes_by_name
    classes = {name: user_class for name, user_class in known.items() if _has_housekeeper(user_class)}
    registration, clusters = Registration(environment), read_clusters(run)
    for cluster in (one for one in clusters if one.is_pending):
        try:
            keeper = classes[cluster.writer.user_class].housekeeper(environment, cluster.writer.host, cluster.mark)
            if keeper is None:
                cluster.problem = f"{cluster.writer.user_class} has no housekeeper in the process of the final reads"
            else:
                registration.clusters.append((cluster, keeper))
        except LocalProtocolError as error:
            cluster.problem = str(error)
    if clusters:
        registration.clean_up()
        write_clusters(run, clusters)


def _has_housekeeper(user_class: type[User]) -> TypeGuard[type[KvUser]]:
    return hasattr(user_class, "housekeeper")


def _has_script_tasks(user_class: Any) -> bool:
    modules = (getattr(task, "__module__", "") for task in user_class.tasks)
    return _has_housekeeper(user_class) and not all(name.startswith("swarmproof.") for name in modules)


def _is_supervised(environment: Environment) -> bool:
    return bool(getattr(environment.parsed_options, "run_planned", False))


def _kinds_started_at(host: Host, environment: Environment) -> set[str]:
    """The kinds of the supervisor's targets that listen at this host."""
    if not _is_supervised(environment):
        return set()
    targets = read_run_info(RunDirectory(Path(own_option(environment.parsed_options, "run_dir")))).targets
    isolated = " ".join(one.address for one in targets if one.packet_network)
    if not {name for name, _ in host.addresses} <= {*_LOCAL, *re.findall(r"([\d.]+):\d", isolated)}:
        return set()
    ports = {str(port) for _, port in host.addresses}
    return {one.kind for one in targets if ports & set(re.findall(r":(\d+)", one.address))}


def _on_init(environment: Environment, **_: Any) -> None:
    parsed = environment.parsed_options
    if parsed is None or getattr(parsed, "worker", False):
        return
    lifecycle = Lifecycle(environment)
    _LIFECYCLE.set(environment, lifecycle)
    lifecycle.listen()
    if getattr(parsed, "headless", False) or getattr(parsed, "autostart", False):
        try:
            lifecycle.prepare_test()  # now, so that it is not part of the run time
        except ClusterError as error:
            raise SystemExit(f"locust: error: {error}") from None


@events.init_command_line_parser.add_listener  # type: ignore[untyped-decorator]
def _after_the_locustfiles_own_listeners(**_: Any) -> None:
    """They may make what is needed to connect."""
    if _on_init not in listeners_of(events.init):
        events.init.add_listener(_on_init)
